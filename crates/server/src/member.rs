//! The life of a member: opens its data, starts its log, serves clients, and stops.

mod announce;
mod conversion;
mod discovery;
mod election;
mod embedded;
mod held_directory;
mod host;
mod join;
mod level;
mod listeners;
mod lost_files;
mod memory;
mod open;
mod recovery;
mod same_addresses;
mod security;
mod service;
mod signals;
mod start_counter;
mod supervisor;
mod twin;
mod upkeep;
mod versions;

use std::pin::Pin;

use ferrod_backup::BackupDestination;
use ferrod_config::Config;
use ferrod_datadir::DataDir;

use crate::error::Error;
pub use discovery::JoinByDiscovery;
pub use embedded::EmbeddedMember;
use held_directory::HeldDirectory;
use host::Host;
use listeners::Listeners;
use lost_files::LostFiles;
use open::Opened;
use service::RunningMember;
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
/// error occurs.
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
    let ended = run_in(Host::Process, config, join, release_memory)?;
    Ok(ended.expect("only a program stops a member without a signal"))
}

/// As [`run`]. Returns `None` if the program around the member has stopped it.
fn run_in(
    host: Host,
    config: &Config,
    join: JoinByDiscovery,
    release_memory: fn(),
) -> Result<Option<Ended>, Error> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|source| Error::system("start the runtime", source))?;
    let (goes_on, mut held) = (matches!(host, Host::Program { .. }), None);
    // This is boxed so that it is compiled once, and not for each function of the runtime that
    // polls it.
    let life: Pin<Box<dyn Future<Output = _>>> =
        Box::pin(live(host, &mut held, config, join, release_memory));
    let ended = runtime.block_on(life);
    // Work on other threads, such as a look-up in DNS, is not worth waiting for.
    runtime.shutdown_background();
    if let Some(held) = held.filter(|_| goes_on) {
        held.release_when_unused();
    }
    ended
}

async fn live(
    mut host: Host,
    held: &mut Option<HeldDirectory>,
    config: &Config,
    join: JoinByDiscovery,
    release_memory: fn(),
) -> Result<Option<Ended>, Error> {
    let destination = config
        .continuous_backup
        .as_ref()
        .map(BackupDestination::open)
        .transpose();
    let destination =
        destination.map_err(|error| Error::Start(format!("--backup-url: {error}")))?;
    // Until its log runs, a member has no threads, and may be dropped wherever it waits.
    let started = tokio::select! {
        biased;
        started = start(config, &host, join) => started?,
        () = host.abandoned() => return Ok(None),
    };
    let Started {
        discovered,
        listeners,
        dir,
        opened,
        initialized,
        first_count,
    } = started;
    let config = discovered.as_ref().unwrap_or(config);
    let lost_files = LostFiles::new(&dir, &config.data_dir, opened.engine.views.clone());
    let held = held.insert(HeldDirectory::new(dir, &opened.engine.backend));
    release_memory();
    let may_begin = async {
        if config.storage.lock_memory {
            memory::lock()?;
        }
        match initialized {
            true => twin::refuse(config, &opened, &listeners).await,
            false => Ok(()),
        }
    };
    let early_end = tokio::select! {
        biased;
        checked = may_begin => checked.err().map(Err),
        () = host.abandoned() => Some(Ok(None)),
    };
    if let Some(ended) = early_end {
        held.is_closed = true;
        let _after_the_first = opened.close(None);
        return ended;
    }
    let members_count = opened.members_count().max(first_count);
    announce::server(&opened.engine);
    let _first_contact = join::first_contact::start(config, &opened);
    let mut service =
        RunningMember::begin(config, &host, opened, listeners, initialized, members_count)?;
    held.is_closed = true;
    let (served, displacement) = tokio::select! {
        served = service.serve(&mut host, destination) => (served, lost_files.find()),
        found = lost_files.noticed() => (Err(Error::Fatal(found.to_string())), Some(found)),
    };
    if let Some(found) = displacement {
        // Unlike a stop, this writes only to files that are open.
        let _caused_by_it = service.close().await;
        // Whoever deletes the files and stops the member wants no backup.
        return served.map_err(|_| lost_files.conclude(&found));
    }
    match served {
        Ok(ended) => service.stop(ended).await.map(|()| ended),
        Err(error) => {
            // A program goes on, so the threads must end before the directory is unlocked.
            if let Host::Program { .. } = host {
                let _after_the_first = service.close().await;
            }
            Err(error)
        }
    }
}

/// A member whose log has begun to run.
struct Started {
    /// The configuration with what a discovery service has added.
    discovered: Option<Config>,
    listeners: Listeners,
    /// Holds the locks on the directories.
    dir: DataDir,
    opened: Opened,
    /// Whether the directory had data before.
    initialized: bool,
    /// The number of members of a new cluster.
    first_count: usize,
}

async fn start(config: &Config, host: &Host, join: JoinByDiscovery) -> Result<Started, Error> {
    let runtimes_count = std::thread::available_parallelism().map_or(1, usize::from);
    announce::listeners(config);
    let listeners = Listeners::bind(config)?;
    // A program can try again as it sees fit.
    if let Host::Process = host {
        held_directory::wait_until_free(&config.directories()).await;
    }
    conversion::take_over(config, listeners.dialer()).await?;
    let known = ferrod_recovery::level_file::refuse_newer(&config.member_dir());
    known.map_err(|source| Error::system("open the data directory", source))?;
    let marker = recovery::read_marker(config)?;
    let initialized = marker.is_some() || ferrod_datadir::is_initialized(&config.directories())?;
    let discovered = match initialized {
        true => {
            discovery::say_ignored(config);
            None
        }
        false => discovery::complete(config, join).await?,
    };
    let config = discovered.as_ref().unwrap_or(config);
    announce::start(config, runtimes_count, initialized);
    let new = match initialized {
        true => join::check_data(config).map(|()| None)?,
        false => Some(join::identify(config, &listeners).await?),
    };
    let first_count = new.as_ref().map_or(0, |new| new.first.len());
    if first_count > 0 {
        lost_files::refuse_founding(&config.data_dir)?;
    }
    let dir = DataDir::claim(&config.directories(), marker.is_some())?;
    let opener = recovery::MemberOpener {
        config,
        runtimes: runtimes_count,
        new,
        dir: &dir,
        listeners: &listeners,
    };
    let opened = opener.open(marker).await?;
    Ok(Started {
        discovered,
        listeners,
        dir,
        opened,
        initialized,
        first_count,
    })
}
