//! A member whose log runs: it connects to the others, serves clients, and stops.

mod comparison;

use std::pin::Pin;
use std::sync::Arc;

use ferrod_config::{Config, Gate};
use ferrod_peer::PeerThread;
use ferrod_recovery::internal::{Doubt, MemberCondition, Permission, Purpose};
use ferrod_recovery::{level_file, unconfirmed};
use ferrod_replica::internal::autopilot::{Listing, Roster};
use ferrod_replica::internal::referee::Start;
use ferrod_replica::{CompletionQueue, WatchStreams};
use futures_util::FutureExt as _;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::host::Host;
use super::layout_keeper;
use super::level::LevelKeeper;
use super::listeners::{ClientListeners, Listeners};
use super::open::Opened;
use super::recovery::{self, first_start, unclean_shutdowns};
use super::upkeep;
use super::versions::VersionMonitor;
use super::{Ended, announce, election};
use crate::dashboard::Reporter;
use crate::error::Error;
use crate::http_api::HttpState;
use crate::serve::Runtimes;
use comparison::PendingDecision;
use ferrod_backup::internal::MemberStart;
use ferrod_backup::{BackupDestination, Shipping};
use ferrod_datadir::internal::RestoredFrom;
use ferrod_grpc::internal::LongReads;
use ferrod_grpc::internal::Worker;
use ferrod_peer::Origin;

/// A member whose log runs.
pub(super) struct RunningMember<'m> {
    config: &'m Config,
    client_listeners: ClientListeners<'m>,
    ends: StopEvents,
    peers: PeerThread,
    /// Background tasks, which run until the member stops.
    upkeep: JoinSet<()>,
    runtimes: Arc<Runtimes>,
    stop: watch::Sender<bool>,
    opened: Opened,
    /// Present until the member begins to come up.
    decision: Option<PendingDecision>,
    /// The continuous backup, once the member is ready.
    shipping: Option<Shipping>,
    /// Whether the directory had data before this start.
    had_data: bool,
}

impl<'m> RunningMember<'m> {
    /// Starts the connections with other members, and serves metrics. Clients are not served yet.
    ///
    /// # Errors
    /// If a thread cannot be created.
    pub(super) fn begin(
        config: &'m Config,
        host: &Host,
        mut opened: Opened,
        mut listeners: Listeners,
        had_data: bool,
        members_count: usize,
    ) -> Result<RunningMember<'m>, Error> {
        let ends = StopEvents::of(host, &opened);
        opened.engine.set_starting(true);
        let inboxes = opened.take_inboxes();
        let (stop, stopping) = watch::channel(false);
        let runtimes = start_runtimes(&opened, &stopping)?;
        let checker = comparison::resume(&opened, &config.member_dir())?;
        let reporter = Arc::new(Reporter::new(
            config,
            &opened.engine,
            listeners.server_tls(),
        ));
        let http = Arc::new(HttpState::new(config, opened.engine.clock.wall(), reporter));
        let mut upkeep = upkeep::start(
            &opened.engine,
            &opened.services,
            &checker,
            &http,
            config,
            inboxes,
        );
        let decision = comparison::spawn(checker, &opened, config, &mut upkeep);
        let handshakes = listeners.peer_handshakes();
        let peers = opened.talk(
            listeners.take_peer(),
            handshakes,
            listeners.autopilot.take(),
        )?;
        let hasten = election::hasten_first(
            opened.engine.clone(),
            opened.directory().clone(),
            config.raft.clone(),
            members_count,
        );
        upkeep.spawn(hasten.boxed());
        let mut client_listeners = ClientListeners::new(
            config,
            listeners,
            &opened.engine,
            opened.services.clone(),
            http,
            runtimes.clone(),
            stopping,
        );
        client_listeners.open_for_metrics();
        config
            .serving_event(&opened.engine.member.to_string())
            .emit();
        Ok(RunningMember {
            config,
            client_listeners,
            ends,
            peers,
            upkeep,
            runtimes,
            stop,
            opened,
            decision: Some(decision),
            shipping: None,
            had_data,
        })
    }

    /// Serves clients as soon as the member is ready. Returns the reason to stop; `None` if
    /// it is a request of the program around the member.
    ///
    /// # Errors
    /// The error after which the member must not continue.
    pub(super) async fn serve(
        &mut self,
        host: &mut Host,
        destination: Option<BackupDestination>,
        raised_from: Option<i64>,
    ) -> Result<Option<Ended>, Error> {
        let engine = &self.opened.engine;
        engine
            .metrics
            .archive
            .enabled
            .set(destination.is_some().into());
        self.opened.services.held_calls.hold();
        // A recovering or fenced member sends its clients on, and tells an operator why.
        let refuses = engine.recovery.reason().is_some();
        if refuses {
            self.client_listeners.open_for_clients();
        } else if self.config.members_file.is_some() {
            // It was live while it waited, and stays so while it receives its data.
            self.client_listeners.accept_clients();
        }
        let mut level =
            LevelKeeper::new(engine.clone(), self.opened.directory().clone(), self.config);
        let decision = self.decision.take().expect("a member comes up once");
        let coming_up = async {
            tokio::select! {
                up = come_up(&self.opened, decision, self.config, self.had_data) => up?,
                never = level.keep_recording() => match never {},
            }
            // So the directory of a single member is marked before it has any client.
            level.check().await;
            Ok::<_, Error>(())
        };
        let mut coming_up = Box::pin(coming_up);
        let (mut may_strand, mut is_silent) = (!refuses, !refuses);
        let mut stranded = Box::pin(ferrod_backup::stranded(engine));
        loop {
            tokio::select! {
                up = &mut coming_up => break up?,
                () = election::overdue(engine), if is_silent => {
                    is_silent = false;
                    match engine.is_disk_full() {
                        // This start may never end, so its clients must be sent on.
                        true => self.client_listeners.open_for_backups(),
                        false => self.client_listeners.accept_clients(),
                    }
                }
                () = &mut stranded, if may_strand => {
                    may_strand = false;
                    self.client_listeners.open_for_backups();
                    tracing::warn!("found no leader; answering only requests for backups until there is one");
                }
                ended = self.ends.first(&mut self.client_listeners) => return ended,
            }
        }
        drop(coming_up);
        self.opened.services.held_calls.release();
        self.upkeep.spawn(level.run().boxed());
        if self.config.cluster_level_max.is_none() {
            self.upkeep
                .spawn(layout_keeper::run(self.config.data_dir.clone()).boxed());
        }
        // Only now is the state of this member known to be right.
        if let Some((destination, log)) = destination.zip(self.opened.applied_log.clone()) {
            let requests = self.opened.services.full_requests.clone();
            let start = MemberStart {
                is_forced: self.config.cluster.force_new,
                raised_from,
                is_restored: matches!(self.opened.newcomer().origin(), Origin::Restored(_)),
                restored_from: RestoredFrom::read(&self.config.member_dir()).map(|it| it.position),
            };
            let shipping = Shipping::start_with(engine.clone(), log, destination, requests, start);
            let shipping = shipping.map_err(|source| Error::system("start a thread", source))?;
            self.upkeep.spawn(shipping.keep_metrics().boxed());
            self.shipping = Some(shipping);
        }
        let dialer = self.opened.dialer().clone();
        let versions = VersionMonitor::new(self.opened.engine.clone(), dialer, self.config);
        self.upkeep
            .spawn(versions.run(self.config.downgrade_check_time).boxed());
        self.opened.incarnation().note_serving();
        engine.set_starting(false);
        self.client_listeners.open_for_clients();
        tracing::info!("ready to serve client requests");
        host.ready(self.config, self.runtimes.service(self.stop.subscribe()));
        self.ends.first(&mut self.client_listeners).await
    }

    /// Completes the running requests, and writes all data.
    ///
    /// # Errors
    /// The error of the log or the database.
    pub(super) async fn stop(self, ended: Option<Ended>) -> Result<(), Error> {
        let config = self.config;
        match ended {
            Some(Ended::Signal(signal)) => {
                tracing::info!(signal = signal.word(), "received signal; shutting down");
            }
            Some(Ended::Removed) => say_removed(config),
            None => {}
        }
        config.closing_event("closing etcd server").emit();
        let cluster = self.opened.engine.cluster.clone();
        self.close().await?;
        // The level may have risen just now. If this fails, the next start records it.
        let _unrecorded = level_file::record(&config.member_dir(), cluster.level());
        unclean_shutdowns::record_clean_shutdown(&config.member_dir());
        config.closing_event("closed etcd server").emit();
        Ok(())
    }

    /// As [`RunningMember::stop`], for a member whose running requests could only time out, because it
    /// has no cluster any more.
    pub(super) async fn leave(self) -> Result<(), Error> {
        self.runtimes.abandon_requests();
        self.stop(None).await
    }

    /// Ends all threads of the member.
    ///
    /// # Errors
    /// The error of the log or the database.
    pub(super) async fn close(self) -> Result<(), Error> {
        // This fails only if all runtimes have ended.
        let _ended = self.stop.send(true);
        stop_runtimes(self.runtimes).await;
        self.opened.services.write_call_records().await;
        let shipping = match self.shipping {
            Some(shipping) => shipping.settle().await,
            None => None,
        };
        // The last responses of this member and of others may depend on these tasks.
        drop(self.upkeep);
        let closed = self.opened.close(Some(self.peers));
        // Until now, it may have committed the writes of other members' clients.
        if let Some(shipping) = shipping {
            shipping.finish().await;
        }
        closed
    }
}

/// Waits until the member can serve clients: it has recovered, has published its name, and its
/// state was compared.
async fn come_up(
    opened: &Opened,
    decision: PendingDecision,
    config: &Config,
    had_data: bool,
) -> Result<(), Error> {
    let engine = &opened.engine;
    let held_calls = &opened.services.held_calls;
    let recovers = engine.recovery.is_recovering();
    let member_dir = config.member_dir();
    let condition = || {
        MemberCondition::read(&member_dir)
            .map_err(|source| Error::system("read the condition of this member", source))
    };
    let is_unconfirmed = condition()?.has(Doubt::Unconfirmed);
    if is_unconfirmed {
        held_calls.note_unconfirmed();
    }
    if recovers {
        recovery::wait_until_caught_up(opened, config).await?;
    }
    first_start::wait_until_accepted(opened, &member_dir).await?;
    announce::publish(engine, config).await;
    let start = Start {
        had_data,
        is_new: recovers || !had_data || is_unconfirmed,
        is_unconfirmed,
        is_strict: had_data && config.gates.is_enabled(Gate::InitialCorruptCheck),
    };
    decision.wait(engine.member, start).await;
    unconfirmed::clear(&member_dir)
        .map_err(|source| Error::system("note that this member is complete", source))?;
    if let Permission::Refused(doubt) = condition()?.permission(Purpose::Serve) {
        let path = member_dir.join(doubt.file_name());
        // Whoever has just noted the doubt is stopping the member too, with a better message.
        engine.recovery.stop(format!(
            "a member {doubt} must not serve; see {}",
            path.display()
        ));
        return Err(opened.fatal().await);
    }
    if recovers {
        recovery::finish(engine);
    }
    // This also shows a fence.
    engine.metrics.server.recovering.set(0);
    wait_for_vote(opened).await;
    Ok(())
}

/// A learner that fills a vacancy of the members file is ready only when it votes. Otherwise a tool
/// would go on to the next machine, which may cost the quorum.
async fn wait_for_vote(opened: &Opened) {
    let engine = &opened.engine;
    let is_wanted = || {
        let has_vacancy =
            |listing: &Listing| listing.has_vacancy(&Roster::from(&engine.cluster.load().members));
        engine.is_learner()
            && opened
                .services
                .listing
                .lock()
                .as_ref()
                .is_some_and(has_vacancy)
    };
    if is_wanted() {
        tracing::info!("waiting until the leader has made this member a voter");
    }
    while is_wanted() {
        tokio::time::sleep(engine.heartbeat_interval).await;
    }
}

/// The events that stop a member.
struct StopEvents {
    requested: Pin<Box<dyn Future<Output = Option<Ended>>>>,
    removed: Pin<Box<dyn Future<Output = ()>>>,
    fatal: Pin<Box<dyn Future<Output = Error>>>,
}

impl StopEvents {
    fn of(host: &Host, opened: &Opened) -> StopEvents {
        StopEvents {
            requested: host.stop_requested(),
            removed: Box::pin(opened.removed()),
            fatal: Box::pin(opened.fatal()),
        }
    }

    async fn first(
        &mut self,
        client_listeners: &mut ClientListeners<'_>,
    ) -> Result<Option<Ended>, Error> {
        tokio::select! {
            ended = &mut self.requested => Ok(ended),
            () = &mut self.removed => Ok(Some(Ended::Removed)),
            fatal = &mut self.fatal => Err(fatal),
            failed = client_listeners.failed() => Err(failed),
        }
    }
}

fn say_removed(config: &Config) {
    tracing::warn!(
        error = "the member has been permanently removed from the cluster",
        "server error"
    );
    tracing::warn!(
        "data-dir" = %config.data_dir.display(),
        "data-dir used by this member must be removed"
    );
}

fn start_runtimes(
    opened: &Opened,
    stopping: &watch::Receiver<bool>,
) -> Result<Arc<Runtimes>, Error> {
    // There is one runtime for each processor.
    let (views, processors) = (opened.engine.views.clone(), opened.completion_queues.len());
    let long_reads = Arc::new(LongReads::new(views, &opened.services.queues, processors));
    let worker = |completions: &Arc<CompletionQueue>| {
        let views = opened.engine.views.clone();
        let limits = super::open::hub_limits();
        let watch_streams = WatchStreams::new(views, completions.clone(), limits);
        Arc::new(Worker::new(
            opened.engine.clone(),
            opened.services.clone(),
            completions.clone(),
            watch_streams,
            long_reads.clone(),
            stopping.clone(),
        ))
    };
    let workers = opened.completion_queues.iter().map(worker).collect();
    let runtimes = Runtimes::start(workers, stopping);
    runtimes
        .map(Arc::new)
        .map_err(|source| Error::system("start the runtimes", source))
}

/// Waits for the runtimes without blocking this one, because their last responses may depend on it.
async fn stop_runtimes(runtimes: Arc<Runtimes>) {
    // A panic is already logged.
    let _ = tokio::task::spawn_blocking(move || runtimes.join()).await;
}
