//! The life of a member: opens its data, starts its log, serves clients, and stops.

mod announce;
mod autopilot;
mod conversion;
mod discovery;
mod election;
mod embedded;
mod held_directory;
mod host;
mod join;
mod layout_keeper;
mod level;
mod listeners;
mod lost_files;
mod memory;
mod open;
mod recovery;
mod run;
mod same_addresses;
mod security;
mod service;
mod signals;
mod start;
mod start_counter;
mod supervisor;
mod twin;
mod upkeep;
mod versions;

use std::pin::Pin;

use ferrod_config::Config;

use crate::error::Error;
use autopilot::{CurrentFile, Restart};
pub use discovery::JoinByDiscovery;
pub use embedded::EmbeddedMember;
use host::Host;
use run::{RunEnd, Runs};
pub use signals::Signal;

/// Why a member stopped without an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ended {
    /// A signal requested it.
    Signal(Signal),
    /// The member was removed from its cluster.
    Removed,
}

/// Runs a member until a signal requests a stop, the member is removed from its cluster, or an
/// error occurs. With a members file, a removed member waits to be added again.
///
/// `join` is only called by a new member whose configuration names a discovery service. That is
/// another cluster, and this crate is no client of it.
///
/// `release_memory` returns the free memory of the program's allocator to the system. It is called
/// when the data has been read, because that needs much more memory than all work after it.
///
/// # Errors
/// [`Error`].
pub fn run(config: &Config, join: JoinByDiscovery, release_memory: fn()) -> Result<Ended, Error> {
    #[cfg(feature = "failpoints")]
    crate::failpoints::start()?;
    ferrod_http::descriptors::raise_limit();
    let ended = run_in(Host::Process(None), config, join, release_memory)?;
    Ok(ended.expect("only a program stops a member without a signal"))
}

/// As [`run`]. Returns `None` if the program around the member has stopped it.
fn run_in(
    host: Host,
    config: &Config,
    join: JoinByDiscovery,
    release_memory: fn(),
) -> Result<Option<Ended>, Error> {
    let file = config.members_file.clone().map(CurrentFile::new);
    let mut runs = Runs {
        host,
        config,
        join,
        release_memory,
        file,
        cause: None,
        held: None,
        raised_from: None,
    };
    loop {
        let restart = match run_once(&mut runs)? {
            RunEnd::Stop(ended) => return Ok(ended),
            RunEnd::Restart(restart) => restart,
        };
        if restart == Restart::SetAside {
            autopilot::fate::set_aside(config)?;
        }
        runs.host.check_restart()?;
        runs.cause = Some(restart);
    }
}

/// Each run has its own runtime, so that no task outlasts it.
fn run_once(runs: &mut Runs<'_>) -> Result<RunEnd, Error> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|source| Error::system("start the runtime", source))?;
    // This is boxed so that it is compiled once, and not for each function of the runtime that
    // polls it.
    let run: Pin<Box<dyn Future<Output = _>>> = Box::pin(runs.next());
    let end = runtime.block_on(run);
    // Work on other threads, such as a look-up in DNS, is not worth waiting for.
    runtime.shutdown_background();
    let goes_on = !runs.host.is_process() || matches!(end, Ok(RunEnd::Restart(_)));
    if let Some(held) = runs.held.take().filter(|_| goes_on) {
        held.release_when_unused();
    }
    end
}
