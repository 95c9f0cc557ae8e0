//! Finds a place for temporary files, also in a container whose root is read-only.

use std::path::PathBuf;

use crate::Error;

/// Tried after the system's directory. In the image, the working directory is a volume. The last is in
/// memory, and all containers have it.
const FALLBACKS: [&str; 3] = ["/var/tmp", ".", "/dev/shm"];

/// `TMPDIR` if it is set, or else the first of the usual directories that can be written.
pub(crate) fn directory() -> Result<PathBuf, Error> {
    let mut candidates = vec![std::env::temp_dir()];
    candidates.retain(|dir| !dir.as_os_str().is_empty());
    if std::env::var_os("TMPDIR").is_none_or(|dir| dir.is_empty()) {
        candidates.extend(FALLBACKS.map(PathBuf::from));
    }
    let mut failures = Vec::new();
    for dir in candidates {
        match tempfile::tempfile_in(&dir) {
            Ok(_) => return Ok(dir),
            Err(error) => failures.push(format!("{dir:?}: {}", error.kind())),
        }
    }
    Err(Error::Failed(format!(
        "there is no place for temporary files ({}): set TMPDIR to a directory that can be written",
        failures.join(", ")
    )))
}
