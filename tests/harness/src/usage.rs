//! Resource usage of a process or a disk, from `/proc` and `/sys`.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use anyhow::{Context, Result};

/// Resources of one process at one moment; differences of two give the use of a window.
#[derive(Debug, Clone, Copy, Default)]
pub struct Usage {
    /// User and system time of all threads, in microseconds.
    pub cpu_us: u64,
}

/// Reads the counters of `pid`.
///
/// # Errors
/// When the process is gone or `/proc` is not mounted.
pub fn usage(pid: u32) -> Result<Usage> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).context("read stat")?;
    // The command name is in parentheses and may contain spaces: fields are counted behind it.
    let fields: Vec<&str> = stat
        .rsplit_once(')')
        .context("stat has a command")?
        .1
        .split_whitespace()
        .collect();
    let ticks: u64 = fields[11].parse::<u64>()? + fields[12].parse::<u64>()?;
    Ok(Usage {
        cpu_us: ticks * 1_000_000 / rustix::param::clock_ticks_per_second(),
    })
}

/// The sum of the counters of `pids`.
///
/// # Errors
/// Like [`usage`].
pub fn usage_of_all(pids: &[u32]) -> Result<Usage> {
    let mut sum = Usage::default();
    for pid in pids {
        sum.cpu_us += usage(*pid)?.cpu_us;
    }
    Ok(sum)
}

/// Returns the processor time of the busiest thread with each name, in microseconds.
///
/// # Errors
/// When `/proc` cannot be read.
pub fn thread_cpu_us(pid: u32) -> Result<BTreeMap<String, u64>> {
    let mut threads = BTreeMap::new();
    for task in std::fs::read_dir(format!("/proc/{pid}/task"))? {
        let task = task?.path();
        let read = |name| std::fs::read_to_string(task.join(name));
        // The thread may have ended meanwhile.
        if let (Ok(name), Ok(times)) = (read("comm"), read("schedstat")) {
            let nanos: u64 = times.split(' ').next().context("no time")?.parse()?;
            let most: &mut u64 = threads.entry(name.trim_end().to_owned()).or_default();
            *most = (nanos / 1000).max(*most);
        }
    }
    Ok(threads)
}

/// Anonymous resident memory of `pid` in bytes: heap and stacks, without mapped files.
///
/// # Errors
/// When the process is gone or the kernel does not tell.
pub fn anonymous_memory(pid: u32) -> Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).context("read status")?;
    let kib = field(&status, "RssAnon:").context("the kernel reports RssAnon")?;
    Ok(kib * 1024)
}

/// Bytes that `pid` has caused to be read from storage.
///
/// # Errors
/// When the process is gone or the kernel does not tell.
pub fn read_bytes(pid: u32) -> Result<u64> {
    let io = std::fs::read_to_string(format!("/proc/{pid}/io")).context("read io")?;
    field(&io, "read_bytes:").context("the kernel reports read_bytes")
}

/// Bytes that all processes have written to the block device of `path`; `None` if it has none.
///
/// The count of a process would have a whole folio of the page cache for each small write.
pub fn device_written_bytes(path: &Path) -> Option<u64> {
    /// The kernel counts in this unit on all devices.
    const SECTOR_BYTES: u64 = 512;
    let device = path.metadata().ok()?.dev();
    let (major, minor) = (rustix::fs::major(device), rustix::fs::minor(device));
    let stat = std::fs::read_to_string(format!("/sys/dev/block/{major}:{minor}/stat")).ok()?;
    let sectors: u64 = stat.split_whitespace().nth(6)?.parse().ok()?;
    Some(sectors * SECTOR_BYTES)
}

pub(crate) fn field(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find(|line| line.starts_with(name))?;
    line[name.len()..].split_whitespace().next()?.parse().ok()
}

/// Disk space taken by the files under `dir`, in bytes, leaving out folders called `skip`.
///
/// # Errors
/// When a folder cannot be read.
pub fn disk_use(dir: &Path, skip: &str) -> Result<u64> {
    let mut total = 0;
    for entry in std::fs::read_dir(dir).with_context(|| format!("read {}", dir.display()))? {
        let entry = entry?;
        let Ok(meta) = entry.metadata() else { continue };
        if meta.is_dir() {
            if entry.file_name() != skip {
                total += disk_use(&entry.path(), skip)?;
            }
        } else {
            // `member/snap/db` is a second name of the database.
            total += meta.blocks() * 512 / meta.nlink().max(1);
        }
    }
    Ok(total)
}
