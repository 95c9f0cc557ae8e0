//! Computes the checksum of a backup on a thread of its own, because that takes as long as
//! everything else together.

use std::io;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;

use bytes::Bytes;
use ferrod_checksum::DIGEST_BYTES;
use sha2::{Digest as _, Sha256};

/// Number of additions that may wait for the thread, so that it has work while the reading thread
/// waits for a processor.
const WAITING_MAX: usize = 8;

/// The checksum of the bytes so far. If it is dropped, the thread ends.
#[derive(Debug)]
pub(super) struct Checksum {
    bytes: SyncSender<Bytes>,
    thread: JoinHandle<[u8; DIGEST_BYTES]>,
}

impl Checksum {
    /// Starts the thread.
    pub(super) fn begin() -> io::Result<Checksum> {
        let (bytes, waiting) = sync_channel::<Bytes>(WAITING_MAX);
        let hash = move || {
            let mut digest = Sha256::new();
            for next in &waiting {
                digest.update(next);
            }
            digest.finalize().into()
        };
        let thread = std::thread::Builder::new().name("checksum".into());
        Ok(Checksum {
            bytes,
            thread: thread.spawn(hash)?,
        })
    }

    /// Adds the next bytes. Waits if the thread is behind.
    pub(super) fn add(&self, next: Bytes) {
        // If the thread has panicked, `finish` does, too.
        let _gone = self.bytes.send(next);
    }

    /// Returns the checksum of all bytes.
    pub(super) fn finish(self) -> [u8; DIGEST_BYTES] {
        drop(self.bytes);
        match self.thread.join() {
            Ok(digest) => digest,
            Err(panic) => std::panic::resume_unwind(panic),
        }
    }
}
