//! The state machine of a member, without its threads.

use std::sync::Arc;

use ferrod_archive::{Archive, File, LogRecord, RecordKind, RecordedState};
use ferrod_logging::error_chain;
use ferrod_mvcc::backend::Backend;
use ferrod_mvcc::{EntryId, Views};
use ferrod_snapshot::{Header, Receiver};
use ferrod_store::ClusterLevel;
use ferrod_store::internal::OfflineStore;

use crate::error::Error;

/// Limit of a row, far above what a request may have.
const ROW_BYTES_MAX: usize = 1 << 30;
const READ_BYTES: usize = 256 << 10;

/// Copies a full backup into the database, beside the state that it has.
pub(crate) fn receive(
    archive: &Archive,
    file: File,
    backend: &Arc<dyn Backend>,
    progress: &mut dyn FnMut(u64),
) -> Result<Header, Error> {
    let unusable = |error| Error::of_file(error, None);
    let damaged = |problem| {
        unusable(ferrod_archive::Error::File {
            name: file.name(),
            problem,
        })
    };
    let refused = |error| match error {
        ferrod_snapshot::Error::Storage(error) => Error::storage(error),
        error => damaged(format!("is damaged: {error}")),
    };
    let mut reader = archive.read_full(file).map_err(unusable)?;
    let mut receiver = Receiver::new(backend.clone(), ROW_BYTES_MAX);
    let mut buffer = vec![0; READ_BYTES];
    while let length @ 1.. = reader.read(&mut buffer).map_err(unusable)? {
        receiver.feed(&buffer[..length]).map_err(refused)?;
        progress(reader.position());
    }
    let end = receiver
        .header()
        .map(|header| (header.applied_index, header.revision));
    if end != Some((file.end.index, file.end.revision)) {
        return Err(damaged(
            "does not have the state that its name says".to_owned(),
        ));
    }
    receiver.finish().map_err(refused)
}

/// Why a record was not applied as in the cluster.
pub(crate) enum ApplyFault {
    Diverged(String),
    Storage(Error),
}

pub(crate) struct Machine {
    offline: OfflineStore,
}

impl Machine {
    /// Puts a received state in force. No other machine may have the database open.
    pub(crate) fn install(backend: &Arc<dyn Backend>, index: u64) -> Result<Machine, Error> {
        backend
            .install(index, &mut |_| Ok(()))
            .map_err(Error::storage)?;
        let offline = OfflineStore::open(backend.clone()).map_err(Error::storage)?;
        // Otherwise the data of a cluster that compresses might exceed its quota after a restore.
        offline.views().set_compression(true);
        Ok(Machine { offline })
    }

    pub(crate) fn state(&self) -> RecordedState {
        RecordedState {
            revision: self.revision(),
            hash: self.offline.store().state_hash(),
        }
    }

    pub(crate) fn revision(&self) -> i64 {
        self.offline.store().revision()
    }

    /// The state after the last [`Machine::settle`].
    pub(crate) fn views(&self) -> &Views {
        self.offline.views()
    }

    /// Applies the next entry, and compares the result with that in the cluster.
    pub(crate) fn apply(&mut self, record: LogRecord) -> Result<(), ApplyFault> {
        let failed = |error: ferrod_store::Error| match error {
            ferrod_store::Error::Storage(error) => ApplyFault::Storage(Error::storage(error)),
            error => ApplyFault::Diverged(format!("cannot be applied: {}", error_chain(&error))),
        };
        let level = ClusterLevel(record.level.into());
        let id = EntryId {
            index: record.index,
            term: record.term,
        };
        let request = (record.kind == RecordKind::Normal).then_some(record.payload);
        self.offline.apply(id, level, request).map_err(failed)?;
        match record.after {
            Some(recorded) => compare(self.state(), recorded).map_err(ApplyFault::Diverged),
            None => Ok(()),
        }
    }

    /// Makes all applied entries visible and durable, and completes their compactions.
    pub(crate) fn settle(&mut self) -> Result<(), Error> {
        self.offline.settle().map_err(Error::storage)
    }
}

/// The error is the rest of a sentence.
pub(crate) fn compare(found: RecordedState, recorded: RecordedState) -> Result<(), String> {
    if found == recorded {
        return Ok(());
    }
    Err(format!(
        "leads to revision {} with hash {:016x}, but the cluster has recorded revision {} with hash {:016x}",
        found.revision, found.hash, recorded.revision, recorded.hash
    ))
}
