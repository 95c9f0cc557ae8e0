//! Reads the history of the store for a watch hub.

use std::sync::Arc;

use bytes::Bytes;
use ferrod_mvcc::{Budget, ChangeRef, KeyValue, Reader};
use ferrod_watch::{Error, Event, EventBatch, EventKind, History, HistoryRead, Revision, Window};
use parking_lot::Mutex;

use super::background::dispose;
use super::events::delete_row;

/// Reads the history of the store. Only one thread uses it, so the lock never blocks.
pub(super) struct StoreHistory {
    reader: Mutex<Reader>,
}

impl StoreHistory {
    pub(super) fn new(reader: Reader) -> StoreHistory {
        StoreHistory {
            reader: Mutex::new(reader),
        }
    }

    /// Releases the view of the backend until the next read.
    pub(super) fn idle(&mut self) {
        self.reader.get_mut().idle();
    }
}

impl History for StoreHistory {
    fn read(&self, read: HistoryRead) -> Result<Window, Error> {
        let mut reader = self.reader.lock();
        let view = reader.view();
        let mut batches = Batches::default();
        let mut visit = |change: ChangeRef<'_>| batches.add(&change);
        let budget = Budget {
            rows: read.revisions_max,
            bytes: read.bytes_max,
        };
        let next = reader.changes(&view, read.first.0, read.last.0, budget, &mut visit);
        match next {
            Ok(next) => {
                let last = Revision(next - 1).min(read.last);
                Ok(Window {
                    first: read.first,
                    last,
                    batches: batches.finish(),
                })
            }
            Err(ferrod_mvcc::Error::Compacted) => {
                Err(Error::Compacted(Revision(reader.view().compacted())))
            }
            Err(error) => {
                // Watchers that need this part get an error that says that it was compacted, which
                // is true for this member.
                tracing::error!(
                    error = %ferrod_logging::error_chain(&error),
                    "failed to read history for watchers"
                );
                Err(Error::Compacted(read.last.next()))
            }
        }
    }

    fn previous(&self, key: &[u8], at: Revision) -> Option<Bytes> {
        let mut reader = self.reader.lock();
        let view = reader.view();
        if at.0 < 1 {
            return None;
        }
        let row = reader.get(&view, key, at.0, |row| Bytes::copy_from_slice(row.encoded));
        row.ok().flatten()
    }

    fn expect_previous(&self, key: &[u8], at: Revision) {
        let mut reader = self.reader.lock();
        let view = reader.view();
        reader.read_ahead(&view, key, at.0);
    }
}

/// Groups changes by their revision.
#[derive(Default)]
struct Batches {
    done: Vec<Arc<EventBatch>>,
    revision: i64,
    changes: Vec<Event>,
}

impl Batches {
    fn add(&mut self, change: &ChangeRef<'_>) {
        if change.revision.main != self.revision {
            self.close();
            self.revision = change.revision.main;
        }
        let key = Bytes::copy_from_slice(change.key);
        self.changes.push(if change.tombstone {
            let row = delete_row(&key, change.revision.main);
            Event::new(EventKind::Delete, key, row)
        } else {
            let created = KeyValue::decode(change.encoded).is_some_and(|row| row.version == 1);
            let kind = if created {
                EventKind::Create
            } else {
                EventKind::Update
            };
            Event::new(kind, key, Bytes::copy_from_slice(change.encoded))
        });
    }

    fn close(&mut self) {
        if !self.changes.is_empty() {
            let changes = std::mem::take(&mut self.changes);
            self.done.push(Arc::new(
                EventBatch::new(Revision(self.revision), changes).freed_by(dispose),
            ));
        }
    }

    fn finish(mut self) -> Vec<Arc<EventBatch>> {
        self.close();
        self.done
    }
}
