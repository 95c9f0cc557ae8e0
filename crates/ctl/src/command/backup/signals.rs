//! SIGINT and SIGTERM for commands that block, and must remove their files before they end.

use std::io;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;

use ferrod_archive::Archive;
use tokio::sync::oneshot;

use crate::interrupt::Interrupt;

/// Cancels the requests to an archive at a signal, until it is dropped.
pub(super) struct Signals {
    received: Receiver<()>,
    _watching: oneshot::Sender<()>,
}

impl Signals {
    /// So many signals only shorten the wait for a failing bucket, before one cancels.
    pub(super) fn watch(archive: Archive, noted: usize) -> io::Result<Signals> {
        let ((tell, received), (ready, is_ready)) = (mpsc::channel(), mpsc::channel());
        let (_watching, dropped) = oneshot::channel();
        let watch = async move {
            let mut interrupt = Interrupt::new()?;
            let _gone = ready.send(());
            for count in 0.. {
                interrupt.received().await;
                archive.hurry();
                if count >= noted {
                    archive.cancel();
                }
                let _gone = tell.send(());
            }
            io::Result::Ok(())
        };
        std::thread::Builder::new()
            .name("signals".to_owned())
            .spawn(move || {
                let runtime = tokio::runtime::Builder::new_current_thread()
                    .enable_all()
                    .build()?;
                runtime.block_on(async {
                    tokio::select! {
                        failed = watch => failed,
                        _ = dropped => Ok(()),
                    }
                })
            })?;
        is_ready
            .recv()
            .map_err(|_| io::Error::other("cannot receive signals"))?;
        Ok(Signals {
            received,
            _watching,
        })
    }

    /// Returns whether a signal has come, or comes within this time.
    pub(super) fn wait(&self, timeout: Duration) -> bool {
        self.received.recv_timeout(timeout) != Err(RecvTimeoutError::Timeout)
    }
}
