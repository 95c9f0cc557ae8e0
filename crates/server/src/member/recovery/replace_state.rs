//! The start of a member whose state is wrong although its log is right: it replaces its database
//! by that of another member.
//!
//! It keeps its log and its vote, so it forgets nothing that it has promised. This is why any number
//! of members can do this at the same time, in a cluster of any size. The marker stays until the
//! end, and each step can be repeated after a crash.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ferrod_config::Config;
use ferrod_env::RealDisk;
use ferrod_logging::error_chain;
use ferrod_mvcc::backend::{Backend, Lmdb};
use ferrod_node::{
    ConfState, DurableLog, HardState, LogBatch, LogIndex, MemberId, ReadyNumber, SnapshotMeta, Term,
};
use ferrod_peer::NewestState;
use ferrod_peer::internal::Waiter;
use ferrod_recovery::internal::differs;
use ferrod_recovery::{Contents, ReplacementMarker, unconfirmed};

use super::quarantine::{free_number, put_aside};
use super::unavailable::Notice;
use super::{MemberOpener, OpenError, of_backend, of_node, of_store, system};
use crate::error::Error;
use crate::member::open::{backend_options, log_options, origin};

/// Pause between two rounds of requests.
const ROUND_PAUSE: Duration = Duration::from_secs(1);
/// A failure is logged again after this number of rounds.
const ROUNDS_PER_LOG_LINE: u32 = 30;

impl MemberOpener<'_> {
    /// Replaces the database if there is a marker, for as long as it takes.
    ///
    /// # Errors
    /// Those of this member's own files.
    pub(super) async fn replace_state(&self) -> Result<(), OpenError> {
        let dir = self.config.member_dir();
        let path = ReplacementMarker::path(&dir);
        let mut marker =
            match ReplacementMarker::read(&dir).map_err(|source| system("read", &path, source))? {
                Contents::Valid(marker) => marker,
                Contents::Missing => return Ok(()),
                Contents::Damaged => return Ok(self.compare_again()?),
            };
        tracing::error!(
            reason = marker.reason,
            "this member is recovering: its data are wrong, so it gets them from its peers"
        );
        let _unavailable = self
            .listeners
            .serve_notice(&Notice::recovering(&marker.reason))?;
        // With a members file, silence would pass for a machine that is off.
        let _standing = match ferrod_wal::identify(&RealDisk, &self.dir.wal) {
            Ok(Some(identity)) if self.listeners.autopilot.is_some() => {
                Some(self.listeners.answer_as(Waiter::Undecided(identity))?)
            }
            _ => None,
        };
        for round in 0_u32.. {
            let Err(reason) = self.try_sources(&mut marker).await? else {
                break;
            };
            if round.is_multiple_of(ROUNDS_PER_LOG_LINE) {
                tracing::warn!(
                    reason,
                    advice = self.config.directories().last_resort(),
                    "cannot get the state of another member yet; start one that has the right state"
                );
            }
            tokio::time::sleep(ROUND_PAUSE).await;
        }
        origin::forget(&dir)?;
        differs::clear(&dir).map_err(|source| system("remove", &differs::path(&dir), source))?;
        if unconfirmed::is_marked(&dir) {
            // No member is known to be ahead of the new state.
            let marked = unconfirmed::mark_behind(&dir, &BTreeSet::new());
            marked.map_err(|source| system("write", &unconfirmed::path(&dir), source))?;
        }
        Ok(remove_marker(self.config)?)
    }

    /// Replaces a damaged marker by a comparison, which finds the difference again.
    fn compare_again(&self) -> Result<(), Error> {
        let dir = self.config.member_dir();
        tracing::error!(
            path = %ReplacementMarker::path(&dir).display(),
            "this file is damaged; the member serves when it has been compared with another one"
        );
        let marked = unconfirmed::mark(&dir);
        marked.map_err(|source| system("write", &unconfirmed::path(&dir), source))?;
        remove_marker(self.config)
    }

    /// Tries each source once. The inner error is the reason why the last one has failed.
    async fn try_sources(
        &self,
        marker: &mut ReplacementMarker,
    ) -> Result<Result<(), String>, OpenError> {
        let identity = ferrod_wal::identify(&RealDisk, &self.dir.wal);
        let identity =
            identity.map_err(|source| Error::system("find out whose log it is", source))?;
        let identity = identity.ok_or_else(|| {
            Error::Start(format!("the log in {} is lost", self.dir.wal.display()))
        })?;
        let mut failure = "no member is known to have the right state".to_owned();
        for (member, url) in marker.sources.clone() {
            let state = self
                .listeners
                .dialer()
                .newest_state(identity, MemberId(member), &url)
                .await;
            let taken = match state {
                Ok(state) => {
                    self.put_backend_aside(marker)?;
                    self.take(state).await?
                }
                Err(error) => Err(error.to_string()),
            };
            match taken {
                Ok(()) => return Ok(Ok(())),
                Err(reason) => failure = format!("{url}: {reason}"),
            }
        }
        Ok(Err(failure))
    }

    /// Keeps the old database under another name, unless an earlier attempt has done so.
    fn put_backend_aside(&self, marker: &mut ReplacementMarker) -> Result<(), Error> {
        let dir = self.config.member_dir();
        let write = |marker: &ReplacementMarker| {
            marker
                .write(&dir)
                .map_err(|source| system("write", &ReplacementMarker::path(&dir), source))
        };
        if marker.aside {
            return Ok(());
        }
        let number = *marker.number.get_or_insert_with(|| free_number(self.dir));
        write(marker)?;
        put_aside(&self.dir.backend, number)?;
        marker.aside = true;
        write(marker)
    }

    /// Installs a state in a new database, and makes the log continue from it.
    async fn take(&self, state: NewestState) -> Result<Result<(), String>, OpenError> {
        let failed = |source| of_backend("replace the backend", source);
        let backend =
            Lmdb::open(&self.dir.backend, backend_options(self.config)).map_err(failed)?;
        let backend: Arc<dyn Backend> = Arc::new(backend);
        for of_earlier_attempt in backend.received().map_err(failed)? {
            backend.discard(of_earlier_attempt).map_err(failed)?;
        }
        let applied = match state
            .receive(backend.clone(), self.config.limits.request_bytes_max)
            .await
        {
            Ok(applied) => applied,
            Err(reason) => return Ok(Err(reason)),
        };
        backend
            .install(applied.index, &mut |_| Ok(()))
            .map_err(failed)?;
        let members = ferrod_store::stored_members(&*backend);
        let members = members
            .map_err(|source| of_store("read the members", source))?
            .present;
        let ids = |is_learner| {
            let of_kind = members
                .values()
                .filter(move |member| member.is_learner == is_learner);
            of_kind.map(|member| MemberId(member.id)).collect()
        };
        self.continue_log_from(SnapshotMeta {
            index: LogIndex(applied.index),
            term: Term(applied.term),
            conf: ConfState::new(ids(false), ids(true)),
        })
    }

    /// Makes sure that the log has the last entry of the state, which is a committed one.
    fn continue_log_from(&self, state: SnapshotMeta) -> Result<Result<(), String>, OpenError> {
        let opened = DurableLog::open(
            Arc::new(RealDisk),
            &self.dir.wal,
            log_options(self.config),
            None,
        );
        let (mut log, opened) = opened.map_err(|source| of_node("read the log", source))?;
        let (index, hard_state) = (state.index, opened.recovered.hard_state());
        tracing::info!(
            "snapshot-index" = index.0,
            "received the state of another member"
        );
        if opened.recovered.contains(index, state.term) {
            return Ok(Ok(()));
        }
        let first = opened.recovered.entries().first().map(|entry| entry.index);
        if index <= hard_state.commit || first.is_some_and(|first| index < first) {
            return Ok(Err(format!(
                "its state is that of entry {index}, which this log has left behind"
            )));
        }
        // The log ends before that entry, or continues with entries that were never committed. So
        // the state replaces it, as a leader's snapshot does.
        let hard_state = HardState {
            term: hard_state.term.max(state.term),
            // A vote counts only in its own term.
            vote: if hard_state.term >= state.term {
                hard_state.vote
            } else {
                MemberId::NONE
            },
            commit: index,
        };
        let written = log.write(&[LogBatch {
            number: ReadyNumber(0),
            snapshot: Some(state),
            entries: Vec::new(),
            hard_state: Some(hard_state),
            sync: true,
        }]);
        Ok(written.map(drop).map_err(|error| error_chain(&error)))
    }
}

/// Removes the marker, if there is one.
///
/// # Errors
/// If it cannot be removed.
pub(super) fn remove_marker(config: &Config) -> Result<(), Error> {
    let dir = config.member_dir();
    match ReplacementMarker::remove(&dir) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        removed => {
            removed.map_err(|source| system("remove", &ReplacementMarker::path(&dir), source))
        }
    }
}
