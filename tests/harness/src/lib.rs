//! Shared parts of end-to-end tests: servers as processes, clusters of them, clients, load, and
//! network faults.
//!
//! This is a whole test. It kills the leader while clients write, and checks that no acknowledged
//! write is lost:
//!
//! ```no_run
//! use ferrod_harness::{Cluster, Load, Program, run_test};
//!
//! fn a_dead_leader_loses_nothing() -> anyhow::Result<()> {
//!     run_test(async |folder| {
//!         let program = Program::ferrod()?.flag("--election-timeout=500");
//!         let mut cluster = Cluster::start(program, folder, 3).await?;
//!         let load = Load::start(cluster.endpoints(), 4);
//!         load.progress(100).await?;
//!
//!         let leader = cluster.leader().await?;
//!         cluster.kill(leader)?;
//!         load.progress(100).await?;
//!         cluster.restart(leader).await?;
//!
//!         let written = load.finish().await?;
//!         cluster.verify(&written).await?;
//!         cluster.check_same_data().await
//!     })
//! }
//! ```
//!
//! - **Real etcd** takes the same flags, so `Program::etcd()` gives a cluster of it with the same
//!   methods.
//! - **Different members**: [`Cluster::new`] starts nothing yet. [`Cluster::configure`] changes
//!   flags, programs, addresses or environment of single members, and their data directories can be
//!   filled, for example from a backup, before [`Cluster::start_all`].
//! - **TLS**: [`Program::clients_over_tls`] and [`Program::peers_over_tls`] change the URLs; the
//!   flags of the program name the certificates.
//! - **Checks**: [`Load::add`] runs any [`Workload`], and [`check`] compares its
//!   history with the guarantees.

pub mod azurite;
pub mod binaries;
pub mod certificates;
pub mod check;
pub mod clock;
pub mod disk;
pub mod frame;
pub mod go;
pub mod header_table;
pub mod http2;
pub mod leader_kills;
pub mod member_files;
pub mod native;
pub mod not_run;
pub mod page_cache;
pub mod pages;
pub mod parallel;
pub mod programs;
pub mod proxy;
pub mod s3;
pub mod stored_data;
pub mod usage;
pub mod users;
pub mod users_and_roles;

mod any_call;
mod cases;
mod client;
mod cluster;
mod load;
mod network_faults;
mod ports;
mod process;

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};

pub use any_call::Messages;
pub use cases::Cases;
pub use client::Client;
pub use cluster::{Cluster, Membership, until_healthy};
pub use load::{Endpoints, Load, Workload, Written};
pub use network_faults::{Faults, NetworkFaults};
pub use ports::free_port;
pub use process::{Member, Program, Setup};

/// How long a test waits for an event. This is much longer than necessary.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// Keeps a cluster at the level of releases that know none.
pub const HOLD: &str = "--max-cluster-level=1";

/// Runs a program when the new network has its loopback addresses.
const ALONE: &str = "ip link set lo up && exec \"$@\"";

/// The variables that name an HTTP proxy.
const PROXY_VARIABLES: [&str; 4] = ["HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"];

/// Lets a program connect directly, because no proxy can be reached from a network that a test has
/// made.
fn without_proxy(command: &mut Command) -> &mut Command {
    for variable in PROXY_VARIABLES {
        command.env_remove(variable);
    }
    command
}

/// Runs the program in its next argument with a network and mounts of its own. All ports are free
/// there, and nothing outlives it.
///
/// # Errors
/// [`not_run::NotRun`] if the system allows no such namespaces.
pub fn alone() -> Result<Command> {
    let args = [
        "--user",
        "--map-root-user",
        "--net",
        "--mount",
        "sh",
        "-c",
        ALONE,
        "sh",
    ];
    programs::tool("unshare".as_ref(), &[&args[..], &["true"]].concat())
        .context(not_run::NotRun::because("no namespaces can be made"))?;
    let mut command = Command::new("unshare");
    without_proxy(&mut command).args(args);
    Ok(command)
}

/// Runs this program again, [`alone`]. Its last argument is then `--is-alone`.
pub fn run_alone() -> Result<()> {
    let status = alone()?
        .arg(std::env::current_exe()?)
        .args(std::env::args_os().skip(1))
        .arg("--is-alone")
        .status()?;
    not_run::result_of("the suite", status)
}

/// Runs a test in a folder of its own, which is kept if the test fails.
///
/// # Errors
/// Those of the test, with the name of the folder.
pub fn run_test<T>(test: impl AsyncFnOnce(&Path) -> Result<T>) -> Result<T> {
    let folder = tempfile::tempdir()?;
    block_on(test(folder.path())).map_err(|error| {
        let kept = folder.keep();
        error.context(format!("data kept in {}", kept.display()))
    })
}

/// Runs a test with its clients on this thread. Their connections are closed at the end, for which
/// a member that stops waits.
///
/// # Errors
/// Those of the test.
pub fn block_on<T>(test: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?
        .block_on(test)
}
