//! Opens a member whose log has obsolete segments in front, as `rsync` without `--delete` leaves them.

use std::fs;
use std::path::{Path, PathBuf};

use ferrod_datadir::DataDir;
use ferrod_env::RealDisk;

use super::OpenError;
use crate::member::open::Opened;

/// After damage, tries again without such segments. That fails if the database needs any of them, and they
/// are put back.
pub(super) fn open_without(
    dir: &DataDir,
    open: impl Fn() -> Result<Opened, OpenError>,
) -> Result<Opened, OpenError> {
    let first = open();
    if !matches!(first, Err(OpenError::Damage(_))) || !dir.has_backend().unwrap_or(false) {
        return first;
    }
    let stale = ferrod_wal::stale_segments(&RealDisk, &dir.wal);
    let is_hidden = !stale.is_empty()
        && stale
            .iter()
            .all(|path| fs::rename(path, hidden(path)).is_ok());
    let second = is_hidden.then(open).filter(Result::is_ok);
    for path in &stale {
        let _kept_under_that_name = match second {
            Some(_) => fs::remove_file(hidden(path)),
            None => fs::rename(hidden(path), path),
        };
    }
    if second.is_some() {
        tracing::warn!(
            segments = stale.len(),
            "removed obsolete segments that did not lead to the rest of the log"
        );
    }
    second.unwrap_or(first)
}

fn hidden(segment: &Path) -> PathBuf {
    segment.with_extension("obsolete")
}
