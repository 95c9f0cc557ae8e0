//! Opens the data directory, and starts the log with its state machine.

mod assembly;
mod backend;
mod log;
mod opened;
pub(super) mod origin;
mod settings;
mod users;

use std::sync::Arc;
use std::time::SystemTime;

use ferrod_config::{Config, version};
use ferrod_datadir::DataDir;
use ferrod_env::{Clock, RealClock};
use ferrod_mvcc::Flusher;
use ferrod_mvcc::backend::Backend;
use ferrod_node::{DurableLog, EntryKind, OpenedLog, StartingPoint};
use ferrod_peer::{LocalIncarnation, Origin, PeerDialer, PeerIncarnations};
use ferrod_store::{MinorVersion, Store};

use super::join::NewMember;
use super::recovery::force_new_cluster::force_new_cluster;
use super::recovery::{OpenError, RecoveringStart, of_backend, of_store};
use super::start_counter::StartCounter;
use crate::error::Error;
pub(super) use backend::{backend_options, check_file_system};
pub(super) use log::log_options;
pub(super) use opened::Opened;
pub(super) use settings::hub_limits;
pub(super) use settings::texts;
pub(super) use users::tokens;

/// Opens the data directory and starts the log. There is one completion queue for each of the
/// `runtimes`. In an empty directory, the log of `new` is created. `dialer` opens the connections
/// to other members.
///
/// # Errors
/// [`OpenError`]. Existing data are not changed then.
pub(super) fn open(
    config: &Config,
    runtimes: usize,
    new: Option<&NewMember>,
    dir: &DataDir,
    starts: &StartCounter,
    recovering: Option<&RecoveringStart>,
    dialer: &PeerDialer,
) -> Result<Opened, OpenError> {
    let clock: Arc<dyn Clock> = Arc::new(RealClock::new());
    let stored = Stored::read(config, dir, starts, new, clock.wall())?;
    assembly::start(config, runtimes, stored, recovering, clock, dialer)
}

/// The contents of a data directory, after all checks.
struct Stored {
    log: DurableLog,
    opened: OpenedLog,
    backend: Arc<dyn Backend>,
    store: Store,
    flusher: Flusher,
    /// The index up to which the store has applied the log.
    from: StartingPoint,
    /// What the log began with.
    origin: Origin,
    /// The current start of this member.
    incarnation: Arc<LocalIncarnation>,
    /// The latest starts of the other members that this one has seen.
    peer_incarnations: PeerIncarnations,
}

impl Stored {
    fn read(
        config: &Config,
        dir: &DataDir,
        starts: &StartCounter,
        new: Option<&NewMember>,
        now: SystemTime,
    ) -> Result<Stored, OpenError> {
        let (mut log, mut opened) = log::open_log(config, dir, new)?;
        let incarnation = starts.count(config)?;
        fail::fail_point!("openAfterLog");
        if !dir.has_backend().map_err(Error::from)? {
            origin::check_without_backend(&config.member_dir(), &opened.recovered)?;
        }
        let depth = backend::backend_check_depth(config, now)?;
        let backend = backend::open_backend(config, dir, depth)?;
        ferrod_datadir::finish_install(&*backend, opened.recovered.snapshot())
            .map_err(|source| of_backend("install a received state", source))?;
        let opened_store = Store::open(backend.clone(), settings::key_space(config));
        let (mut store, flusher) =
            opened_store.map_err(|source| of_store("read the backend", source))?;
        refuse_newer_cluster(&store)?;
        match store.keyspace().has_resumed() {
            Ok(true) => tracing::info!("built the key index from its checkpoints"),
            Ok(false) => {}
            Err(error) => {
                tracing::warn!(%error, "a checkpoint of the key index is damaged; read all rows instead")
            }
        }
        let origin = origin::settle(&config.member_dir(), &opened.recovered, &mut store)?;
        let from = ferrod_datadir::starting_point(&mut store);
        let from = from.map_err(|source| of_store("read the members", source))?;
        let applied = opened.recovered.entries().iter();
        let applied =
            applied.filter(|entry| entry.index <= from.applied && entry.kind == EntryKind::Normal);
        store.restore_skipped_level(applied.map(|entry| &entry.payload));
        if config.cluster.force_new && dir.initialized {
            force_new_cluster(config, &mut log, &mut opened, &from)?;
        }
        let peer_incarnations = PeerIncarnations::read(&config.member_dir());
        let peer_incarnations = peer_incarnations
            .map_err(|source| Error::system("read the starts of other members", source))?;
        // A member must start on a full disk too.
        if let Err(error) =
            ferrod_migrate::internal::note_quota(&config.member_dir(), config.storage.quota.bytes())
        {
            tracing::warn!(%error, "failed to note the quota for `ferroctl migrate --to-etcd`");
        }
        say_where_it_starts(dir, &opened, &from);
        say_what_resumes(&mut store);
        fail::fail_point!("openAfterBackend");
        Ok(Stored {
            log,
            opened,
            backend,
            store,
            flusher,
            from,
            origin,
            incarnation,
            peer_incarnations,
        })
    }
}

/// Refuses the data of a cluster whose version is higher than that of this member: it may use
/// features that this member does not know.
fn refuse_newer_cluster(store: &Store) -> Result<(), Error> {
    let cluster = store.cluster().load().decided_version();
    let server = MinorVersion::parse(version::ETCD_VERSION);
    match cluster.filter(|cluster| Some(*cluster) > server) {
        None => Ok(()),
        Some(cluster) => Err(Error::Start(format!(
            "invalid downgrade; server version is lower than determined cluster version: this is version {}, and the cluster has \
             {cluster}. Start the later version again, and prepare the downgrade with `ferroctl downgrade enable {}`",
            version::ETCD_VERSION,
            server.expect("the program has a valid version")
        ))),
    }
}

fn say_where_it_starts(dir: &DataDir, opened: &OpenedLog, from: &StartingPoint) {
    let member = format!("{:x}", opened.identity.member);
    let cluster = format!("{:x}", opened.identity.cluster);
    if dir.initialized {
        tracing::info!(
            "cluster-id" = cluster,
            "local-member-id" = member,
            "commit-index" = opened.recovered.hard_state().commit.0.max(from.applied.0),
            "restarting local member"
        );
    } else {
        tracing::info!(
            "local-member-id" = member,
            "cluster-id" = cluster,
            "starting local member"
        );
    }
}

/// Logs that the deletes of an unfinished compaction will be continued.
fn say_what_resumes(store: &mut Store) {
    let views = store.keyspace().views();
    let scheduled = views.load().compacted();
    if scheduled > views.compaction_finished() {
        tracing::info!(
            "scheduled-compact-revision" = scheduled,
            "resume scheduled compaction"
        );
    }
}
