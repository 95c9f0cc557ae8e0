//! Detects a leader whose followers answer heartbeats, but accept none of its entries.
//!
//! Raft would let it lead for ever. If the others can elect a leader among themselves, it steps
//! down and stays out of that election, so that the entry which does not get through is dropped.
//! Otherwise it goes on, because an election would only interrupt the snapshot or the entries that a
//! voter needs.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::{LogIndex, MemberId, Progress};

/// Election timeouts without any progress after which a leader steps down.
const PATIENCE_ELECTIONS: u32 = 10;
/// The least such time. Until then a client may still wait for an entry on a slow link.
const PATIENCE_MIN: Duration = Duration::from_secs(10);
/// Election timeouts for which it does not campaign afterwards. Its log is the longest, so it would
/// win.
const ABSTENTION_ELECTIONS: u32 = 5;

/// Whether entries get committed.
#[derive(Default)]
pub(super) struct CommitWatch {
    /// `None` while all entries are committed.
    waiting: Option<Waiting>,
    abstains_until: Duration,
}

/// A time in which entries wait, and the commit index stands still.
struct Waiting {
    committed: LogIndex,
    since: Duration,
    /// When a voter last accepted an entry, or this member last did not lead.
    progressed: Duration,
    /// What the other voters had accepted then.
    matched: Vec<LogIndex>,
    /// When each member last answered a heartbeat.
    heard: BTreeMap<MemberId, Duration>,
}

impl CommitWatch {
    /// Notes the state of the log. Returns for how long entries have waited while none was committed.
    pub(super) fn observe(
        &mut self,
        now: Duration,
        committed: LogIndex,
        last: LogIndex,
    ) -> Duration {
        if last <= committed {
            self.waiting = None;
            return Duration::ZERO;
        }
        self.waiting
            .take_if(|waiting| waiting.committed != committed);
        let waiting = self.waiting.get_or_insert_with(|| Waiting {
            committed,
            since: now,
            progressed: now,
            matched: Vec::new(),
            heard: BTreeMap::new(),
        });
        now.saturating_sub(waiting.since)
    }

    /// A member has answered a heartbeat.
    pub(super) fn heard(&mut self, from: MemberId, now: Duration) {
        if let Some(waiting) = &mut self.waiting {
            waiting.heard.insert(from, now);
        }
    }

    /// Decides whether to step down now. `others` has the progress of the other voters, and is empty
    /// unless this member leads.
    pub(super) fn steps_down(
        &mut self,
        now: Duration,
        others: &[Progress],
        election_timeout: Duration,
    ) -> bool {
        let Some(waiting) = &mut self.waiting else {
            return false;
        };
        let matched: Vec<_> = others.iter().map(|other| other.matched).collect();
        if others.is_empty() || matched != waiting.matched {
            (waiting.matched, waiting.progressed) = (matched, now);
        }
        let can_take_over = |other: &&Progress| {
            let heard = waiting.heard.get(&other.member);
            other.next > waiting.committed && heard.is_some_and(|at| now <= *at + election_timeout)
        };
        let voters = others.len() + 1;
        let is_replaceable = 2 * others.iter().filter(can_take_over).count() > voters;
        let patience = PATIENCE_MIN.max(election_timeout * PATIENCE_ELECTIONS);
        let steps_down = is_replaceable && now >= waiting.progressed + patience;
        if steps_down {
            self.abstains_until = now + election_timeout * ABSTENTION_ELECTIONS;
        }
        steps_down
    }

    /// Whether this member leaves the election to the others.
    pub(super) fn abstains(&self, now: Duration) -> bool {
        now < self.abstains_until
    }
}
