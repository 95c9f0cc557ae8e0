//! The checksum at the end of a backup.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use ferrod_snapshot::{BackupVerifier, Error as BackupError};

use crate::Error;

/// Few enough to be still in the processor's cache when they are hashed.
const STEP_BYTES: usize = 128 << 10;

/// The length of a database is a multiple of this, and that of a backup is not.
const PAGE_BYTES_MIN: u64 = 512;

/// Verifies a backup. `on_read` is called with the offset and length of each part.
///
/// # Errors
/// [`Error::Damaged`] in the words of etcdutl, and [`Error::NoChecksum`] if there is no checksum: a copy of a running
/// database may be incomplete.
pub(crate) fn verify(path: &Path, on_read: impl Fn(u64, u64)) -> Result<(), Error> {
    read(path, on_read)?.map_err(|error| match error {
        BackupError::NoChecksum { .. } => Error::NoChecksum,
        error => Error::Damaged(reason(&error)),
    })
}

/// Verifies a backup, and accepts a database without a checksum. Returns whether there is one.
///
/// # Errors
/// [`Error::Damaged`] if the checksum is wrong or cut off.
pub fn verify_if_present(path: &Path) -> Result<bool, Error> {
    let metadata = path.metadata();
    let metadata = metadata.map_err(|error| Error::file("stat", path, error))?;
    if metadata.len().is_multiple_of(PAGE_BYTES_MIN) {
        return Ok(false);
    }
    let verified = read(path, |_, _| {})?;
    verified.map(|()| true).map_err(|error| {
        let reason = reason(&error);
        Error::Damaged(format!("the file is damaged or was changed: {reason}"))
    })
}

/// The outer error is that of the system, the inner one the verdict.
fn read(path: &Path, on_read: impl Fn(u64, u64)) -> Result<Result<(), BackupError>, Error> {
    let failed = |error| Error::file("read", path, error);
    let mut file = File::open(path).map_err(|error| Error::file("open", path, error))?;
    let (mut verifier, mut buffer) = (BackupVerifier::new(), vec![0; STEP_BYTES]);
    let mut offset = 0;
    loop {
        let bytes = file.read(&mut buffer).map_err(failed)?;
        if bytes == 0 {
            return Ok(verifier.finish());
        }
        on_read(offset, bytes as u64);
        offset += bytes as u64;
        verifier.feed(&buffer[..bytes]);
    }
}

fn reason(error: &BackupError) -> String {
    match error {
        BackupError::WrongChecksum { expected, found } => {
            let (expected, found) = (numbers(expected), numbers(found));
            format!("expected sha256 {expected}, got {found}")
        }
        error => error.to_string(),
    }
}

/// Formats bytes like Go.
fn numbers(bytes: &[u8]) -> String {
    let numbers: Vec<String> = bytes.iter().map(u8::to_string).collect();
    format!("[{}]", numbers.join(" "))
}
