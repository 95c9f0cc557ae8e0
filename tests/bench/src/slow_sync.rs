//! Slows down the syncs of a process; see `tests/native/slow_sync.c`.

use std::ffi::OsString;
use std::path::Path;

use anyhow::Result;

/// Builds the program at `path`. Returns the command with which to launch another program, whose
/// syncs then begin `delay_ms` later.
pub(crate) fn launcher(path: &Path, delay_ms: u32) -> Result<Vec<OsString>> {
    ferrod_harness::native::build("slow_sync", path, &[])?;
    Ok(vec![path.into(), delay_ms.to_string().into()])
}
