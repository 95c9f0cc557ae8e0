//! The kinds of mishaps.

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

/// What can go wrong. Overlapping mishaps begin in this order of their families: the operator, the
/// world, the data, the bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
pub(super) enum Kind {
    /// Members restart with empty directories.
    Wipe,
    /// Directories are deleted under running members, which restart later.
    WipeRunning,
    /// Members get a copy of another one's directory.
    Copy,
    /// Members exchange their directories.
    Swap,
    /// Directories are set back to snapshots of their volumes.
    Revert,
    /// The same, but each member was restarted after its snapshot.
    RevertOlder,
    /// One flag of one member has another value, and clients try that member's limits.
    Flag,
    /// Two more members start without `member add`.
    Scale,
    /// Members run the newest release.
    OldImage,
    /// Members are started with etcd on whatever directory they have.
    EtcdImage,
    /// Each command of an operator is given twice.
    Repeat,
    /// Commands and starts are killed in the middle.
    Interrupt,
    /// Members restart with a peer certificate of another CA.
    WrongCertificate,

    /// Machines are off.
    Down,
    /// Each look-up takes seconds, and members restart.
    LateNames,
    /// The first of two name servers is dead, and members restart.
    DeadNameServer,
    /// No name resolves, and members restart.
    NoNames,
    /// Members can call, but cannot be called.
    ClosedPort,
    /// Members restart with nothing in the page cache, and sync slowly.
    ColdDisk,
    /// Other files take all space.
    FullDisk,
    /// Members stand still five sixths of the time, as under a limit of their container.
    BusyProcessor,
    /// The time of day jumps a year ahead.
    ClockAhead,
    /// The time of day jumps a year back.
    ClockBehind,
    /// A watcher and a backup are not read.
    StalledReader,
    /// One client lists, writes and watches as fast as it can, and leaves responses unread.
    GreedyClient,

    /// The store never has a key: clients write leases.
    NoKeys,
    /// Keys, users and roles have the longest names that etcd takes.
    LongNames,
    /// Requests are as large and as deep as members take them.
    EdgeRequests,
    /// Twice the quota is written, with compactions that keep the store far below it.
    Churn,
    /// One compaction frees 20,000 rows.
    ManyRows,
    /// One compaction frees a million rows. That takes minutes, so no seed draws it.
    MillionRows,
    /// One key is rewritten and compacted until more was written than the disks hold. No seed draws it.
    LongChurn,
    /// `etcdutl` restores a backup on one member while the others run.
    RestoreOne,
    /// A member gets the store of a start without its flags, and then another one restarts.
    StrayStore,

    /// A rule of the bucket removes the older log files.
    MissingLog,
    /// The full backups are removed.
    MissingFull,
    /// The full backups lose their second half.
    CutFull,
    /// All members restart with a new key, and the old one is lost.
    ReplacedKey,
    /// Members restart without the flag for the key.
    ForgottenKey,
    /// The backup is restored elsewhere, and that cluster gets the same URL.
    Drill,
    /// The same with a new token, and so with another ID.
    DrillWithToken,
    /// A copy of a member runs elsewhere with `--force-new-cluster`.
    ForcedCopy,
    /// A second installation has all the same flags.
    Twin,
    /// All members restart empty, and keep only one full backup.
    Emptied,
    /// Each request to the bucket is late.
    SlowBucket,
    /// Each connection to the bucket is narrow.
    ThrottledBucket,
    /// Some requests get no answer.
    HungRequests,
    /// After a burst of errors, some requests still fail.
    BucketErrors,
}

impl Kind {
    /// These kinds and those between them, each as often as its weight.
    pub(super) fn family(first: Kind, last: Kind) -> Vec<Kind> {
        let all = Kind::value_variants().iter().copied();
        let family = all.filter(|kind| (first..=last).contains(kind));
        family.flat_map(|kind| vec![kind; kind.weight()]).collect()
    }

    /// What clusters meet more often is drawn more often.
    fn weight(self) -> usize {
        match self {
            Kind::Flag => 6,
            Kind::Wipe | Kind::Down => 4,
            Kind::Churn => 2,
            _ => 1,
        }
    }

    /// How many of three members it can strike.
    pub(super) fn counts(self) -> &'static [usize] {
        match self {
            Kind::Swap => &[2, 3],
            Kind::Copy => &[1, 2],
            Kind::ForgottenKey => &[1, 3],
            Kind::ReplacedKey | Kind::Emptied => &[3],
            Kind::WrongCertificate | Kind::Flag | Kind::Scale | Kind::Repeat => &[1],
            _ if self >= Kind::StalledReader => &[1],
            _ => &[1, 2, 3],
        }
    }

    pub(super) fn needs_names(self) -> bool {
        matches!(self, Kind::LateNames | Kind::DeadNameServer | Kind::NoNames)
    }

    /// Whether its tools cannot log in, or move so much that they would starve the other plays.
    pub(super) fn needs_plain_text(self) -> bool {
        self == Kind::GreedyClient || self >= Kind::MillionRows
    }

    pub(super) fn needs_peers(self) -> bool {
        matches!(
            self,
            Kind::Copy | Kind::Swap | Kind::ClosedPort | Kind::WrongCertificate
        )
    }
}
