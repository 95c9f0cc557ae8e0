//! The survivor of `cluster recover` becomes a cluster of its own, exactly once.
//!
//! One run removes the other members as `--force-new-cluster` does, applies its whole log, closes, and
//! raises the revision. The next finds it raised, removes the marker, and serves. Until then nobody is
//! served or added, so each part can be repeated after a crash.
//!
//! The marker `member/forcing` has version 2, at which earlier releases stop. It is a JSON object whose
//! `revision` is null at first, and then the revision to reach.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use ferrod_config::Config;
use ferrod_datadir::{Contents, StateFile, layout};
use ferrod_env::RealDisk;
use ferrod_mvcc::KeySpace;
use ferrod_mvcc::backend::Backend;
use ferrod_node::{
    ConfState, DurableLog, HardState, LogBatch, LogIndex, MemberId, ReadyNumber, SnapshotMeta, Term,
};
use ferrod_replica::internal::autopilot::{Standing, recovered_revision};
use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::member::open::{Opened, log_options};
use crate::member::recovery::force_new_cluster::check_log;

const FILE: StateFile = StateFile::named(layout::FORCING);
const APPLIED_POLL: Duration = Duration::from_millis(2);

#[derive(Serialize, Deserialize)]
struct Marker {
    revision: Option<i64>,
}

/// Finds what would stop the forced start, while the operator still listens.
pub(super) async fn check_tail(config: &Config, own: &Standing) -> Result<(), Error> {
    let Some(data) = own
        .data
        .as_ref()
        .filter(|data| data.last_index > data.applied)
    else {
        return Ok(());
    };
    let (wal, id, applied) = (config.wal_dir(), own.id, data.applied);
    let check = move || check_log(&ferrod_node::dump(&RealDisk, &wal).log, id, applied);
    tokio::task::spawn_blocking(check)
        .await
        .map_err(|source| Error::system("read the log", source))?
}

/// Records the operator's decision. After an error, no later start acts on it.
pub(super) fn mark(config: &Config) -> Result<(), Error> {
    write(config, None).inspect_err(|_| drop(unmark(config)))
}

pub(super) fn is_marked(config: &Config) -> Result<bool, Error> {
    std::fs::exists(FILE.path(&config.member_dir())).map_err(failed("read", config))
}

pub(in crate::member) fn unmark(config: &Config) -> Result<(), Error> {
    match is_marked(config)? {
        true => FILE
            .remove(&config.member_dir())
            .map_err(failed("remove", config)),
        false => Ok(()),
    }
}

/// Keeps a member without a members file from serving a recovery that is half done.
///
/// # Errors
/// With the way out.
pub(in crate::member) fn refuse_unfinished(config: &Config) -> Result<(), Error> {
    match FILE.path(&config.member_dir()).exists() {
        true => Err(Error::Start(
            "`ferroctl cluster recover` was interrupted on this member: start it with --members-file to complete that".to_owned(),
        )),
        false => Ok(()),
    }
}

/// Waits until a forced member has applied its log. Returns the revision to [`raise`] it to, or `None`
/// if that is done and it may serve.
///
/// # Errors
/// If the marker cannot be used.
pub(in crate::member) async fn advance(
    config: &Config,
    opened: &Opened,
) -> Result<Option<i64>, Error> {
    let node = &opened.engine.node;
    // The first entry of its own term is the last that it writes by itself.
    while node.status().applied <= opened.committed_at_start() {
        tokio::time::sleep(APPLIED_POLL).await;
    }
    let revision = opened.engine.views.load().revision();
    let marker = FILE
        .read(&config.member_dir())
        .map_err(failed("read", config))?;
    if matches!(marker, Contents::Valid(Marker { revision: Some(wanted) }) if wanted <= revision) {
        // Its time tells which directories this recovery can have given up.
        ferrod_datadir::internal::note_owner(&config.member_dir(), opened.identity())?;
        unmark(config)?;
        tracing::warn!(revision, "recovered the cluster from this member alone");
        return Ok(None);
    }
    let wanted = recovered_revision(revision, opened.engine.clock.wall());
    let wanted = wanted
        .ok_or_else(|| Error::Start(format!("revision {revision} is too high to be raised")))?;
    write(config, Some(wanted))?;
    Ok(Some(wanted))
}

/// Closes the member, and raises its revision.
///
/// # Errors
/// Those of the log and the database.
pub(in crate::member) fn raise(
    config: &Config,
    opened: Opened,
    revision: i64,
) -> Result<(), Error> {
    let backend = opened.engine.backend.clone();
    opened.close(None)?;
    cut_log(config, &*backend)
        .map_err(|source| Error::system("end the log of the old cluster", source))?;
    ferrod_snapshot::raise_revision(&*backend, revision)
        .map_err(|source| Error::system("raise the revision", source))
}

/// Lets the log begin at the database, as after a leader's snapshot. No entry raises the revision, so
/// neither a start nor the continuous backup may take the earlier ones for the way to this state.
fn cut_log(
    config: &Config,
    backend: &dyn Backend,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let (mut log, opened) = DurableLog::open(
        Arc::new(RealDisk),
        &config.wal_dir(),
        log_options(config),
        None,
    )?;
    let applied = KeySpace::stored_applied(backend)?;
    let index = LogIndex(applied.index);
    if index != opened.recovered.last() {
        return Err("the database lacks its last entries; check that the disk has room".into());
    }
    log.write(&[LogBatch {
        number: ReadyNumber(0),
        snapshot: Some(SnapshotMeta {
            index,
            term: Term(applied.term),
            conf: ConfState::new(vec![MemberId(opened.identity.member)], Vec::new()),
        }),
        entries: Vec::new(),
        hard_state: Some(HardState {
            commit: index,
            ..opened.recovered.hard_state()
        }),
        sync: true,
    }])?;
    Ok(())
}

fn write(config: &Config, revision: Option<i64>) -> Result<(), Error> {
    FILE.write(&config.member_dir(), &Marker { revision })
        .map_err(failed("write", config))
}

fn failed(doing: &str, config: &Config) -> impl FnOnce(io::Error) -> Error {
    move |source| {
        Error::system(
            format!("{doing} {}", FILE.path(&config.member_dir()).display()),
            source,
        )
    }
}
