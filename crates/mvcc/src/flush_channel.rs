//! The channel between the owner of the key space and the flusher.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender};

use bytes::Bytes;

use crate::RecordKey;
use crate::backend::Bucket;
use crate::view::{FlushSignal, SharedState};

/// The owner's end of the channels to the flusher, and the state that both share with readers.
#[derive(Debug)]
pub(crate) struct FlushChannel {
    pub(crate) shared: Arc<SharedState>,
    pub(crate) to_flusher: Sender<ToFlusher>,
    pub(crate) signal: Arc<Sender<FlushSignal>>,
    pub(crate) from_flusher: Receiver<Flushed>,
    /// Whether a flush was requested and has not been reported yet.
    pub(crate) flush_asked: bool,
}

impl Drop for FlushChannel {
    fn drop(&mut self) {
        self.shared.close_hashes();
    }
}

/// A changed row of a small bucket; `None` deletes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SmallRow {
    pub(crate) bucket: Bucket,
    pub(crate) key: Vec<u8>,
    pub(crate) value: Option<Bytes>,
}

impl SmallRow {
    /// Returns about how much memory the row takes until it is flushed.
    pub(crate) fn bytes(&self) -> usize {
        self.key.len() + self.value.as_ref().map_or(0, Bytes::len)
    }
}

/// Messages from the owner to the flusher, which reads them at its next step. They do not wake it.
#[derive(Debug)]
pub(crate) enum ToFlusher {
    /// Small rows that belong to the view with this number. Sent before that view is
    /// published.
    Staged {
        view_number: u64,
        rows: Vec<SmallRow>,
    },
    /// Rows that a compaction has dropped from the index. The rows of one key come in the order of
    /// their revisions.
    Dropped {
        compacted: i64,
        keys: Vec<RecordKey>,
        last: bool,
    },
    /// A snapshot was installed, which replaces everything that was sent before. The state up to
    /// this view is durable.
    Installed { revision: i64, view_number: u64 },
}

/// From the flusher to the owner: the view with this number is durable.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Flushed {
    pub(crate) revision: i64,
    pub(crate) view_number: u64,
}
