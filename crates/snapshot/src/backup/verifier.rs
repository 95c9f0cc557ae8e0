//! Verifies the checksum at the end of a backup.

use ferrod_checksum::{ChecksumVerifier, Error as Mismatch};

use crate::Error;

/// Verifies a backup that is passed in pieces of any size.
#[derive(Debug, Default)]
pub struct BackupVerifier(ChecksumVerifier);

impl BackupVerifier {
    /// Begins with the first byte of a backup.
    pub fn new() -> BackupVerifier {
        BackupVerifier::default()
    }

    /// Takes the next piece.
    pub fn feed(&mut self, piece: &[u8]) {
        self.0.feed(piece);
    }

    /// Ends after the last piece.
    ///
    /// # Errors
    /// [`Error::NoChecksum`] if the length is not that of a database with a checksum,
    /// [`Error::WrongChecksum`].
    pub fn finish(self) -> Result<(), Error> {
        self.0.finish().map_err(|mismatch| match mismatch {
            Mismatch::NoChecksum { bytes } => Error::NoChecksum { bytes },
            Mismatch::WrongChecksum { expected, found } => Error::WrongChecksum { expected, found },
        })
    }
}
