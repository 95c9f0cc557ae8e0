//! The scenarios of the general suite.

mod backups;
mod cluster;
mod dashboard;
mod defrag;
mod footprint;
mod http;
mod puts;
mod reads;
mod scrape;
mod streams;
mod tls;
mod users;

use anyhow::Result;

pub(crate) use cluster::CLUSTER;

use super::measure::{Demand, Measure};
use super::requests::Content;
use super::target::Target;

/// One kind of work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    PutMany,
    PutOne,
    PutJson,
    PutAsUser,
    Authenticate,
    PutCompact,
    Churn,
    ChurnSteady,
    PutLarge(usize),
    Get {
        serializable: bool,
    },
    GetOverHttp(&'static str),
    GetBesideSorts,
    List,
    Pages,
    Dashboard,
    PagesPinned,
    Watch,
    KeepAlive,
    Scrape,
    Footprint,
    SnapshotSave,
    Defragment,
    Restore,
    Overwritten(usize),
    PutTls,
    ConnectTls,
    GetWhileWriting,
    SlowDisk,
    Rejoin,
    Killed,
    KilledBehindProxy,
    KilledBesideWriters,
    Moved,
    RolledFromEtcd,
    ConvertedFromEtcd,
    /// With this number of etcds.
    PutBesideEtcd(usize),
    ReplaceWithFile,
    ResizeWithFile,
    RecoverWithFile,
    IdleWithFile,
}

/// A row of the table.
#[derive(Debug)]
pub(crate) struct Scenario {
    /// For `--only` and the JSON.
    pub(crate) name: &'static str,
    /// For people.
    pub(crate) work: &'static str,
    /// Keys put before it starts, at full scale.
    pub(crate) keys: u64,
    pub(crate) content: Content,
    pub(crate) kind: Kind,
    /// Demands on measures by name.
    pub(crate) demands: &'static [(&'static str, Demand)],
}

const fn at_least(must: f64, aim: f64) -> Demand {
    Demand::AtLeast { must, aim }
}

const fn at_most(must: f64, aim: f64) -> Demand {
    Demand::AtMost { must, aim }
}

const fn below(must: f64, aim: f64) -> Demand {
    Demand::Below { must, aim }
}

const TWICE_AT_HALF: &[(&str, Demand)] = &[
    ("rate", at_least(2.0, 3.0)),
    ("cpu per op", at_most(0.5, 0.3)),
];

/// All rows for one member. Consecutive rows that need the same keys use the same server, which is
/// filled only once.
pub(crate) const ALL: &[Scenario] = &[
    Scenario {
        name: "put-many",
        work: "put, 1000 callers on 100 connections",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::PutMany,
        demands: &[
            ("rate", at_least(2.0, 5.0)),
            ("cpu per op", at_most(0.5, 0.25)),
        ],
    },
    Scenario {
        name: "put-one",
        work: "put, 1 caller",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::PutOne,
        demands: &[("p50", at_most(1.0, 0.6))],
    },
    Scenario {
        name: "put-json",
        work: "put over the JSON gateway, 100 callers",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::PutJson,
        demands: &[
            ("rate", at_least(3.0, 6.0)),
            ("cpu per op", at_most(0.4, 0.2)),
        ],
    },
    Scenario {
        name: "put-as-user",
        work: "put of a user with a role, against puts without authentication",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::PutAsUser,
        demands: &[("cpu to no users", below(1.1, 1.03))],
    },
    Scenario {
        name: "authenticate",
        work: "logins of one user, 32 callers on 16 connections",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::Authenticate,
        demands: &[("rate", at_least(20.0, 100.0))],
    },
    Scenario {
        name: "put-compact",
        work: "put at a fixed rate while compacting and flushing",
        keys: 100_000,
        content: Content::Random(256),
        kind: Kind::PutCompact,
        demands: &[("p99.9", at_most(0.5, 0.1))],
    },
    Scenario {
        name: "put-1k",
        work: "put of 1 KiB values with churn",
        keys: 20_000,
        content: Content::Random(1 << 10),
        kind: Kind::PutLarge(1 << 10),
        demands: &[("throughput", at_least(1.5, 3.0))],
    },
    Scenario {
        name: "put-10k",
        work: "put of 10 KiB values with churn",
        keys: 5_000,
        content: Content::Random(10 << 10),
        kind: Kind::PutLarge(10 << 10),
        demands: &[("throughput", at_least(1.5, 3.0))],
    },
    Scenario {
        name: "put-100k",
        work: "put of 100 KiB values with churn",
        keys: 1_000,
        content: Content::Random(100 << 10),
        kind: Kind::PutLarge(100 << 10),
        demands: &[("throughput", at_least(1.5, 3.0))],
    },
    Scenario {
        name: "list",
        work: "range of 10,000 keys of 1 KiB, 4 callers",
        keys: 10_000,
        content: Content::Random(1 << 10),
        kind: Kind::List,
        demands: &[
            ("throughput", at_least(3.0, 8.0)),
            ("extra memory", at_most(0.5, 0.1)),
        ],
    },
    Scenario {
        name: "list-pods",
        work: "range of 1,000 pods, 4 callers",
        keys: 1_000,
        content: Content::Pods,
        kind: Kind::List,
        demands: &[],
    },
    Scenario {
        name: "get",
        work: "linearizable get, 1000 callers on 100 connections",
        keys: 10_000,
        content: Content::Random(256),
        kind: Kind::Get {
            serializable: false,
        },
        demands: TWICE_AT_HALF,
    },
    Scenario {
        name: "get-serializable",
        work: "serializable get, 1000 callers on 100 connections",
        keys: 10_000,
        content: Content::Random(256),
        kind: Kind::Get { serializable: true },
        demands: TWICE_AT_HALF,
    },
    Scenario {
        name: "get-kv",
        work: "GET /kv/KEY, 1000 callers, against the JSON gateway",
        keys: 10_000,
        content: Content::Random(256),
        kind: Kind::GetOverHttp("/kv"),
        demands: &[("rate", at_least(4.0, 8.0))],
    },
    Scenario {
        name: "get-v2",
        work: "GET /v2/keys/KEY, 1000 callers, against the JSON gateway",
        keys: 10_000,
        content: Content::Random(256),
        kind: Kind::GetOverHttp("/v2/keys"),
        demands: &[("rate", at_least(4.0, 8.0))],
    },
    Scenario {
        name: "get-beside-sorts",
        work: "linearizable get, 1000/s, beside a client that sorts 400,000 keys by value",
        keys: 400_000,
        content: Content::Random(256),
        kind: Kind::GetBesideSorts,
        demands: &[("p50", at_most(1.0, 0.3)), ("p99", at_most(1.0, 0.3))],
    },
    Scenario {
        name: "keep-alive",
        work: "lease keep-alives, 1000 leases on 100 streams",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::KeepAlive,
        demands: &[("rate", at_least(2.0, 5.0))],
    },
    Scenario {
        name: "watch",
        work: "1,000 watchers of one prefix, 16 writers",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::Watch,
        demands: &[("rate", at_least(3.0, 5.0))],
    },
    Scenario {
        name: "scrape",
        work: "/metrics with 10,000 watchers and 100,000 leases",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::Scrape,
        demands: &[("p99", below(20.0, 5.0))],
    },
    Scenario {
        name: "footprint",
        work: "1 M keys: memory, start to first read",
        keys: 1_000_000,
        content: Content::Random(256),
        kind: Kind::Footprint,
        demands: &[
            ("memory", at_most(0.5, 0.3)),
            ("memory after start", at_most(0.5, 0.3)),
            ("start to first read", at_most(0.3, 0.1)),
        ],
    },
    Scenario {
        name: "pages",
        work: "limit=500 pages over 1 M keys",
        keys: 1_000_000,
        content: Content::Random(256),
        kind: Kind::Pages,
        demands: &[("whole walk", at_most(0.2, 0.03))],
    },
    Scenario {
        name: "dashboard",
        work: "dashboard: first rows of 1 M keys in one level, and ten open pages",
        keys: 1_000_000,
        content: Content::Random(256),
        kind: Kind::Dashboard,
        demands: &[
            ("first rows", below(300.0, 100.0)),
            ("ten open pages", below(1.0, 0.3)),
        ],
    },
    Scenario {
        name: "pages-pinned",
        work: "the same at the first page's revision, with puts",
        keys: 1_000_000,
        content: Content::Random(256),
        kind: Kind::PagesPinned,
        demands: &[("whole walk", at_most(0.5, 0.1))],
    },
    Scenario {
        name: "churn",
        work: "random overwrites of 1 M keys, compaction every 10 s",
        keys: 1_000_000,
        content: Content::Random(256),
        kind: Kind::Churn,
        demands: &[
            ("rate", at_least(2.0, 4.0)),
            ("cpu per op", at_most(0.5, 0.3)),
            ("file size", at_most(1.0, 0.5)),
        ],
    },
    Scenario {
        name: "churn-steady",
        work: "the same at a fixed rate: equal work",
        keys: 1_000_000,
        content: Content::Random(256),
        kind: Kind::ChurnSteady,
        demands: &[],
    },
    Scenario {
        name: "snapshot-save",
        work: "backups of 2 GB of pods, one after the other, beside 1000 puts/s",
        keys: 240_000,
        content: Content::Pods,
        kind: Kind::SnapshotSave,
        demands: &[
            ("throughput", at_least(2.0, 6.0)),
            ("put p99 to idle", below(1.5, 1.1)),
        ],
    },
    Scenario {
        name: "defrag",
        work: "defragmentation of 2 GB of pods beside 1000 puts/s",
        keys: 240_000,
        content: Content::Pods,
        kind: Kind::Defragment,
        demands: &[
            ("longest put", below(50.0, 10.0)),
            ("refused puts", below(0.0, 0.0)),
        ],
    },
    Scenario {
        name: "restore",
        work: "restore of a backup of 2 GB of pods, and start to the first read",
        keys: 240_000,
        content: Content::Pods,
        kind: Kind::Restore,
        demands: &[("restore and start to first read", at_most(0.5, 0.2))],
    },
    Scenario {
        name: "overwritten",
        work: "all keys overwritten 10 times, then compacted and defragmented",
        keys: 200_000,
        content: Content::Random(1 << 10),
        kind: Kind::Overwritten(1 << 10),
        demands: &[("file size", at_most(1.0, 0.5))],
    },
    Scenario {
        name: "put-tls",
        work: "put with TLS, 1000 callers on 100 connections",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::PutTls,
        demands: &[("cpu to plain", below(1.3, 1.15))],
    },
    Scenario {
        name: "connect-tls",
        work: "1,000 clients that connect at once with TLS, each for one get",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::ConnectTls,
        demands: &[
            ("until all have an answer", at_most(0.5, 0.2)),
            ("cpu per connection", at_most(0.5, 0.2)),
        ],
    },
];

impl Scenario {
    /// Measures on a server that holds the keys.
    pub(crate) async fn run(&self, target: &mut Target) -> Result<Vec<Measure>> {
        let keys = target.size.keys(self.keys);
        match self.kind {
            Kind::PutMany => puts::many(target).await,
            Kind::PutOne => puts::one(target).await,
            Kind::PutJson => puts::json(target).await,
            Kind::PutAsUser => users::put(target).await,
            Kind::Authenticate => users::authenticate(target).await,
            Kind::PutCompact => puts::compacting(target, keys).await,
            Kind::ChurnSteady => puts::churn_steady(target, keys).await,
            Kind::Churn => puts::churn(target, keys).await,
            Kind::PutLarge(len) => puts::large(target, keys, len).await,
            Kind::Get { serializable } => reads::get(target, keys, serializable).await,
            Kind::GetOverHttp(path) => http::get(target, keys, path).await,
            Kind::GetBesideSorts => reads::get_beside_sorts(target, keys).await,
            Kind::List => reads::list(target, keys).await,
            Kind::Pages => reads::pages(target, keys).await,
            Kind::Dashboard => dashboard::dashboard(target).await,
            Kind::PagesPinned => reads::pages_pinned(target, keys).await,
            Kind::Watch => streams::watch(target).await,
            Kind::KeepAlive => streams::keep_alive(target).await,
            Kind::Scrape => scrape::metrics(target).await,
            Kind::GetWhileWriting => cluster::get_while_writing(target).await,
            Kind::SlowDisk => cluster::slow_disk(target).await,
            Kind::Rejoin => cluster::rejoin(target).await,
            Kind::Killed => cluster::killed(target).await,
            Kind::KilledBehindProxy => cluster::killed_behind_proxy(target).await,
            Kind::KilledBesideWriters => cluster::killed_beside_writers(target).await,
            Kind::Moved => cluster::moved(target).await,
            Kind::RolledFromEtcd => cluster::rolled(target).await,
            Kind::ConvertedFromEtcd => cluster::converted(target).await,
            Kind::PutBesideEtcd(etcds) => cluster::beside_etcd(target, etcds).await,
            // Nothing in etcd corresponds to these.
            Kind::ReplaceWithFile | Kind::ResizeWithFile | Kind::RecoverWithFile
                if target.is_etcd() =>
            {
                Ok(Vec::new())
            }
            Kind::ReplaceWithFile => cluster::members_file::replace(target).await,
            Kind::ResizeWithFile => cluster::members_file::resize(target).await,
            Kind::RecoverWithFile => cluster::members_file::recover(target).await,
            Kind::IdleWithFile => cluster::members_file::idle(target).await,
            Kind::SnapshotSave => backups::save(target, keys).await,
            Kind::Defragment => defrag::stall(target, keys).await,
            Kind::Restore => backups::restore(target).await,
            Kind::Overwritten(len) => defrag::overwritten(target, keys, len).await,
            Kind::PutTls => tls::put(target).await,
            Kind::ConnectTls => tls::connect(target).await,
            Kind::Footprint => footprint::footprint(target).await,
        }
    }

    /// Returns whether `other` can continue with the server of this scenario.
    pub(crate) fn shares_with(&self, other: &Scenario) -> bool {
        // The size of a file can be compared only when both servers have done the same before.
        // And one of them with a slow disk is good for nothing else.
        let starts_anew = |s: &Scenario| matches!(s.kind, Kind::ChurnSteady | Kind::SlowDisk);
        !starts_anew(self)
            && !starts_anew(other)
            && self.keys > 0
            && self.keys == other.keys
            && self.content == other.content
    }
}
