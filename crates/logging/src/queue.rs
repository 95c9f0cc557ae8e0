//! The lines on their way to the thread that writes them.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crossbeam_channel::{Sender, bounded};

use crate::Level;

/// A line in the queue.
#[derive(Debug)]
pub(crate) struct QueuedLine {
    pub(crate) level: Level,
    /// The source of the event, for the journal.
    pub(crate) caller: String,
    /// The line with its line feed.
    pub(crate) line: String,
}

pub(crate) enum Message {
    Line(QueuedLine),
    /// Text for standard error, whatever the outputs are.
    Plain(String),
    /// Asks for an answer when all earlier lines are written.
    Flush(Sender<()>),
}

impl std::fmt::Debug for Message {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Message::Line(entry) => entry.fmt(f),
            Message::Plain(text) => text.fmt(f),
            Message::Flush(_) => f.write_str("Flush"),
        }
    }
}

/// How long a thread that logs an error waits when the queue is full.
pub(crate) const ERROR_WAIT: Duration = Duration::from_millis(100);

/// How long the end of the process waits for a slow output.
pub(crate) const FLUSH_WAIT: Duration = Duration::from_secs(2);

/// The sending half of the queue.
#[derive(Clone, Debug)]
pub(crate) struct Queue {
    pub(crate) sender: Sender<Message>,
    pub(crate) dropped: Arc<AtomicU64>,
}

impl Queue {
    pub(crate) fn push(&self, entry: QueuedLine) {
        let sent = if entry.level >= Level::Error {
            self.sender
                .send_timeout(Message::Line(entry), ERROR_WAIT)
                .is_ok()
        } else {
            self.sender.try_send(Message::Line(entry)).is_ok()
        };
        if !sent {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(crate) fn push_plain(&self, text: String) {
        // Nobody would find it in a log that is this far behind.
        let _full = self.sender.try_send(Message::Plain(text));
    }

    /// How many lines were dropped since the last call.
    pub(crate) fn take_dropped(&self) -> u64 {
        // In the usual case nothing was dropped, and a load is cheaper than a swap.
        if self.dropped.load(Ordering::Relaxed) == 0 {
            return 0;
        }
        self.dropped.swap(0, Ordering::Relaxed)
    }

    pub(crate) fn flush(&self) {
        let (done, wait) = bounded(1);
        if self
            .sender
            .send_timeout(Message::Flush(done), FLUSH_WAIT)
            .is_ok()
        {
            // The process ends even if an output is too slow for the remaining lines.
            let _ = wait.recv_timeout(FLUSH_WAIT);
        }
    }
}
