//! The state machine of a member, without its threads.

use std::sync::Arc;

use ferrod_archive::{Archive, File, LogRecord, RecordKind, RecordedState};
use ferrod_logging::error_chain;
use ferrod_mvcc::backend::Backend;
use ferrod_mvcc::{EntryId, Flusher, KeySpaceOptions, Views};
use ferrod_snapshot::{Header, Receiver};
use ferrod_store::{ClusterLevel, Recipient, Store};

use crate::error::Error;

/// Limit of a row, far above what a request may have.
const ROW_BYTES_MAX: usize = 1 << 30;
const READ_BYTES: usize = 256 << 10;
/// Applied rows are flushed when they take this much memory.
const FLUSH_BYTES: usize = 32 << 20;
/// Changes are published after so many entries, which saves copies of the index.
const PUBLISH_ENTRIES: u64 = 4096;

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
    store: Store,
    flusher: Flusher,
    views: Views,
    applied: EntryId,
}

impl Machine {
    /// Puts a received state in force. No other machine may have the database open.
    pub(crate) fn install(backend: &Arc<dyn Backend>, index: u64) -> Result<Machine, Error> {
        backend
            .install(index, &mut |_| Ok(()))
            .map_err(Error::storage)?;
        let options = KeySpaceOptions {
            // No client waits between the steps of a compaction.
            delete_rows_max: 100_000,
            trim_records_max: 4096,
            ..KeySpaceOptions::default()
        };
        let (mut store, flusher) = Store::open(backend.clone(), options).map_err(Error::storage)?;
        let views = store.keyspace().views();
        // Otherwise the data of a cluster that compresses might exceed its quota after a restore.
        views.set_compression(true);
        Ok(Machine {
            applied: store.applied(),
            store,
            flusher,
            views,
        })
    }

    pub(crate) fn state(&self) -> RecordedState {
        RecordedState {
            revision: self.store.revision(),
            hash: self.store.state_hash(),
        }
    }

    pub(crate) fn revision(&self) -> i64 {
        self.store.revision()
    }

    /// The state after the last [`Machine::settle`].
    pub(crate) fn views(&self) -> &Views {
        &self.views
    }

    /// Applies the next entry, and compares the result with that in the cluster.
    pub(crate) fn apply(&mut self, record: LogRecord) -> Result<(), ApplyFault> {
        assert_eq!(record.index, self.applied.index + 1, "the log has a hole");
        let failed = |error: ferrod_store::Error| match error {
            ferrod_store::Error::Storage(error) => ApplyFault::Storage(Error::storage(error)),
            error => ApplyFault::Diverged(format!("cannot be applied: {}", error_chain(&error))),
        };
        let level = ClusterLevel(record.level.into());
        level.check_supported().map_err(failed)?;
        self.store.adopt_level(level);
        if record.kind == RecordKind::Normal && !record.payload.is_empty() {
            let entry = Store::decode(record.payload).map_err(failed)?;
            self.store
                .apply_for(entry, Recipient::Absent)
                .map_err(failed)?;
        }
        self.applied = EntryId {
            index: record.index,
            term: record.term,
        };
        if let Some(recorded) = record.after {
            compare(self.state(), recorded).map_err(ApplyFault::Diverged)?;
        }
        if self.views.unflushed_bytes() >= FLUSH_BYTES {
            self.settle().map_err(ApplyFault::Storage)?;
        } else if record.index.is_multiple_of(PUBLISH_ENTRIES) {
            self.store.publish(self.applied);
        }
        Ok(())
    }

    /// Makes all applied entries visible and durable, and completes their compactions.
    pub(crate) fn settle(&mut self) -> Result<(), Error> {
        self.store.publish(self.applied);
        loop {
            if self.flusher.flush().map_err(Error::storage)?.disk_full {
                return Err(Error::Storage(
                    "no space left on device for the database".to_owned(),
                ));
            }
            while self.store.keyspace().maintain() {}
            if self.views.compaction_finished() >= self.store.keyspace().compacted() {
                return Ok(());
            }
        }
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
