//! The thread that writes the log.

use std::io::{self, Write as _};
use std::sync::Arc;
use std::thread::JoinHandle;

use crossbeam_channel::{Receiver, bounded};

use crate::layer::LogLayer;
use crate::output::Destination;
use crate::queue::{Message, Queue};
use crate::{LogSettings, Output};

/// An error that prevents the log from starting.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An output cannot be opened.
    #[error("opening log output {output:?}")]
    Output {
        /// The output.
        output: Output,
        /// The error of the operating system.
        #[source]
        source: io::Error,
    },
    /// The thread that writes the log cannot be started.
    #[error("starting the thread of the log")]
    Thread(#[source] io::Error),
}

/// Limit of lines that wait for a slow output. Further lines are dropped and counted.
const QUEUE_LINES_MAX: usize = 4 * 1024;
/// The running log. Keep it until the end of the process: dropping it writes the lines in the
/// queue.
#[derive(Debug)]
pub struct Log {
    queue: Queue,
    // The thread is never joined, because it may wait for an output forever.
    _thread: JoinHandle<()>,
}

impl Log {
    /// Waits until all earlier lines are written, but at most four seconds.
    pub fn flush(&self) {
        self.queue.flush();
    }

    /// From now on a panic is logged and ends the process with exit code 2, as in etcd.
    ///
    /// A panic means that an invariant is broken, so nothing that this process does afterwards can
    /// be trusted.
    pub fn end_process_on_panic(&self) {
        let queue = self.queue.clone();
        std::panic::set_hook(Box::new(move |info| {
            let payload = info.payload();
            let message = match (
                payload.downcast_ref::<&str>(),
                payload.downcast_ref::<String>(),
            ) {
                (Some(text), _) => text,
                (_, Some(text)) => text.as_str(),
                _ => "panic without a message",
            };
            let place = info.location().map(crate::line::short_location);
            tracing::error!(
                "level" = "panic",
                "place" = place.as_deref().unwrap_or("unknown"),
                "{message}"
            );
            queue.flush();
            std::process::exit(2);
        }));
    }
}

impl Drop for Log {
    fn drop(&mut self) {
        self.queue.flush();
    }
}

/// Opens the outputs and starts the thread that writes to them. Add the layer to the `tracing`
/// subscriber of the process.
///
/// # Errors
/// [`Error`] if an output cannot be opened.
pub fn start(settings: &LogSettings) -> Result<(LogLayer, Log), Error> {
    let mut outputs = settings.outputs.clone();
    outputs.sort();
    outputs.dedup();
    let mut destinations = Vec::with_capacity(outputs.len());
    for output in outputs {
        match Destination::open(&output, settings.rotation) {
            Ok(destination) => destinations.push(destination),
            Err(source) => return Err(Error::Output { output, source }),
        }
    }
    let (sender, receiver) = bounded(QUEUE_LINES_MAX);
    let thread = std::thread::Builder::new()
        .name("log".to_owned())
        .spawn(move || write_lines(&receiver, &mut destinations))
        .map_err(Error::Thread)?;
    let queue = Queue {
        sender,
        dropped: Arc::default(),
    };
    let to_journal = settings.outputs.contains(&Output::Journal);
    let layer = LogLayer::new(settings.level, settings.format, to_journal, queue.clone());
    let log = Log {
        queue,
        _thread: thread,
    };
    Ok((layer, log))
}

fn write_lines(receiver: &Receiver<Message>, destinations: &mut [Destination]) {
    for message in receiver {
        match message {
            Message::Line(entry) => {
                for destination in &mut *destinations {
                    // An error of the log has no other place where it could be reported.
                    let _ = destination.write(&entry);
                }
            }
            Message::Plain(text) => {
                let _closed = io::stderr().write_all(text.as_bytes());
            }
            Message::Flush(done) => {
                // The sender may have stopped waiting.
                let _ = done.send(());
            }
        }
    }
}

/// A log whose lines a test can read.
#[cfg(test)]
pub(crate) fn captured(settings: &LogSettings) -> (LogLayer, impl FnMut() -> Vec<String> + use<>) {
    let (sender, receiver) = bounded(QUEUE_LINES_MAX);
    let queue = Queue {
        sender,
        dropped: Arc::default(),
    };
    let layer = LogLayer::new(settings.level, settings.format, false, queue);
    let lines = move || {
        receiver
            .try_iter()
            .filter_map(|message| match message {
                Message::Line(entry) => Some(entry.line),
                Message::Plain(_) | Message::Flush(_) => None,
            })
            .collect()
    };
    (layer, lines)
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;
    use crate::Level;
    use crate::queue::QueuedLine;

    #[test]
    fn lines_reach_every_file_once_and_in_order() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        let settings = LogSettings {
            outputs: vec![Output::File(path.clone()), Output::File(path.clone())],
            ..LogSettings::default()
        };
        let (layer, log) = start(&settings).unwrap();
        tracing::subscriber::with_default(tracing_subscriber::registry().with(layer), || {
            for number in 0..50 {
                tracing::info!(number, "counted {number}");
            }
            tracing::debug!("too detailed");
        });
        log.flush();
        let text = std::fs::read_to_string(&path).unwrap();
        assert_eq!(text.lines().count(), 50);
        for (number, line) in text.lines().enumerate() {
            assert!(line.ends_with(&format!(",\"number\":{number}}}")), "{line}");
        }
    }

    #[test]
    fn an_output_that_cannot_be_opened_is_named() {
        let settings = LogSettings {
            outputs: vec![Output::File("/nowhere/at/all".into())],
            ..LogSettings::default()
        };
        let error = start(&settings).unwrap_err();
        assert!(error.to_string().contains("/nowhere/at/all"), "{error}");
    }

    #[test]
    fn a_full_queue_drops_and_counts() {
        let (sender, receiver) = bounded(1);
        let queue = Queue {
            sender,
            dropped: Arc::default(),
        };
        let entry = || QueuedLine {
            level: Level::Info,
            caller: String::new(),
            line: "x\n".to_owned(),
        };
        queue.push(entry());
        queue.push(entry());
        queue.push(entry());
        assert_eq!(queue.take_dropped(), 2);
        assert_eq!(queue.take_dropped(), 0);
        assert_eq!(receiver.len(), 1);
    }
}
