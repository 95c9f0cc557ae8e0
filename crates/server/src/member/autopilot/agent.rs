//! What a process knows about itself during one run, and tells whoever asks.

use std::fs::{self, File};
use std::io::Write as _;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use ferrod_config::Config;
use ferrod_datadir::layout;
use ferrod_engine::Engine;
use ferrod_env::files::OwnerOnly as _;
use ferrod_metrics::internal::Outage;
use ferrod_node::MemberId;
use ferrod_peer::PeerDialer;
use ferrod_peer::internal::AutopilotClient;
use ferrod_recovery::internal::{Doubt, MemberCondition};
use ferrod_replica::internal::autopilot::{Backups, Holdings, Phase, Roster, Standing};
use ferrod_wal::Identity;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit, watch};

use super::current_file::CurrentFile;
use super::wire::Question;
use crate::member::lost_files;
use crate::probe::Outages;

const ADMITS_NOBODY: &str = "WARNING: no member can join or rejoin it, because clients must authenticate but peers have no verified certificates";
/// Time for the response to a command to leave, before its connection is closed.
const RESPONSE_TIME: Duration = Duration::from_millis(100);

/// The part of a run that follows the members file.
pub(in crate::member) struct Agent {
    pub(super) config: Config,
    pub(super) file: Arc<CurrentFile>,
    dialer: PeerDialer,
    stage: Mutex<Stage>,
    is_held: AtomicBool,
    since: Mutex<Option<u64>>,
    /// Where an unlisted member with the same file has last called from.
    caller: Mutex<Option<String>>,
    /// Its one permit is gone while this process checks a command.
    idle: Semaphore,
    is_ordered: watch::Sender<bool>,
}

/// How far a run is. It must not keep the database open, since the next run waits for that.
#[derive(Clone)]
pub(in crate::member) enum Stage {
    /// It has no data, and has drawn this id.
    Empty(MemberId),
    /// It has data that it has not opened. If it answers meanwhile, they are damaged.
    Closed(Option<Identity>),
    /// Its log runs, but has no connections.
    Opened(Weak<Engine>),
    /// It takes part in raft.
    Running(Weak<Engine>),
}

impl Agent {
    pub(in crate::member) fn new(
        config: &Config,
        file: Arc<CurrentFile>,
        dialer: &PeerDialer,
    ) -> Arc<Agent> {
        Arc::new(Agent {
            config: config.clone(),
            file,
            dialer: dialer.clone(),
            stage: Mutex::new(Stage::Closed(None)),
            is_held: AtomicBool::new(false),
            since: Mutex::default(),
            caller: Mutex::default(),
            idle: Semaphore::new(1),
            is_ordered: watch::Sender::new(false),
        })
    }

    /// The configuration with the members that the file lists now.
    pub(in crate::member) fn current_config(&self) -> Config {
        let mut config = self.config.clone();
        config.cluster.initial = self.file.get().to_initial_cluster();
        config
    }

    /// Notes the own entry in the directory. When it has left the file, the member may still be needed
    /// for its own removal, and a start must know where to listen.
    pub(in crate::member) fn remember_entry(&self) {
        let (name, file) = (&self.config.name, self.file.get());
        let Some(line) = file.members.get(name).map(|url| format!("{name}={url}\n")) else {
            return;
        };
        let path = self.config.member_dir().join(layout::LISTED_AS);
        if fs::read_to_string(&path).is_ok_and(|known| known == line) {
            return;
        }
        let file = File::options()
            .write(true)
            .create(true)
            .truncate(true)
            .owner_only()
            .open(&path);
        // A member must start on a full disk too.
        if let Err(error) = file.and_then(|mut file| file.write_all(line.as_bytes())) {
            tracing::warn!(%error, path = %path.display(), "failed to note the entry of this member");
        }
    }

    pub(in crate::member) fn enter(&self, stage: Stage) {
        let since = ferrod_datadir::internal::owned_since(&self.config.member_dir());
        *self.since.lock() = since;
        *self.stage.lock() = stage;
    }

    pub(in crate::member) fn note_held(&self) {
        self.is_held.store(true, Ordering::Relaxed);
    }

    pub(super) fn note_caller(&self, caller: Option<(u64, String)>) {
        if let Some((_, url)) = caller.filter(|(digest, _)| *digest == self.file.get().digest()) {
            *self.caller.lock() = Some(url);
        }
    }

    /// Each call is returned once.
    pub(super) fn take_caller(&self) -> Option<String> {
        self.caller.lock().take()
    }

    /// Each task has its own connections, so that none waits for the requests of another.
    pub(super) fn client(&self) -> AutopilotClient {
        AutopilotClient::new(self.dialer.clone())
    }

    /// How long a process may take for an answer that needs no other one.
    pub(super) fn answer_timeout(&self) -> Duration {
        self.config
            .raft
            .election_timeout
            .max(Duration::from_secs(1))
    }

    /// A new member gets all data. If clients must prove who they are, so must it.
    pub(super) fn may_admit(&self) -> bool {
        let (security, file) = (&self.config.security, self.file.get());
        let has_users = match &*self.stage.lock() {
            Stage::Opened(engine) | Stage::Running(engine) => engine
                .upgrade()
                .is_some_and(|it| it.cluster.auth_version().0),
            Stage::Empty(_) | Stage::Closed(_) => false,
        };
        let is_encrypted = file.members.values().all(|url| url.scheme().is_secure());
        !(has_users || security.clients.required)
            || (is_encrypted && security.peers.required && security.peers.pair.is_some())
    }

    /// Shows this process as acting until the permit is dropped. `None` if it acts already.
    pub(super) fn begin_acting(&self) -> Option<SemaphorePermit<'_>> {
        self.idle
            .try_acquire()
            .ok()
            .filter(|_| !*self.is_ordered.borrow())
    }

    /// Hands a command that has passed its checks to the run: an empty process founds a cluster, and
    /// one with data forces one.
    pub(super) fn order(&self, acting: SemaphorePermit<'_>) {
        self.is_ordered.send_replace(true);
        drop(acting);
    }

    /// Waits for [`Agent::order`].
    pub(super) async fn ordered(&self) {
        // This never fails, because `self` owns a sender.
        drop(self.is_ordered.subscribe().wait_for(|is| *is).await);
        tokio::time::sleep(RESPONSE_TIME).await;
    }

    /// Ends the order to found a cluster, whether it was followed or data have come first.
    pub(super) fn forget_order(&self) {
        self.is_ordered.send_replace(false);
    }

    /// The standing of this process, and a remark for people.
    pub(super) async fn standing(&self, question: Question) -> (Standing, Option<String>) {
        let mut remark = self.file.error();
        let mut backups = Backups::Absent;
        if question.backups {
            (backups, remark) = self.backups().await;
        }
        // Read first: a command is over only when the stage shows its effect.
        let is_acting = self.idle.available_permits() == 0 || *self.is_ordered.borrow();
        let stage = self.stage.lock().clone();
        let (id, data) = match &stage {
            Stage::Empty(id) => (*id, None),
            Stage::Closed(identity) => damaged(*identity),
            Stage::Opened(engine) | Stage::Running(engine) => match engine.upgrade() {
                Some(engine) => {
                    let blocked = engine.metrics.autopilot.blocked();
                    remark = remark.or(blocked.map(|(_, advice)| advice));
                    if !self.may_admit() {
                        remark.get_or_insert_with(|| ADMITS_NOBODY.to_owned());
                    }
                    let confirms = question.leader && matches!(stage, Stage::Running(_));
                    (engine.member, Some(self.holdings(&engine, confirms).await))
                }
                None => damaged(None),
            },
        };
        let standing = Standing {
            name: self.config.name.clone(),
            digest: self.file.get().digest(),
            id,
            is_acting,
            phase: match stage {
                Stage::Running(_) => Phase::Running,
                _ if self.is_held.load(Ordering::Relaxed) => Phase::Held,
                _ => Phase::Checking,
            },
            backups,
            data,
        };
        (standing, remark)
    }

    async fn backups(&self) -> (Backups, Option<String>) {
        let found = match lost_files::rescued(&self.config.data_dir) {
            Some(path) => Ok(Some(path.display().to_string())),
            None => ferrod_backup::internal::find_backups(&self.config).await,
        };
        match found {
            Ok(None) => (Backups::Absent, None),
            Ok(Some(place)) => (Backups::Present, Some(format!("it has backups in {place}"))),
            Err(error) => (Backups::Unreadable, Some(error)),
        }
    }

    async fn holdings(&self, engine: &Arc<Engine>, confirms: bool) -> Holdings {
        let condition = self.condition(engine).await;
        let known = engine
            .node
            .status()
            .soft
            .leader
            .known()
            .filter(|_| confirms);
        let is_confirmed =
            known.is_some() && engine.barrier(Some(self.answer_timeout())).await.is_ok();
        let (status, outages) = (engine.node.status(), Outages::new(engine.clone()));
        Holdings {
            cluster: engine.cluster_id.0,
            condition,
            has_disk_trouble: outages.has(Outage::DiskFull) || outages.has(Outage::DiskStalled),
            leader: status.soft.leader.known().filter(|_| is_confirmed),
            last_term: engine.node.last_term(),
            last_index: status.last,
            applied: status.applied,
            revision: engine.views.load().revision(),
            since: *self.since.lock(),
            roster: Roster::from(&engine.cluster.load().members),
        }
    }

    async fn condition(&self, engine: &Engine) -> MemberCondition {
        let dir = self.config.member_dir();
        // Heartbeats are sent by the thread that answers.
        match tokio::task::spawn_blocking(move || MemberCondition::read(&dir)).await {
            // A full disk may have had no room for the verdict.
            Ok(Ok(stored)) if engine.recovery.is_fenced() => stored.with(Doubt::Differs),
            Ok(Ok(stored)) if !engine.recovery.is_recovering() => stored,
            _ => MemberCondition::default().with(Doubt::Recovering),
        }
    }
}

fn damaged(identity: Option<Identity>) -> (MemberId, Option<Holdings>) {
    let (cluster, member) = identity.map_or((0, 0), |it| (it.cluster, it.member));
    let holdings = Holdings {
        cluster,
        condition: MemberCondition::default().with(Doubt::Recovering),
        ..Holdings::default()
    };
    (MemberId(member), Some(holdings))
}
