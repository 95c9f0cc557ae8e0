//! The tables of the page with their commands, and the bars of its chart.

/// A table of the page.
#[derive(Debug)]
pub(super) struct Table {
    /// Marks its place in the page.
    pub(super) name: &'static str,
    /// Arguments of `cargo xtask bench`.
    pub(super) commands: &'static [&'static str],
    pub(super) layout: Layout,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Layout {
    /// A line for each measure, with ferrod, etcd and their ratio.
    AgainstEtcd,
    /// A line for each row, with ferrod and etcd in a column for each of these measures.
    Columns(&'static [&'static str]),
    /// A line for each measure of ferrod.
    Alone,
    /// A line for each measure of ferrod, with the continuous backup and without.
    AgainstNoBackup,
}

const KUBERNETES: &str = "Kubernetes";
const ONE: &str = "One member";
const THREE: &str = "Three members";

pub(super) const TABLES: &[Table] = &[
    Table {
        name: KUBERNETES,
        commands: &[
            "kubernetes --only cpu,list,busy --traffic 1.38 --seconds 6",
            "kubernetes --only score-1 --runs 1 --from 28000 --peer-from 4000",
            "kubernetes --only score-3 --runs 1 --from 12000 --peer-from 2000",
            "kubernetes --only space,file,cold --runs 1",
        ],
        layout: Layout::AgainstEtcd,
    },
    Table {
        name: ONE,
        commands: &[
            "--only put-many,put-one,put-json,put-10k,list,get,keep-alive,watch --seconds 2",
            "--only put-1k,put-100k,put-as-user,authenticate,get-kv,scrape,connect-tls --seconds 2 --runs 1",
            "--only footprint,snapshot-save,defrag,restore --seconds 2 --runs 1",
        ],
        layout: Layout::AgainstEtcd,
    },
    Table {
        name: THREE,
        commands: &[
            "--members 3 --only put-many,put-one,get --seconds 2",
            "--members 3 --only slow-disk,failover,move-leader --seconds 3 --repeats 10 --runs 1",
        ],
        layout: Layout::AgainstEtcd,
    },
    Table {
        name: "A greedy neighbour",
        commands: &[
            "neighbours --only lists,sorts,pod-sorts,restart,delete,watchers,slow-readers --seconds 3 --runs 1",
            "neighbours --only writes,slow-link,slow-applies,overload,overload-link --seconds 3 --runs 1",
        ],
        layout: Layout::Columns(&["get", "renewal", "/livez", "put", "greedy: done"]),
    },
    Table {
        name: "The members file",
        commands: &["--members 3 --only file- --seconds 5 --runs 1"],
        layout: Layout::AgainstEtcd,
    },
    Table {
        name: "Moving from etcd",
        commands: &[
            "--members 3 --only from-etcd-rolling,beside- --seconds 3 --repeats 2 --runs 1",
            "--members 3 --only from-etcd-start --runs 1",
        ],
        layout: Layout::AgainstEtcd,
    },
    Table {
        name: "Continuous backup",
        commands: &[
            "backup --only writes,replay --seconds 2 --peer none",
            "backup --only loss,memory --bucket distant-s3 --encrypted --trials 5",
            "backup --only transfer --encrypted --scale 0.2",
        ],
        layout: Layout::AgainstNoBackup,
    },
    Table {
        name: "Threads",
        commands: &["kubernetes --only ceilings --runs 1 --peer none"],
        layout: Layout::Alone,
    },
    Table {
        name: "A large store",
        commands: &["kubernetes --only large --runs 1 --peer none"],
        layout: Layout::Alone,
    },
];

/// The caption of each bar, and the table, row and measure of its figure.
pub(super) const BARS: &[[&str; 4]] = &[
    [
        "Kubernetes nodes on three members",
        KUBERNETES,
        "score-3",
        "score",
    ],
    ["Puts per second, three members", THREE, "put-many", "rate"],
    ["Gets per second, three members", THREE, "get", "rate"],
    ["Watch events per second", ONE, "watch", "rate"],
    ["Speed of a backup", ONE, "snapshot-save", "throughput"],
    ["CPU at 2,000 nodes", KUBERNETES, "cpu", "members"],
    [
        "Median write at 2,000 nodes",
        KUBERNETES,
        "cpu",
        "p50 of writes",
    ],
    ["Time to list 45,000 pods", KUBERNETES, "list", "list"],
    [
        "Files after the churn of 2,500 nodes",
        KUBERNETES,
        "file",
        "files",
    ],
    [
        "Memory with a million keys",
        ONE,
        "footprint",
        "memory after start",
    ],
    [
        "Time to start with a million keys",
        ONE,
        "footprint",
        "start to first read",
    ],
    [
        "Memory under puts, three members",
        THREE,
        "put-many",
        "memory",
    ],
    [
        "Bytes written for a small put",
        ONE,
        "put-many",
        "written per op",
    ],
];
