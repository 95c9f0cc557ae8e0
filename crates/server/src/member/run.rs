//! One run of a member, from binding its sockets to closing its files.

use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;

use ferrod_backup::BackupDestination;
use ferrod_config::Config;
use ferrod_datadir::DataDir;
use ferrod_datadir::internal::is_half;
use ferrod_peer::internal::Waiter;
use ferrod_replica::internal::autopilot::Directory;
use futures_util::FutureExt as _;

use super::autopilot::{self, Agent, CurrentFile, Restart, Stage, fate, forcing, steps, waiting};
use super::held_directory::{self, HeldDirectory};
use super::host::Host;
use super::listeners::Listeners;
use super::lost_files::{self, LostFiles};
use super::open::Opened;
use super::service::RunningMember;
use super::{
    Ended, JoinByDiscovery, announce, conversion, discovery, join, layout_keeper, memory, recovery,
    start, twin,
};
use crate::error::Error;

const STRAY: &str =
    "it has served alone beside its cluster: start the other members, which replace it";

/// What all runs of a process share. Without a members file, there is only one.
pub(super) struct Runs<'a> {
    pub(super) host: Host,
    pub(super) config: &'a Config,
    pub(super) join: JoinByDiscovery,
    pub(super) release_memory: fn(),
    pub(super) file: Option<Arc<CurrentFile>>,
    /// Why the last run has ended.
    pub(super) cause: Option<Restart>,
    /// The revision before `cluster recover` raised it.
    pub(super) raised_from: Option<i64>,
    /// The directory, from when the log runs until the run has ended.
    pub(super) held: Option<HeldDirectory>,
}

/// How a run ends without an error.
pub(super) enum RunEnd {
    /// `None` if the program around the member has stopped it.
    Stop(Option<Ended>),
    Restart(Restart),
}

/// A member whose log has begun to run.
struct Started {
    /// With what a discovery service or the members file has added.
    config: Config,
    listeners: Listeners,
    agent: Option<Arc<Agent>>,
    opened: Opened,
    /// Whether the directory had data before.
    initialized: bool,
    /// The number of members of a new cluster.
    first_count: usize,
}

/// What becomes of a member that has been opened.
enum Clearance {
    Serve,
    RaiseRevision(i64),
    End(RunEnd),
}

impl Runs<'_> {
    pub(super) async fn next(&mut self) -> Result<RunEnd, Error> {
        let destination = self
            .config
            .continuous_backup
            .as_ref()
            .map(BackupDestination::open)
            .transpose();
        let destination =
            destination.map_err(|error| Error::Start(format!("--backup-url: {error}")))?;
        if let Some(file) = &self.file {
            // It may wait for long, and the first process of a container ignores other signals.
            self.host.catch_signals()?;
            tokio::spawn(file.clone().follow().boxed());
        }
        // Until its log runs, a member has no threads, and may be dropped wherever it waits.
        let (started, dir) = tokio::select! {
            biased;
            started = self.start().boxed_local() => match started? {
                Continue(started) => started,
                Break(restart) => return Ok(RunEnd::Restart(restart)),
            },
            ended = self.host.stop_requested() => return Ok(RunEnd::Stop(ended)),
        };
        let engine = &started.opened.engine;
        let lost_files = LostFiles::new(&dir, &self.config.data_dir, engine.views.clone());
        self.held = Some(HeldDirectory::new(dir, &engine.backend));
        (self.release_memory)();
        let clearance = tokio::select! {
            biased;
            checked = self.check(&started).boxed_local() => checked,
            error = started.opened.fatal() => Err(error),
            ended = self.host.stop_requested() => Ok(Clearance::End(RunEnd::Stop(ended))),
        };
        let end = match clearance {
            Ok(Clearance::Serve) => {
                return self
                    .serve(started, &lost_files, destination)
                    .boxed_local()
                    .await;
            }
            Ok(Clearance::RaiseRevision(revision)) => {
                self.raised_from = Some(started.opened.engine.views.load().revision());
                forcing::raise(self.config, started.opened, revision)
                    .map(|()| RunEnd::Restart(Restart::Force))
            }
            Ok(Clearance::End(end)) => started.opened.close(None).map(|()| end),
            Err(error) => {
                let _after_the_first = started.opened.close(None);
                Err(error)
            }
        };
        self.note_closed();
        end.inspect(|_| {
            recovery::unclean_shutdowns::record_clean_shutdown(&self.config.member_dir())
        })
    }

    async fn start(&self) -> Result<ControlFlow<Restart, (Started, DataDir)>, Error> {
        let config = self.config;
        let runtimes = std::thread::available_parallelism().map_or(1, usize::from);
        announce::listeners(config);
        let mut listeners = Listeners::bind(config)?;
        let agent = self
            .file
            .clone()
            .map(|file| Agent::new(config, file, listeners.dialer()));
        listeners.autopilot = agent.clone().map(autopilot::handler);
        // A program can try again as it sees fit.
        if self.host.is_process() {
            held_directory::wait_until_free(&config.directories()).await;
        }
        let admitted = match &agent {
            Some(agent) => waiting::for_identity(agent, &listeners).await?,
            None => forcing::refuse_unfinished(config).map(|()| None)?,
        };
        conversion::take_over(config, listeners.dialer()).await?;
        let known = ferrod_recovery::level_file::refuse_newer(&config.member_dir());
        known.map_err(|source| Error::system("open the data directory", source))?;
        if agent.is_some() && is_half(&config.directories())? {
            let look = async || half(config);
            let restart =
                start::until_decided(&listeners, agent.as_deref(), Waiter::Empty, look).await?;
            return Ok(Break(restart.unwrap_or(Restart::Again)));
        }
        let marker = recovery::read_marker(config)?;
        let initialized =
            marker.is_some() || ferrod_datadir::is_initialized(&config.directories())?;
        let config = self.complete_config(agent.as_deref(), initialized).await?;
        announce::start(&config, runtimes, initialized);
        if initialized && let Some(refusal) = join::second_cluster(&config)? {
            let reason = agent.as_ref().map_or(refusal, |_| STRAY.to_owned());
            return give_up(&listeners, agent.as_deref(), reason)
                .await
                .map(Break);
        }
        let new = match (initialized, &agent) {
            (true, _) => None,
            (false, Some(_)) => admitted,
            (false, None) => match join::identify(&config, &listeners).await? {
                None => return Ok(Break(Restart::Again)),
                new => new,
            },
        };
        let first_count = new.as_ref().map_or(0, |new| new.first.len());
        // `cluster init` has looked for such a backup already.
        if first_count > 0 && agent.is_none() {
            lost_files::refuse_founding(&config.data_dir)?;
        }
        let dir = DataDir::claim(&config.directories(), marker.is_some())?;
        let opener = recovery::MemberOpener {
            config: &config,
            runtimes,
            new,
            dir: &dir,
            listeners: &listeners,
        };
        let opened = tokio::select! {
            biased;
            opened = opener.open(marker) => opened?,
            () = or_never(agent.as_deref().map(fate::removed_while_damaged)) => return Ok(Break(Restart::SetAside)),
        };
        let opened = match opened {
            Ok(opened) => opened,
            Err(damage) => {
                // An operator may want to salvage the data meanwhile.
                drop(dir);
                return give_up(&listeners, agent.as_deref(), damage)
                    .await
                    .map(Break);
            }
        };
        let started = Started {
            config,
            listeners,
            agent,
            opened,
            initialized,
            first_count,
        };
        Ok(Continue((started, dir)))
    }

    async fn complete_config(
        &self,
        agent: Option<&Agent>,
        initialized: bool,
    ) -> Result<Config, Error> {
        if let Some(agent) = agent {
            let mut config = agent.current_config();
            config.cluster.force_new = initialized && self.cause == Some(Restart::Force);
            return Ok(config);
        }
        if initialized {
            discovery::say_ignored(self.config);
            return Ok(self.config.clone());
        }
        let discovered = discovery::complete(self.config, self.join).await?;
        Ok(discovered.unwrap_or_else(|| self.config.clone()))
    }

    /// Decides whether the member may talk to the others.
    async fn check(&self, started: &Started) -> Result<Clearance, Error> {
        let Started {
            config,
            listeners,
            opened,
            ..
        } = started;
        if config.storage.lock_memory {
            memory::lock()?;
        }
        layout_keeper::settle(config, opened.incarnation().boot() == 1);
        if !started.initialized {
            return Ok(Clearance::Serve);
        }
        let was_removed = self.cause == Some(Restart::Removed);
        let look = async || {
            let owner = twin::owner(config, opened).await;
            Ok(Some(Directory::Opened { was_removed, owner }))
        };
        let agent = started.agent.as_deref();
        let checks =
            start::until_decided(listeners, agent, Waiter::Undecided(opened.identity()), look);
        let restart = match agent {
            None => checks.await?,
            Some(_) if config.cluster.force_new => {
                let revision = forcing::advance(config, opened).await?;
                return Ok(revision.map_or(Clearance::Serve, Clearance::RaiseRevision));
            }
            Some(agent) => fate::before_raft(agent, opened, checks).await?,
        };
        Ok(restart.map_or(Clearance::Serve, |restart| {
            Clearance::End(RunEnd::Restart(restart))
        }))
    }

    async fn serve(
        &mut self,
        started: Started,
        lost_files: &LostFiles,
        destination: Option<BackupDestination>,
    ) -> Result<RunEnd, Error> {
        let Started {
            config,
            listeners,
            agent,
            opened,
            initialized,
            first_count,
        } = started;
        let members_count = opened.members_count().max(first_count);
        announce::server(&opened.engine);
        let _first_contact = join::first_contact::start(&config, &opened);
        let following = agent.as_deref().map(|agent| {
            agent.remember_entry();
            agent.enter(Stage::Running(Arc::downgrade(&opened.engine)));
            steps::follow(
                agent,
                opened.engine.clone(),
                opened.services.clone(),
                opened.directory().clone(),
            )
        });
        self.host.catch_signals()?;
        let mut service = RunningMember::begin(
            &config,
            &self.host,
            opened,
            listeners,
            initialized,
            members_count,
        )?;
        self.note_closed();
        let (served, displacement) = tokio::select! {
            biased;
            restart = or_never(following) => (Ok(RunEnd::Restart(restart)), lost_files.find()),
            served = service.serve(&mut self.host, destination, self.raised_from.take()) => (served.map(RunEnd::Stop), lost_files.find()),
            found = lost_files.noticed() => (Err(Error::Fatal(found.to_string())), Some(found)),
        };
        let has_yielded = || matches!(join::second_cluster(&config), Ok(Some(_)));
        let served = match served {
            Ok(RunEnd::Stop(Some(Ended::Removed))) if agent.is_some() => {
                Ok(RunEnd::Restart(Restart::Removed))
            }
            Err(_) if agent.is_some() && has_yielded() => Ok(RunEnd::Restart(Restart::Again)),
            served => served,
        };
        if let Some(found) = displacement {
            // Unlike a stop, this writes only to files that are open.
            let _caused_by_it = service.close().await;
            // Whoever deletes the files and stops the member wants no backup.
            let stop = served.ok().filter(|end| matches!(end, RunEnd::Stop(_)));
            return stop.ok_or_else(|| lost_files.conclude(&found));
        }
        match served {
            Ok(RunEnd::Stop(ended)) => service.stop(ended).await?,
            Ok(RunEnd::Restart(_)) => match service.leave().await {
                // The error repeats why it has yielded, which the next start deals with.
                Err(Error::Fatal(_)) if has_yielded() => {}
                left => left?,
            },
            Err(_) if self.host.is_process() => {}
            // A program goes on, so the threads must end before the directory is unlocked.
            Err(_) => drop(service.close().await),
        }
        served
    }

    /// From now on, each way out of the run ends the threads of the log and the database.
    fn note_closed(&mut self) {
        if let Some(held) = &mut self.held {
            held.is_closed = true;
        }
    }
}

fn half(config: &Config) -> Result<Option<Directory>, Error> {
    let dirs = config.directories();
    Ok(is_half(&dirs)?.then(|| Directory::Half(format!(
        "only one of {} and {} has data: mount the other volume, and check that each member has a --wal-dir of its own. If it is \
         lost and the others have a quorum, empty both, and they replace this member; {}",
        dirs.backend_dir().display(),
        dirs.wal_dir().display(),
        dirs.last_resort()
    ))))
}

/// Ends the start of a member whose data are unusable.
async fn give_up(
    listeners: &Listeners,
    agent: Option<&Agent>,
    reason: String,
) -> Result<Restart, Error> {
    if let Some(agent) = agent {
        tracing::warn!(
            reason,
            "this member cannot use its data, and sets them aside once the others have a leader"
        );
        agent.enter(Stage::Closed(None));
    }
    let look = async || Ok(Some(Directory::Unusable(reason.clone())));
    let restart = start::until_decided(listeners, agent, Waiter::Empty, look).await?;
    Ok(restart.expect("unusable data never run"))
}

async fn or_never<T>(future: Option<impl Future<Output = T>>) -> T {
    match future {
        Some(future) => future.await,
        None => std::future::pending().await,
    }
}
