//! Clusters in which some members are real etcds.

mod bad_input;
mod closed_port;
mod copy;
mod differences;
mod replacement;
mod requests;
mod waits;

use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::ValueEnum;
use ferrod_harness::{Cases, Cluster, Program, run_test};

pub use bad_input::{an_old_etcd_is_refused, is_refused as bad_input_is_refused};

/// Options of the suite.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// The etcd of the other members; that of `cargo xtask install` if not given
    #[arg(long)]
    pub etcd: Option<PathBuf>,
    /// Only these scenarios
    #[arg(long, value_enum, value_delimiter = ',')]
    pub only: Vec<Scenario>,
}

/// What happens to a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Scenario {
    /// Three etcds are replaced by ferrods and back, under load, with TLS between them.
    Replacement,
    /// A ferrod joins by the log of an etcd, and then keeps or raises the version of the cluster.
    Versions,
    /// A ferrod packs the rows of an etcd, unless its level is held.
    Formats,
    /// Each member serves leases, reads, logins and promotions, whichever kind leads.
    Requests,
    /// The first proposal of a ferrod that restarts reaches an etcd that leads.
    Restarts,
    /// No proposal waits for its timeout after a conversion, or when an etcd stops leading.
    Move,
    /// The renewal of an expired lease holds up no other, whichever kind leads.
    ExpiredLease,
    /// A ferrod with other keys does not begin to serve.
    OtherKeys,
    /// The comparison neither stalls an etcd that leads, nor believes one that is compacting.
    EqualKeys,
    /// `migrate --check` finds etcds that differ, and a ferrod that joins them only reports it.
    DifferingEtcds,
    /// The leader of a store that is not tiny decides against an etcd follower.
    WrongFollower,
    /// It also finds a ferrod wrong while no follower runs.
    OnlyLeader,
    /// An etcd serves although it cannot connect to a ferrod that leads.
    ClosedPort,
    /// A ferrod renews leases although the etcd that leads takes no new connections.
    KeptConnection,
    /// A ferrod that differs after a compaction stops.
    OtherHistory,
    /// A ferrod that counts other members stops.
    OtherMembers,
    /// Two ferrods that count other learners than the only etcd keep the cluster running.
    NeededMembers,
    /// A ferrod whose flags do not fit its addition says so, and joins with the right ones.
    WrongFlags,
    /// A damaged ferrod does not recover from the others.
    Damage,
    /// A ferrod on a copy of the directory of an etcd does not take its place.
    CopiedDirectory,
}

/// The two programs.
struct Programs {
    ferrod: Program,
    etcd: Program,
}

impl Programs {
    /// Adds a flag for both.
    fn flag(&self, flag: &str) -> Programs {
        Programs {
            ferrod: self.ferrod.clone().flag(flag),
            etcd: self.etcd.clone().flag(flag),
        }
    }

    /// Three members that have not started: `ferrods` of ferrod, and then etcds.
    fn cluster(&self, folder: &Path, ferrods: usize) -> Result<Cluster> {
        let mut cluster = Cluster::new(self.etcd.clone(), folder, 3)?;
        cluster.configure(|member, setup| match member < ferrods {
            true => setup.program(self.ferrod.clone()),
            false => setup,
        });
        Ok(cluster)
    }
}

/// Runs the scenarios and prints a line for each.
///
/// # Errors
/// If one fails; the members' data and logs are kept then.
pub fn run(options: &Options) -> Result<()> {
    let etcd = options.etcd.as_ref().map(Program::new);
    let programs = Programs {
        ferrod: Program::ferrod()?,
        etcd: etcd.map_or_else(Program::etcd, Ok)?,
    };
    // Otherwise each change of the members waits until all have been connected for five seconds.
    let programs = programs.flag("--strict-reconfig-check=false");
    let is_chosen =
        |scenario: &&Scenario| options.only.is_empty() || options.only.contains(scenario);
    let cases = Cases::default();
    for scenario in Scenario::value_variants().iter().filter(is_chosen) {
        let test = async |folder: &Path| match scenario {
            Scenario::Replacement => replacement::there_and_back(&programs, folder).await,
            Scenario::Versions => replacement::versions(&programs, folder).await,
            Scenario::Formats => replacement::formats(&programs, folder).await,
            Scenario::Requests => requests::at_each_member(&programs, folder).await,
            Scenario::Restarts => requests::after_restarts(&programs, folder).await,
            Scenario::Move => waits::during_a_move(&programs, folder).await,
            Scenario::ExpiredLease => waits::behind_an_expired_lease(&programs, folder).await,
            Scenario::OtherKeys => differences::keys(&programs, folder).await,
            Scenario::EqualKeys => differences::equal_keys(&programs, folder).await,
            Scenario::DifferingEtcds => differences::among_etcds(&programs, folder).await,
            Scenario::WrongFollower => differences::wrong_follower(&programs, folder).await,
            Scenario::OnlyLeader => differences::only_leader(&programs, folder).await,
            Scenario::ClosedPort => closed_port::of_ferrod(&programs, folder).await,
            Scenario::KeptConnection => closed_port::of_etcd(&programs, folder).await,
            Scenario::OtherHistory => differences::history(&programs, folder).await,
            Scenario::OtherMembers => differences::members(&programs, folder).await,
            Scenario::NeededMembers => differences::needed_members(&programs, folder).await,
            Scenario::WrongFlags => differences::flags(&programs, folder).await,
            Scenario::CopiedDirectory => copy::of_etcd(&programs, folder).await,
            Scenario::Damage => differences::damage(&programs, folder).await,
        };
        cases.run(&format!("{scenario:?}"), || run_test(test));
    }
    cases.finish()
}
