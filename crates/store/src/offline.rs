//! Applies a log without a running member: for backups of directories, restores and checks.

use std::sync::Arc;

use bytes::Bytes;
use ferrod_mvcc::backend::Backend;
use ferrod_mvcc::{EntryId, Flusher, KeySpaceOptions, Views};

use crate::error::Error;
use crate::level::ClusterLevel;
use crate::response::Recipient;
use crate::store::Store;

/// Applied rows are flushed when they take this much memory.
const FLUSH_BYTES: usize = 32 << 20;
/// Changes are published after so many entries or bytes, which saves copies of the index.
const PUBLISH_ENTRIES: u64 = 4096;
const PUBLISH_BYTES: usize = 4 << 20;

/// A state machine without threads.
pub struct OfflineStore {
    store: Store,
    flusher: Flusher,
    views: Views,
    applied: EntryId,
    unpublished_bytes: usize,
}

impl OfflineStore {
    /// Opens a database, and changes nothing yet.
    ///
    /// # Errors
    /// Those of [`Store::open`].
    pub fn open(backend: Arc<dyn Backend>) -> Result<OfflineStore, Error> {
        let options = KeySpaceOptions {
            // No client waits between the steps of a compaction.
            delete_rows_max: 100_000,
            trim_records_max: 4096,
            ..KeySpaceOptions::default()
        };
        let (mut store, flusher) = Store::open(backend, options)?;
        Ok(OfflineStore {
            applied: store.applied(),
            views: store.keyspace().views(),
            store,
            flusher,
            unpublished_bytes: 0,
        })
    }

    /// The state after the last entry.
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// The same, for queries that need exclusive access.
    pub fn store_mut(&mut self) -> &mut Store {
        &mut self.store
    }

    /// The state after the last [`OfflineStore::settle`], or a later one.
    pub fn views(&self) -> &Views {
        &self.views
    }

    /// Applies the next entry, by the rules of `level` if the store has a lower one. A membership
    /// change has no `request`: whoever uses the result replaces all members.
    ///
    /// # Errors
    /// Those of [`Store::apply`] and [`OfflineStore::settle`], and a level that is not supported.
    ///
    /// # Panics
    /// If the entry does not follow the last one.
    pub fn apply(
        &mut self,
        id: EntryId,
        level: ClusterLevel,
        request: Option<Bytes>,
    ) -> Result<(), Error> {
        assert_eq!(id.index, self.applied.index + 1, "the log has a hole");
        level.check_supported()?;
        self.store.adopt_level(level);
        if let Some(request) = request.filter(|request| !request.is_empty()) {
            self.unpublished_bytes += request.len();
            self.store
                .apply_for(Store::decode(request)?, Recipient::Absent)?;
        }
        self.applied = id;
        if id.index.is_multiple_of(PUBLISH_ENTRIES) || self.unpublished_bytes >= PUBLISH_BYTES {
            self.publish();
        }
        if self.views.unflushed_bytes() >= FLUSH_BYTES {
            self.settle()?;
        }
        Ok(())
    }

    /// Makes all applied entries visible and durable, and completes their compactions.
    ///
    /// # Errors
    /// [`Error::Storage`], also if the disk is full.
    pub fn settle(&mut self) -> Result<(), Error> {
        self.publish();
        loop {
            if self.flusher.flush().map_err(Error::Storage)?.disk_full {
                return Err(Error::Storage(ferrod_mvcc::Error::Backend {
                    operation: "flush",
                    source: "no space left on device for the database".into(),
                }));
            }
            while self.store.keyspace().maintain() {}
            if self.views.compaction_finished() >= self.store.keyspace().compacted() {
                return Ok(());
            }
        }
    }

    fn publish(&mut self) {
        self.unpublished_bytes = 0;
        self.store.publish(self.applied);
    }
}
