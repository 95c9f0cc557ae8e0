//! An initial member of a new cluster that starts for the first time.
//!
//! A member that has lost its whole directory looks the same, even to itself. It must not vote,
//! because it has forgotten what it acknowledged. But the other members can tell, because each
//! member publishes its client URLs at its first start. So a new member announces itself as new in
//! its hello. Members that know its client URLs refuse the connection, and the new member stops. It
//! publishes its client URLs only after a majority, including itself, has accepted it as new. From
//! then on it is an ordinary member.
//!
//! Members that began with different data refuse each other then, too (`origin.rs`).
//!
//! Source: promise P-M-02.

use std::collections::{BTreeMap, BTreeSet};

use ferrod_node::MemberId;
use parking_lot::Mutex;

use crate::Origin;

/// Whether this member announces itself as new, and the members that have accepted that.
pub struct Newcomer {
    /// `None` if the member is not new.
    accepted: Mutex<Option<BTreeSet<MemberId>>>,
    origin: Origin,
    /// The members that began with other data, each with the difference in words.
    differing: Mutex<BTreeMap<MemberId, String>>,
}

impl Newcomer {
    /// For a member that is new, or not.
    pub fn new(is_newcomer: bool) -> Newcomer {
        let accepted = is_newcomer.then(BTreeSet::new);
        Newcomer {
            accepted: Mutex::new(accepted),
            origin: Origin::Unknown,
            differing: Mutex::default(),
        }
    }

    /// Sets what the log of this member began with.
    #[must_use]
    pub fn with_origin(self, origin: Origin) -> Newcomer {
        Newcomer { origin, ..self }
    }

    /// What the log of this member began with.
    pub fn origin(&self) -> Origin {
        self.origin
    }

    /// A member began with other data.
    pub(crate) fn differs_from(&self, peer: MemberId, difference: String) {
        if self.is_newcomer() {
            self.differing.lock().insert(peer, difference);
        }
    }

    /// The members that began with other data, each with the difference in words.
    pub fn differing(&self) -> BTreeMap<MemberId, String> {
        self.differing.lock().clone()
    }

    /// Whether this member announces itself as new.
    pub fn is_newcomer(&self) -> bool {
        self.accepted.lock().is_some()
    }

    /// A member has accepted the hello.
    pub(crate) fn accepted_by(&self, peer: MemberId) {
        self.differing.lock().remove(&peer);
        if let Some(accepted) = &mut *self.accepted.lock() {
            accepted.insert(peer);
        }
    }

    /// Whether this member is new, and another one has not accepted that yet.
    pub(crate) fn awaits(&self, peer: MemberId) -> bool {
        let accepted = self.accepted.lock();
        accepted
            .as_ref()
            .is_some_and(|accepted| !accepted.contains(&peer))
    }

    /// Number of members that have accepted the announcement.
    pub fn accepted_count(&self) -> usize {
        self.accepted.lock().as_ref().map_or(0, BTreeSet::len)
    }

    /// Ends the announcement, after a majority has accepted it.
    pub fn confirm(&self) {
        *self.accepted.lock() = None;
    }
}

/// The error of a member that has lost its data.
pub fn has_lived(member: MemberId) -> String {
    format!(
        "member {member} has already been bootstrapped: its data are gone, and with them what it has promised; check --data-dir \
         and its volume, or remove it from the cluster and add it again"
    )
}
