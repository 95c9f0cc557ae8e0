//! The rules by which `/health`, the metrics, `ferroctl top` and the dashboard say why writes fail.
//!
//! They read the state of the member and write nothing, so an idle cluster stays idle.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ferrod_engine::Engine;
use ferrod_metrics::internal::Outage;
use ferrod_node::{LogIndex, Status};
use ferrod_proto::etcdserverpb::AlarmType;
use parking_lot::Mutex;

const INTERVAL: Duration = Duration::from_millis(500);
/// Entries that wait for so long, and for as many election timeouts, are stuck.
const STUCK_SECONDS: u32 = 5;

/// Finds the outages of a member.
pub(crate) struct Outages {
    engine: Arc<Engine>,
    is_serving: AtomicBool,
    unapplied: Mutex<Unapplied>,
}

impl Outages {
    /// For a member that does not serve clients yet.
    pub(crate) fn new(engine: Arc<Engine>) -> Outages {
        Outages {
            engine,
            is_serving: AtomicBool::new(false),
            unapplied: Mutex::default(),
        }
    }

    /// Ends the start.
    pub(crate) fn note_serving(&self) {
        self.is_serving.store(true, Ordering::Relaxed);
        self.show();
    }

    /// Keeps the metric and the age of waiting entries current. Never returns.
    pub(crate) async fn follow(self: Arc<Self>) {
        loop {
            self.show();
            ferrod_env::beat::wait(INTERVAL).await;
        }
    }

    pub(super) fn show(&self) {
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
            Outage::DiskFull => engine.is_disk_full(),
            Outage::DiskStalled => self.writing_for() >= 2 * engine.election_timeout,
            Outage::NoLeader => status.soft.leader.known().is_none(),
            Outage::NotCommitting => engine.node.uncommitted_for() >= stuck,
            Outage::NotApplying => self.unapplied.lock().age(&status, now) >= stuck,
            Outage::Starting => !self.is_serving.load(Ordering::Relaxed),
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
