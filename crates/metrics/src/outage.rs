//! What needs an operator: why a member refuses writes, and which etcd members differ from it.

use prometheus::core::Collector as _;
use prometheus::{IntGauge, IntGaugeVec};

use crate::registrar::Registrar;

/// A reason why writes through a member fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outage {
    /// Its data are damaged or wrong.
    Recovering,
    /// The alarm `CORRUPT`.
    Corrupt,
    /// The alarm `NOSPACE`.
    NoSpace,
    /// Its disk is full.
    DiskFull,
    /// A write to its log does not return.
    DiskStalled,
    /// It knows no leader.
    NoLeader,
    /// Entries wait in its log.
    NotCommitting,
    /// Committed entries wait.
    NotApplying,
    /// It has not begun to serve.
    Starting,
}

impl Outage {
    /// All of them, the worst first. A cause comes before its effects.
    pub const ALL: [Outage; 9] = [
        Outage::Recovering,
        Outage::Corrupt,
        Outage::NoSpace,
        Outage::DiskFull,
        Outage::DiskStalled,
        Outage::NoLeader,
        Outage::NotCommitting,
        Outage::NotApplying,
        Outage::Starting,
    ];

    /// Its name for programs.
    #[must_use]
    pub fn cause(self) -> &'static str {
        self.labels()[0]
    }

    /// What it means and what to do, for people.
    #[must_use]
    pub fn reason(self) -> &'static str {
        self.labels()[1]
    }

    fn labels(self) -> [&'static str; 2] {
        match self {
            Outage::Recovering => [
                "recovering",
                "the data of the member are damaged or differ from the others; see its log",
            ],
            Outage::Corrupt => [
                "alarm_corrupt",
                "alarm CORRUPT is raised; replace the member that differs and run ferroctl alarm disarm",
            ],
            Outage::NoSpace => [
                "alarm_nospace",
                "alarm NOSPACE is raised; delete keys or compact and then run ferroctl alarm disarm",
            ],
            Outage::DiskFull => [
                "disk_full",
                "the disk is full, here or on too many members; free space, or delete keys and compact",
            ],
            Outage::DiskStalled => [
                "disk_stalled",
                "the disk does not answer; check the volume of the log",
            ],
            Outage::NoLeader => [
                "no_leader",
                "there is no leader; a majority of the members must run and reach each other",
            ],
            Outage::NotCommitting => [
                "not_committing",
                "nothing is committed; check the disks and logs of the other members",
            ],
            Outage::NotApplying => [
                "not_applying",
                "committed entries are not applied in time; check the disk and look for very large requests",
            ],
            Outage::Starting => [
                "starting",
                "the member has not finished its start; its log says what it waits for",
            ],
        }
    }
}

/// One series for each [`Outage`], and for each etcd that differs.
#[derive(Debug)]
pub struct OutageMetrics {
    causes: [(Outage, IntGauge); Outage::ALL.len()],
    differing_etcds: IntGaugeVec,
}

impl OutageMetrics {
    pub(crate) fn new(r: &Registrar<'_>) -> OutageMetrics {
        let family = r.gauges(
            "ferrod_server_writes_refused",
            "1 for the worst cause for which writes through this member fail.",
            &["cause", "reason"],
        );
        OutageMetrics {
            causes: Outage::ALL.map(|outage| (outage, family.with_label_values(&outage.labels()))),
            differing_etcds: r.gauges(
                "ferrod_server_etcd_member_differs",
                "1 for each etcd member whose keys differ from those of this member.",
                &["member"],
            ),
        }
    }

    /// Shows exactly the members with these ids as differing.
    pub fn show_differing_etcds(&self, members: impl Iterator<Item = String>) {
        self.differing_etcds.reset();
        for member in members {
            self.differing_etcds.with_label_values(&[member]).set(1);
        }
    }

    /// The ids that are shown as differing.
    #[must_use]
    pub fn differing_etcds(&self) -> Vec<String> {
        let families = self.differing_etcds.collect();
        let series = families.iter().flat_map(|family| family.get_metric());
        let labels = series.flat_map(|series| series.get_label());
        labels.map(|label| label.value().to_owned()).collect()
    }

    /// Shows this outage, or none.
    pub fn show(&self, worst: Option<Outage>) {
        for (outage, series) in &self.causes {
            series.set(i64::from(worst == Some(*outage)));
        }
    }

    /// The outage that is shown.
    #[must_use]
    pub fn shown(&self) -> Option<Outage> {
        let shown = self.causes.iter().find(|(_, series)| series.get() == 1);
        shown.map(|(outage, _)| *outage)
    }
}
