//! The fault scenarios of the cluster suite.

use std::time::Duration;

use anyhow::Result;
use ferrod_harness::{Cluster, Faults};

use super::testbed::Testbed;

/// A kind of trouble.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Scenario {
    /// The leader is killed and started again.
    LeaderKilled,
    /// A follower is killed and started again.
    FollowerKilled,
    /// All members are killed at the same time.
    AllKilled,
    /// The leader is suspended, and then continues.
    ///
    /// covers: P-09
    LeaderPaused,
    /// A follower stands still.
    FollowerPaused,
    /// The leader loses its peers and its clients.
    LeaderUnplugged,
    /// The leader loses its peers; its clients still reach it.
    LeaderAlone,
    /// Packets from the leader to one follower are lost.
    LeaderUnheard,
    /// Packets from one follower to the leader are lost.
    FollowerUnheard,
    /// Each sync of one follower takes a second.
    FollowerSlowDisk,
    /// Each sync of the leader takes long.
    LeaderSlowDisk,
    /// Everything between members is late, each piece by 20 to 100 ms.
    Late,
    /// All connections between members break again and again, even in the middle of a message.
    Broken,
    /// One follower receives messages slowly.
    FollowerThrottled,
    /// One follower receives no messages from the leader, but the connections stay open.
    FollowerHalfOpen,
    /// The leader receives no messages from one follower, but the connections stay open.
    LeaderHalfOpen,
    /// Two of five are killed, the leader among them.
    TwoOfFiveKilled,
    /// The leader and a follower crash at each failpoint, one after the other.
    Deaths,
    /// A follower is killed for so long that the log does not reach back to it.
    FarBehind,
    /// A follower stands still for so long, with its watchers.
    FarBehindPaused,
    /// A follower crashes at each failpoint that it reaches while it receives a snapshot.
    FarBehindDeaths,
    /// The connection of a snapshot breaks in the middle.
    FarBehindCut,
    /// A follower loses the leader, and its clients have leases to renew.
    LeasesCutOff,
    /// The remaining time of a long lease is kept when the leader changes.
    LeasesRecorded,
}

impl Scenario {
    pub(super) fn name(self) -> String {
        use clap::ValueEnum;
        self.to_possible_value()
            .map_or_else(String::new, |value| value.get_name().to_owned())
    }

    pub(super) fn members(self) -> usize {
        if self == Scenario::TwoOfFiveKilled {
            5
        } else {
            3
        }
    }

    /// Returns whether to run it by default. Some scenarios write gigabytes, which the checker
    /// keeps in memory, or take minutes.
    pub(super) fn by_default(self) -> bool {
        !matches!(
            self,
            Scenario::FarBehindDeaths | Scenario::FarBehindCut | Scenario::LeasesRecorded
        )
    }

    /// Whether any of its members may be an etcd, which has no failpoints and other metrics.
    pub(super) fn suits_etcd(self) -> bool {
        self.has_report() && !self.needs_failpoints()
    }

    pub(super) fn needs_failpoints(self) -> bool {
        use Scenario as S;
        matches!(
            self,
            S::FollowerSlowDisk | S::LeaderSlowDisk | S::Deaths | S::FarBehindDeaths
        )
    }

    pub(super) fn repeats_a_fault(self) -> bool {
        use Scenario as S;
        matches!(
            self,
            S::FollowerKilled
                | S::FollowerPaused
                | S::FollowerUnheard
                | S::FollowerSlowDisk
                | S::LeaderHalfOpen
                | S::FarBehindPaused
        )
    }

    /// Whether it needs faults of single connections between members.
    pub(super) fn has_network_faults(self) -> bool {
        matches!(
            self,
            Scenario::Late
                | Scenario::Broken
                | Scenario::FollowerThrottled
                | Scenario::FollowerHalfOpen
                | Scenario::LeaderHalfOpen
                | Scenario::FarBehindCut
        )
    }

    /// Returns whether the recorded clients make all writes, so that other checkers can check them.
    pub(super) fn has_report(self) -> bool {
        !matches!(
            self,
            Scenario::FarBehind
                | Scenario::FarBehindPaused
                | Scenario::FarBehindDeaths
                | Scenario::FarBehindCut
                | Scenario::LeasesCutOff
                | Scenario::LeasesRecorded
        )
    }

    /// Further flags of all members.
    pub(super) fn flags(self) -> &'static [&'static str] {
        match self {
            Scenario::LeasesRecorded => {
                &["--feature-gates=LeaseCheckpoint=true,LeaseCheckpointPersist=true"]
            }
            // Otherwise the members keep all of the few large entries.
            Scenario::FarBehind
            | Scenario::FarBehindPaused
            | Scenario::FarBehindDeaths
            | Scenario::FarBehindCut => &["--snapshot-catchup-entries=1"],
            _ => &[],
        }
    }

    /// Brings the trouble and lets it last.
    pub(super) async fn bring(self, testbed: &mut Testbed, long: Duration) -> Result<()> {
        let cluster = &mut testbed.cluster;
        match self {
            Scenario::Deaths => return super::crashes::bring(cluster).await,
            Scenario::FarBehind => return super::far_behind::killed(cluster).await,
            Scenario::FarBehindPaused => return super::far_behind::paused(cluster).await,
            Scenario::FarBehindDeaths => return super::far_behind::deaths(cluster).await,
            Scenario::FarBehindCut => return super::far_behind::cut(testbed).await,
            Scenario::LeasesCutOff => return super::leases::cut_off(testbed).await,
            Scenario::LeasesRecorded => return super::leases::recorded(cluster).await,
            _ => {}
        }
        let leader = cluster.leader().await?;
        let follower = cluster.other_than(leader);
        let third = cluster.other_than(follower);
        match self {
            Scenario::LeaderKilled => cluster.kill(leader)?,
            Scenario::FollowerKilled => cluster.kill(follower)?,
            Scenario::AllKilled => cluster.kill_all()?,
            Scenario::TwoOfFiveKilled => [leader, follower]
                .into_iter()
                .try_for_each(|member| cluster.kill(member))?,
            Scenario::LeaderPaused => cluster.process(leader)?.pause()?,
            Scenario::FollowerPaused => cluster.process(follower)?.pause()?,
            Scenario::LeaderUnplugged => testbed.network.unplug(leader)?,
            Scenario::LeaderAlone => {
                for other in [follower, third] {
                    testbed.network.lose(leader, other)?;
                    testbed.network.lose(other, leader)?;
                }
            }
            Scenario::LeaderUnheard => testbed.network.lose(leader, follower)?,
            Scenario::FollowerUnheard => testbed.network.lose(follower, leader)?,
            Scenario::FollowerSlowDisk => slow_syncs(cluster, follower, "sleep(1000)").await?,
            Scenario::LeaderSlowDisk => slow_syncs(cluster, leader, "sleep(3000)").await?,
            Scenario::Late => testbed.faults()?.set_all(&Faults {
                delay: 20..100,
                ..Faults::default()
            }),
            Scenario::Broken => {
                testbed.faults()?.set_all(&Faults {
                    lifetime: Some(100..3000),
                    bytes: Some(1..200_000),
                    ..Faults::default()
                });
                // The faults begin with new connections.
                testbed.faults()?.break_all();
            }
            Scenario::FollowerThrottled => {
                let slow = Faults {
                    bytes_per_second: Some(50_000),
                    ..Faults::default()
                };
                testbed.faults()?.set(leader, follower, slow);
            }
            Scenario::FollowerHalfOpen => {
                testbed.faults()?.set(leader, follower, Faults::blocked())
            }
            Scenario::LeaderHalfOpen => testbed.faults()?.set(follower, leader, Faults::blocked()),
            Scenario::Deaths
            | Scenario::FarBehind
            | Scenario::FarBehindPaused
            | Scenario::FarBehindDeaths
            | Scenario::FarBehindCut
            | Scenario::LeasesCutOff
            | Scenario::LeasesRecorded => {}
        }
        tokio::time::sleep(long).await;
        self.heal(testbed, [leader, follower, third]).await
    }

    async fn heal(self, testbed: &mut Testbed, members: [usize; 3]) -> Result<()> {
        let [leader, follower, third] = members;
        let cluster = &mut testbed.cluster;
        match self {
            Scenario::LeaderKilled
            | Scenario::FollowerKilled
            | Scenario::AllKilled
            | Scenario::TwoOfFiveKilled => cluster.start_all().await,
            Scenario::LeaderPaused => cluster.process(leader)?.resume(),
            Scenario::FollowerPaused => cluster.process(follower)?.resume(),
            Scenario::LeaderUnplugged => testbed.network.plug(leader),
            Scenario::LeaderAlone => [follower, third].into_iter().try_for_each(|other| {
                testbed.network.find(leader, other)?;
                testbed.network.find(other, leader)
            }),
            Scenario::LeaderUnheard => testbed.network.find(leader, follower),
            Scenario::FollowerUnheard => testbed.network.find(follower, leader),
            Scenario::FollowerSlowDisk => slow_syncs(cluster, follower, "off").await,
            Scenario::LeaderSlowDisk => slow_syncs(cluster, leader, "off").await,
            Scenario::Late
            | Scenario::Broken
            | Scenario::FollowerThrottled
            | Scenario::FollowerHalfOpen
            | Scenario::LeaderHalfOpen => {
                testbed.faults()?.clear();
                Ok(())
            }
            Scenario::Deaths
            | Scenario::FarBehind
            | Scenario::FarBehindPaused
            | Scenario::FarBehindDeaths
            | Scenario::FarBehindCut
            | Scenario::LeasesCutOff
            | Scenario::LeasesRecorded => Ok(()),
        }
    }
}

async fn slow_syncs(cluster: &Cluster, member: usize, terms: &str) -> Result<()> {
    let setup = cluster.setup(member);
    setup.set_failpoint("walBeforeSync", terms).await
}
