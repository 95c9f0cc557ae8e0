//! The rules by which `/health`, the metrics, `ferroctl top` and the dashboard say why writes fail.
//!
//! They read the state of the member and write nothing, so an idle cluster stays idle.

use std::sync::Arc;
use std::time::Duration;

use ferrod_engine::Engine;
use ferrod_engine::internal::Availability;
use ferrod_grpc::internal::CallServices;
use ferrod_metrics::internal::Outage;
use ferrod_node::{LogIndex, Status};
use ferrod_proto::etcdserverpb::AlarmType;
use parking_lot::Mutex;
use tokio::sync::oneshot;

const INTERVAL: Duration = Duration::from_millis(100);
/// Entries that wait for so long, and for as many election timeouts, are stuck.
const STUCK_SECONDS: u32 = 5;
/// With a full or stalled disk, a member is behind once a committed entry has waited for so long.
const BEHIND_AFTER: Duration = Duration::from_millis(800);

/// Finds the outages of a member.
pub(crate) struct Outages {
    engine: Arc<Engine>,
    unapplied: Mutex<Unapplied>,
}

impl Outages {
    pub(crate) fn new(engine: Arc<Engine>) -> Outages {
        Outages {
            engine,
            unapplied: Mutex::default(),
        }
    }

    /// Keeps the metric current, and tells calls and streams when the availability changes. Never
    /// returns.
    pub(crate) async fn follow(self: Arc<Self>, services: Arc<CallServices>) {
        let (engine, mut lag, mut last) = (&self.engine, Lag::default(), Availability::Starting);
        let mut electing_until = Duration::ZERO;
        loop {
            if !self.has(Outage::NoLeader) {
                electing_until = engine.clock.now() + engine.election_timeout;
            }
            engine.set_had_leader(engine.clock.now() < electing_until);
            let has_trouble = engine.is_disk_full()
                || self.has(Outage::DiskStalled)
                || (engine.has_flush_backlog() && self.has(Outage::NotApplying));
            engine.set_behind(lag.is_behind(engine, has_trouble));
            let availability = engine.availability();
            if std::mem::replace(&mut last, availability) != availability {
                services.serving.note_change();
                if let Some(outage) = availability.outage().filter(|_| has_trouble) {
                    tracing::warn!(
                        reason = outage.reason(),
                        "sending clients on to the other members"
                    );
                }
            }
            if availability == Availability::LeftBehind {
                engine.read_index.fail_unapplied();
            }
            self.show();
            ferrod_env::beat::wait(INTERVAL).await;
        }
    }

    pub(crate) fn show(&self) {
        let worst = Outage::ALL.into_iter().find(|outage| self.has(*outage));
        self.engine.metrics.outage.show(worst);
    }

    pub(crate) fn has(&self, outage: Outage) -> bool {
        let engine = &self.engine;
        let (status, now) = (engine.node.status(), engine.clock.now());
        let stuck = engine.election_timeout.max(Duration::from_secs(1)) * STUCK_SECONDS;
        match outage {
            Outage::Recovering => engine.recovery.reason().is_some(),
            Outage::Corrupt => engine.cluster.is_raised(AlarmType::Corrupt),
            Outage::NoSpace => engine.cluster.is_raised(AlarmType::Nospace),
            Outage::DiskFull => engine.is_disk_full() || engine.is_majority_full(),
            Outage::DiskStalled => self.writing_for() >= 2 * engine.election_timeout,
            Outage::NoLeader => status.soft.leader.known().is_none(),
            Outage::NotCommitting => engine.node.uncommitted_for() >= stuck,
            Outage::NotApplying => self.unapplied.lock().age(&status, now) >= stuck,
            Outage::Starting => engine.is_starting(),
        }
    }

    /// How long the current write to the log has taken.
    pub(super) fn writing_for(&self) -> Duration {
        let since = self.engine.node.status().writing_since;
        since.map_or(Duration::ZERO, |since| {
            self.engine.clock.now().saturating_sub(since)
        })
    }
}

/// Finds out whether the others go on without this member. Its own commit index does not tell, because
/// that stays behind too.
#[derive(Default)]
struct Lag {
    read_index: Option<oneshot::Receiver<Option<LogIndex>>>,
    committed: LogIndex,
    unapplied: Unapplied,
    is_behind: bool,
}

impl Lag {
    /// This begins only while the disk has trouble, and lasts until the member has caught up.
    fn is_behind(&mut self, engine: &Engine, has_trouble: bool) -> bool {
        let mut status = engine.node.status();
        if let Some(mut answer) = self.read_index.take_if(|answer| !answer.is_empty()) {
            self.committed = answer.try_recv().ok().flatten().unwrap_or(self.committed);
        }
        if has_trouble && self.read_index.is_none() {
            let (sender, receiver) = oneshot::channel();
            // The member may have stopped by then.
            engine
                .node
                .read_index(Box::new(|index| _ = sender.send(index.ok())));
            self.read_index = Some(receiver);
        }
        status.committed = status.committed.max(self.committed);
        let is_late = self.unapplied.age(&status, engine.clock.now()) >= BEHIND_AFTER;
        self.is_behind =
            (has_trouble && is_late) || (self.is_behind && status.applied < self.committed);
        self.is_behind
    }
}

/// An entry that was committed and not applied, and when that was seen.
#[derive(Debug, Default)]
struct Unapplied(Option<(LogIndex, Duration)>);

impl Unapplied {
    /// How long some committed entry has waited at least.
    fn age(&mut self, status: &Status, now: Duration) -> Duration {
        let waiting = self.0.filter(|(index, _)| *index > status.applied);
        let newest = (status.committed > status.applied).then_some((status.committed, now));
        self.0 = waiting.or(newest);
        self.0
            .map_or(Duration::ZERO, |(_, since)| now.saturating_sub(since))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_entries_that_wait_grow_old() {
        let mut unapplied = Unapplied::default();
        let mut age = |second, committed, applied| {
            let status = Status {
                committed: LogIndex(committed),
                applied: LogIndex(applied),
                ..Status::default()
            };
            unapplied
                .age(&status, Duration::from_secs(second))
                .as_secs()
        };
        assert_eq!([age(0, 5, 5), age(60, 5, 5)], [0, 0], "idle");
        assert_eq!([age(61, 9, 5), age(62, 20, 9)], [0, 0], "busy");
        assert_eq!(
            [age(65, 30, 9), age(70, 30, 10)],
            [3, 8],
            "stuck or crawling"
        );
        assert_eq!(age(71, 30, 30), 0);
    }
}
