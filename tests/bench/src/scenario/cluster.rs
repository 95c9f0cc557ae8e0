//! Scenarios with several members.

mod failover;
mod from_etcd;
pub(super) mod members_file;
mod rejoin;
mod slow_disk;

pub(super) use failover::{killed, killed_behind_proxy, killed_beside_writers, moved};
pub(super) use from_etcd::{beside_etcd, converted, rolled};
pub(super) use rejoin::rejoin;
pub(super) use slow_disk::slow_disk;

use anyhow::{Result, ensure};

use super::{Kind, Scenario, at_least, at_most, below};
use crate::load::{THOUSAND, closed_loop, open_loop};
use crate::measure::{Measure, measure};
use crate::meter::{Meter, Window};
use crate::requests::{Content, Gets, Puts};
use crate::target::Target;

/// Gets per second whose latency is measured during puts. They are so few that they cause no load.
const PROBE_RATE: f64 = 500.0;
/// Number of keys for puts during which gets are measured.
const KEYS: u64 = 10_000;

/// All rows.
pub(crate) const CLUSTER: &[Scenario] = &[
    Scenario {
        name: "put-many",
        work: "put, 1000 callers on 100 connections to all members",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::PutMany,
        demands: &[
            ("rate", at_least(2.0, 4.0)),
            ("cpu per op", at_most(0.5, 0.3)),
            ("p99", at_most(0.5, 0.15)),
            ("memory after 30,000 puts", at_most(1.0, 0.5)),
        ],
    },
    Scenario {
        name: "put-one",
        work: "put, 1 caller at the leader",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::PutOne,
        demands: &[("p50", at_most(1.0, 0.7))],
    },
    Scenario {
        name: "get",
        work: "linearizable get, 1000 callers on 100 connections to all members",
        keys: KEYS,
        content: Content::Random(256),
        kind: Kind::Get {
            serializable: false,
        },
        demands: &[("rate", at_least(2.0, 3.0))],
    },
    Scenario {
        name: "get-while-writing",
        work: "linearizable get on all members beside 1000 callers that put",
        keys: KEYS,
        content: Content::Random(256),
        kind: Kind::GetWhileWriting,
        demands: &[("get p99", at_most(0.3, 0.1))],
    },
    Scenario {
        name: "slow-disk",
        work: "1000 callers that put, and gets, at two members while the third takes 1 s for a sync",
        keys: KEYS,
        content: Content::Random(256),
        kind: Kind::SlowDisk,
        demands: &[
            ("loss of put rate", below(15.0, 5.0)),
            ("get p99 to healthy", below(2.0, 1.2)),
            ("leader changes", below(0.0, 0.0)),
        ],
    },
    Scenario {
        name: "rejoin",
        work: "a member that has lost its data comes back to 1 GB of pods; once more beside 16 callers that put",
        keys: 0,
        content: Content::Pods,
        kind: Kind::Rejoin,
        demands: &[
            ("back in step", at_most(0.7, 0.3)),
            ("loss of put rate", below(10.0, 5.0)),
        ],
    },
    Scenario {
        name: "failover",
        work: "leader killed: until the first put is acknowledged elsewhere",
        keys: KEYS,
        content: Content::Random(256),
        kind: Kind::Killed,
        demands: &[("p99", below(2_500.0, 300.0))],
    },
    Scenario {
        name: "proxied-failover",
        work: "leader killed behind a proxy that still accepts connections: until the first put",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::KilledBehindProxy,
        demands: &[("p99", at_most(0.5, 0.2))],
    },
    Scenario {
        name: "writers-failover",
        work: "4 clients one put after the other at all members, leader killed: longest wait of any",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::KilledBesideWriters,
        demands: &[("p99", below(500.0, 150.0))],
    },
    Scenario {
        name: "move-leader",
        work: "leader moved while 500 puts/s arrive at all members",
        keys: KEYS,
        content: Content::Random(256),
        kind: Kind::Moved,
        demands: &[
            ("requests lost", below(0.0, 0.0)),
            ("longest stall", below(50.0, 50.0)),
        ],
    },
    Scenario {
        name: "from-etcd-rolling",
        work: "all etcd members restart as this program, the leader last, with 500 puts/s at each that has restarted",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::RolledFromEtcd,
        demands: &[("longest wait of all moves", below(1000.0, 200.0))],
    },
    Scenario {
        name: "from-etcd-start",
        work: "an etcd member with 2 GB restarts as this program, beside 1000 puts/s",
        keys: 0,
        content: Content::Random(10 << 10),
        kind: Kind::ConvertedFromEtcd,
        demands: &[("start to first read", at_most(1.3, 0.7))],
    },
    Scenario {
        name: "beside-two-etcds",
        work: "put, 1000 callers on 100 connections to this program and two etcds, one of which leads",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::PutBesideEtcd(2),
        demands: &[("rate", at_least(1.0, 1.5))],
    },
    Scenario {
        name: "beside-one-etcd",
        work: "put, 1000 callers on 100 connections to two members of this program, one of which leads, and an etcd",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::PutBesideEtcd(1),
        demands: &[("rate", at_least(1.0, 1.5))],
    },
    Scenario {
        name: "file-replace",
        work: "members file: a follower restarts without its disk, beside 1000 puts/s",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::ReplaceWithFile,
        demands: &[("until it votes", below(15.0, 7.0))],
    },
    Scenario {
        name: "file-resize",
        work: "members file: 3 → 5 → 3 members and a replacement, with 1000 puts/s at the two others",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::ResizeWithFile,
        demands: &[
            ("longest wait", below(500.0, 100.0)),
            ("requests lost", below(0.0, 0.0)),
        ],
    },
    Scenario {
        name: "file-recover",
        work: "members file: two of three members die under 1000 puts/s, then `cluster recover --yes`",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::RecoverWithFile,
        demands: &[("until the first put", below(10.0, 2.0))],
    },
    Scenario {
        name: "file-idle",
        work: "members file: three idle members",
        keys: 0,
        content: Content::Random(256),
        kind: Kind::IdleWithFile,
        demands: &[("cpu", at_most(1.0, 0.5))],
    },
];

/// Measures the latency of a few gets, while there are as many puts as the server accepts.
pub(super) async fn get_while_writing(target: &Target) -> Result<Vec<Measure>> {
    let both = Both::measure(target, &target.ports()).await?;
    Ok(vec![
        measure("get p50", "µs", both.gets.latency(0.5)),
        measure("get p99", "µs", both.gets.latency(0.99)),
        measure("put rate", "1/s", both.puts.rate()),
    ])
}

/// Gets at a fixed rate, and puts in a closed loop at the same time.
struct Both {
    puts: Window,
    gets: Window,
}

impl Both {
    async fn measure(target: &Target, ports: &[u16]) -> Result<Self> {
        let (puts, gets) = (Meter::new(), Meter::new());
        let writers = closed_loop(ports, THOUSAND, &puts, |connection| {
            Puts::new(connection as u64, KEYS, 256)
        })
        .await?;
        let readers = open_loop(ports, 2 * ports.len(), PROBE_RATE, &gets, |connection| {
            Gets {
                rng: fastrand::Rng::with_seed(connection as u64),
                keys: target.size.keys(KEYS),
                serializable: false,
            }
        })
        .await?;
        let (size, pids) = (target.size, target.pids());
        let (puts, gets) = tokio::try_join!(
            puts.window(&pids, size.warm(), size.seconds),
            gets.window(&pids, size.warm(), size.seconds),
        )?;
        drop((writers, readers));
        ensure!(puts.failed == 0, "{} puts were refused", puts.failed);
        ensure!(gets.failed == 0, "{} gets were refused", gets.failed);
        ensure!(gets.count > 0, "no get was answered");
        Ok(Self { puts, gets })
    }
}
