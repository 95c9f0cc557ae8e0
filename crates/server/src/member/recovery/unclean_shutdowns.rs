//! Counts recent starts that did not end with a clean shutdown.
//!
//! LMDB maps its file. If the disk cannot read a page, or a damaged page leads out of the map, a
//! signal ends the process, and the same may happen at the next start. So each start records its
//! time in a file, and a clean shutdown clears the file. After two unclean shutdowns within ten
//! minutes, all pages of the database are checked before LMDB maps it. This reads the whole file
//! once more, which does little harm if the member was killed for another reason.

use std::fs::{self, OpenOptions};
use std::io;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use ferrod_env::DiskFile as _;
use ferrod_env::files::OwnerOnly as _;

const FILE: &str = ferrod_datadir::layout::DEATHS;
const PERIOD: Duration = Duration::from_secs(600);
/// Limit of recorded starts.
const STARTS_MAX: usize = 8;

/// Records a start, and returns how many earlier ones within ten minutes had no clean shutdown.
///
/// # Errors
/// If the file cannot be read or written, except if the disk is full.
pub(in crate::member) fn record_start(dir: &Path, now: SystemTime) -> io::Result<usize> {
    let text = match fs::read_to_string(dir.join(FILE)) {
        Ok(text) => text,
        // A damaged file counts as empty.
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::NotFound | io::ErrorKind::InvalidData
            ) =>
        {
            String::new()
        }
        Err(error) => return Err(error),
    };
    let now = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    let is_recent = |then: &u64| now.abs_diff(*then) <= PERIOD.as_secs();
    let earlier = text
        .lines()
        .filter_map(|line| line.trim().parse().ok())
        .filter(is_recent);
    let mut starts: Vec<u64> = earlier.collect();
    let unclean_count = starts.len();
    starts.push(now);
    let first = starts.len().saturating_sub(STARTS_MAX);
    match write(dir, &starts[first..]) {
        // The member must be able to start on a full disk. Without the record, only a later check
        // is missing.
        Err(error) if error.kind() == io::ErrorKind::StorageFull => {}
        written => written?,
    }
    Ok(unclean_count)
}

/// Records a clean shutdown.
pub(in crate::member) fn record_clean_shutdown(dir: &Path) {
    // If this fails, a later start may check the database without need.
    let _failed = write(dir, &[]);
}

/// Overwrites the file. Its length never changes, so that this also works on a full disk.
fn write(dir: &Path, starts: &[u64]) -> io::Result<()> {
    let mut options = OpenOptions::new();
    options
        .create(true)
        .truncate(false)
        .write(true)
        .owner_only();
    let line = |at| {
        let start = starts.get(at).map(u64::to_string);
        format!("{:20}\n", start.unwrap_or_default())
    };
    let text: String = (0..STARTS_MAX).map(line).collect();
    // This is not synced: the page cache survives the end of a process, and a loss of power does
    // not count.
    let file = options.open(dir.join(FILE))?;
    file.write_all_at(text.as_bytes(), 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// covers: D-08
    #[test]
    fn unclean_shutdowns_count_for_ten_minutes_and_until_a_clean_one() {
        let dir = tempfile::tempdir().unwrap();
        let at = |seconds: u64| UNIX_EPOCH + Duration::from_secs(1_000_000 + seconds);
        let start = |seconds: u64| record_start(dir.path(), at(seconds)).unwrap();
        assert_eq!(start(0), 0);
        assert_eq!(start(100), 1);
        assert_eq!(start(200), 2);
        assert_eq!(start(650), 2);
        record_clean_shutdown(dir.path());
        assert_eq!(start(660), 0);
        for second in 0..50 {
            start(661 + second);
        }
        assert_eq!(start(720), STARTS_MAX);
        fs::write(dir.path().join(FILE), [0xff, 0xfe]).unwrap();
        assert_eq!(start(721), 0);
    }
}
