//! Verifies the checksum at the end of a backup in etcd's format, without reading it as a database.
//! So a client that saves backups needs no storage crate.

use sha2::{Digest as _, Sha256};

/// Length of the checksum after the database.
pub const DIGEST_BYTES: usize = 32;

/// A database consists of whole pages, so only the checksum makes the length of a backup no
/// multiple of this.
const PAGE_BYTES_MIN: u64 = 512;

/// Why a backup fails the check.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A backup of this length has no checksum: it is cut off, or something else.
    #[error("sha256 checksum not found [bytes: {bytes}]")]
    NoChecksum {
        /// Length of the backup.
        bytes: u64,
    },
    /// The content of a backup does not match its checksum.
    #[error("sha256 checksum does not match")]
    WrongChecksum {
        /// The checksum at the end of the backup.
        expected: Vec<u8>,
        /// That of the content.
        found: Vec<u8>,
    },
}

/// Verifies a backup that is passed in pieces of any size.
#[derive(Debug, Default)]
pub struct ChecksumVerifier {
    /// Hash of all bytes before `tail`.
    digest: Sha256,
    /// The last bytes so far, which may be the checksum.
    tail: Vec<u8>,
    bytes: u64,
}

impl ChecksumVerifier {
    /// Begins with the first byte of a backup.
    pub fn new() -> ChecksumVerifier {
        ChecksumVerifier::default()
    }

    /// Takes the next piece.
    pub fn feed(&mut self, piece: &[u8]) {
        self.bytes += piece.len() as u64;
        let from_tail = (self.tail.len() + piece.len())
            .saturating_sub(DIGEST_BYTES)
            .min(self.tail.len());
        self.digest.update(&self.tail[..from_tail]);
        self.tail.drain(..from_tail);
        let from_piece = (self.tail.len() + piece.len()).saturating_sub(DIGEST_BYTES);
        self.digest.update(&piece[..from_piece]);
        self.tail.extend_from_slice(&piece[from_piece..]);
    }

    /// Ends after the last piece.
    ///
    /// # Errors
    /// [`Error::NoChecksum`] if the length is not that of a database with a checksum,
    /// [`Error::WrongChecksum`].
    pub fn finish(self) -> Result<(), Error> {
        if self.bytes % PAGE_BYTES_MIN != DIGEST_BYTES as u64 {
            return Err(Error::NoChecksum { bytes: self.bytes });
        }
        let (expected, found) = (self.tail, self.digest.finalize().to_vec());
        if found != expected {
            return Err(Error::WrongChecksum { expected, found });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_may_have_any_size() {
        let mut backup: Vec<u8> = (0..1024_u32).map(|i| i as u8).collect();
        backup.extend_from_slice(&Sha256::digest(&backup));
        let verify = |backup: &[u8], piece_bytes| {
            let mut verifier = ChecksumVerifier::new();
            backup
                .chunks(piece_bytes)
                .for_each(|piece| verifier.feed(piece));
            verifier.finish()
        };
        for piece_bytes in [1, 7, 31, 32, 33, 64, 1000, 1056] {
            verify(&backup, piece_bytes).unwrap();
            for byte in [0, 1023, 1024, 1055] {
                let mut damaged = backup.clone();
                damaged[byte] ^= 1;
                let found = verify(&damaged, piece_bytes);
                assert!(matches!(found, Err(Error::WrongChecksum { .. })));
            }
            for bytes in [0, 31, 1024, 1055] {
                let found = verify(&backup[..bytes], piece_bytes);
                assert!(matches!(found, Err(Error::NoChecksum { .. })));
            }
        }
    }
}
