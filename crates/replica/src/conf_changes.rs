//! Membership changes as log entries, and the callers that wait for them.
//!
//! The entry of a change contains its id, which is a request id. A wait ends when the change is
//! applied or refused, when it is certain that it never enters the log, or when a snapshot replaces
//! the entries among which it may be.

pub(crate) mod log;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ferrod_node::{ConfChange, ConfChangeKind, DropReason};
use ferrod_proto::ApiError;
use ferrod_store::{ClusterLevel, Member, MemberChange};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

/// How the wait for a membership change ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfChangeOutcome {
    /// The change was applied or refused.
    Applied(Result<(), ApiError>),
    /// The change is not in the log and never will be.
    Dropped(DropReason),
    /// A snapshot was installed, which may include the change.
    Unknown,
}

/// The callers that wait for membership changes, by the id of the change.
#[derive(Debug, Default)]
pub struct ConfChanges {
    waiting: Mutex<HashMap<u64, oneshot::Sender<ConfChangeOutcome>>>,
    decided: AtomicU64,
}

/// A wait for a membership change, which ends when this is dropped.
pub struct PendingConfChange {
    changes: Arc<ConfChanges>,
    id: u64,
    receiver: oneshot::Receiver<ConfChangeOutcome>,
}

impl ConfChanges {
    /// Starts to wait for a change. Call this before the change is proposed.
    pub fn begin(self: &Arc<Self>, id: u64) -> PendingConfChange {
        let (sender, receiver) = oneshot::channel();
        self.waiting.lock().insert(id, sender);
        PendingConfChange {
            changes: self.clone(),
            id,
            receiver,
        }
    }

    /// Ends the wait for a change. Returns false if no caller of this member waits for it.
    pub fn end(&self, id: u64, ending: ConfChangeOutcome) -> bool {
        let waiting = self.waiting.lock().remove(&id);
        // The caller may not wait any more.
        waiting.is_some_and(|waiting| {
            let _gone = waiting.send(ending);
            true
        })
    }

    /// How many changes this member has accepted or refused since it started.
    pub fn decided(&self) -> u64 {
        self.decided.load(Ordering::Relaxed)
    }

    pub(crate) fn count_decided(&self) {
        self.decided.fetch_add(1, Ordering::Relaxed);
    }

    /// Ends all waits, because a snapshot has replaced the entries among which the changes may be.
    pub fn installed(&self) {
        for (_, waiting) in self.waiting.lock().drain() {
            let _gone = waiting.send(ConfChangeOutcome::Unknown);
        }
    }
}

impl PendingConfChange {
    /// Waits for the result; `None` if the member stops.
    pub async fn ending(&mut self) -> Option<ConfChangeOutcome> {
        (&mut self.receiver).await.ok()
    }
}

impl Drop for PendingConfChange {
    fn drop(&mut self) {
        self.changes.waiting.lock().remove(&self.id);
    }
}

/// The context of the entry in etcd's form: the new member, and the limit of the number of
/// learners.
#[derive(Debug, Default, Serialize, Deserialize)]
struct ChangeContext {
    #[serde(flatten)]
    member: Member,
    #[serde(rename = "isPromote", default)]
    is_promote: bool,
    #[serde(
        rename = "maxLearners",
        default,
        skip_serializing_if = "Option::is_none"
    )]
    learners_max: Option<usize>,
}

/// Returns the log entry of a change.
pub fn to_conf_change(id: u64, change: &MemberChange) -> ConfChange {
    let context = |member: &Member, is_promote, learners_max| ChangeContext {
        member: member.clone(),
        is_promote,
        learners_max,
    };
    let (kind, member, context) = match change {
        MemberChange::Add(member) if member.is_learner => (
            ConfChangeKind::AddLearner,
            member.id,
            Some(context(member, false, None)),
        ),
        MemberChange::Add(member) => (
            ConfChangeKind::AddVoter,
            member.id,
            Some(context(member, false, None)),
        ),
        MemberChange::AddLearner(member, max) => (
            ConfChangeKind::AddLearner,
            member.id,
            Some(context(member, false, Some(*max))),
        ),
        MemberChange::Promote(id) => {
            let member = Member {
                id: *id,
                ..Member::default()
            };
            (
                ConfChangeKind::AddVoter,
                *id,
                Some(context(&member, true, None)),
            )
        }
        MemberChange::Remove(id) => (ConfChangeKind::Remove, *id, None),
        MemberChange::Update(member) => (
            ConfChangeKind::Update,
            member.id,
            Some(context(member, false, None)),
        ),
    };
    let context = context.map(|context| {
        serde_json::to_vec(&context).expect("numbers, flags and texts have a JSON form")
    });
    ConfChange {
        id,
        kind,
        member: ferrod_node::MemberId(member),
        context: context.unwrap_or_default().into(),
    }
}

/// Returns the change in a log entry; `None` if its context is invalid. All members ignore such an
/// entry.
pub fn to_member_change(change: &ConfChange) -> Option<MemberChange> {
    let id = change.member.0;
    if change.kind == ConfChangeKind::Remove {
        return Some(MemberChange::Remove(id));
    }
    let context: ChangeContext = serde_json::from_slice(&change.context).ok()?;
    let is_learner = change.kind == ConfChangeKind::AddLearner;
    let member = Member {
        id,
        is_learner,
        ..context.member
    };
    Some(match change.kind {
        ConfChangeKind::Update => MemberChange::Update(member),
        // etcd promotes a learner by adding it as a voter, with a flag in the context.
        ConfChangeKind::AddVoter if context.is_promote => MemberChange::Promote(id),
        ConfChangeKind::AddLearner => match context.learners_max {
            Some(max) => MemberChange::AddLearner(member, max),
            None => MemberChange::Add(member),
        },
        ConfChangeKind::AddVoter | ConfChangeKind::Remove => MemberChange::Add(member),
    })
}

/// Returns the change that a member with this limit of learners must make of it.
///
/// etcd's entries contain no limit: each member uses its own, so it must be the same on all.
pub(crate) fn with_own_limit(
    change: MemberChange,
    level: ClusterLevel,
    learners_max: usize,
) -> MemberChange {
    match change {
        MemberChange::Add(member) if member.is_learner && level >= ClusterLevel::ETCD_PEERS => {
            MemberChange::AddLearner(member, learners_max)
        }
        change => change,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(is_learner: bool) -> Member {
        Member {
            id: 7,
            peer_urls: vec!["http://h:1".into()],
            is_learner,
            ..Member::default()
        }
    }

    #[test]
    fn entries_look_like_etcds_and_are_read_back() {
        for (change, kind, text) in [
            (
                MemberChange::Add(member(false)),
                ConfChangeKind::AddVoter,
                r#"{"id":7,"peerURLs":["http://h:1"],"isPromote":false}"#,
            ),
            (
                MemberChange::AddLearner(member(true), 1),
                ConfChangeKind::AddLearner,
                r#"{"id":7,"peerURLs":["http://h:1"],"isLearner":true,"isPromote":false,"maxLearners":1}"#,
            ),
            (
                MemberChange::Add(member(true)),
                ConfChangeKind::AddLearner,
                r#"{"id":7,"peerURLs":["http://h:1"],"isLearner":true,"isPromote":false}"#,
            ),
            (
                MemberChange::Promote(7),
                ConfChangeKind::AddVoter,
                r#"{"id":7,"peerURLs":[],"isPromote":true}"#,
            ),
            (MemberChange::Remove(7), ConfChangeKind::Remove, ""),
            (
                MemberChange::Update(member(false)),
                ConfChangeKind::Update,
                r#"{"id":7,"peerURLs":["http://h:1"],"isPromote":false}"#,
            ),
        ] {
            let entry = to_conf_change(3, &change);
            assert_eq!((entry.id, entry.kind, entry.member.0), (3, kind, 7));
            assert_eq!(entry.context, text);
            assert_eq!(to_member_change(&entry), Some(change));
        }
    }

    /// After a migration, the log can end with entries of etcd.
    #[test]
    fn a_promotion_by_etcd_is_applied() {
        let promotion = ConfChange {
            id: 3,
            kind: ConfChangeKind::AddVoter,
            member: ferrod_node::MemberId(18_305_840_790_788_428_848),
            context: r#"{"id":18305840790788428848,"peerURLs":null,"isPromote":true}"#.into(),
        };
        let change = MemberChange::Promote(18_305_840_790_788_428_848);
        assert_eq!(to_member_change(&promotion), Some(change));
    }

    /// covers: P-KV-09
    #[test]
    fn an_entry_that_cannot_be_read_changes_nothing() {
        let mut entry = to_conf_change(3, &MemberChange::Add(member(false)));
        entry.context = bytes::Bytes::from_static(b"{\"id\":");
        assert_eq!(to_member_change(&entry), None);
    }

    /// covers: Q-08
    #[test]
    fn a_wait_ends_when_a_copy_of_the_state_may_have_the_change() {
        let changes = Arc::new(ConfChanges::default());
        let mut old = changes.begin(1);
        changes.installed();
        assert_eq!(old.receiver.try_recv().unwrap(), ConfChangeOutcome::Unknown);
        let mut new = changes.begin(2);
        assert!(changes.end(2, ConfChangeOutcome::Applied(Ok(()))));
        assert_eq!(
            new.receiver.try_recv().unwrap(),
            ConfChangeOutcome::Applied(Ok(()))
        );
        assert!(!changes.end(2, ConfChangeOutcome::Applied(Ok(()))));
    }

    #[test]
    fn who_goes_away_leaves_nothing_behind() {
        let changes = Arc::new(ConfChanges::default());
        drop(changes.begin(1));
        assert!(changes.waiting.lock().is_empty());
    }
}
