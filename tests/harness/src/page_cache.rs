//! Takes the files of a member out of the page cache, and keeps that cache small.

use std::fs::File;
use std::os::fd::AsRawFd as _;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use rustix::fs::{Advice, fadvise};
use rustix::process::{Pid, PidfdFlags, pidfd_open};

use crate::usage::{anonymous_memory, field};

/// Drops the pages of all files below `dir` that no process has mapped.
///
/// # Errors
/// When a folder cannot be read.
pub fn drop_cached(dir: &Path) -> Result<()> {
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            drop_cached(&path)?;
        } else if let Ok(file) = File::open(&path) {
            file.sync_data()?;
            fadvise(&file, 0, None, Advice::DontNeed)?;
        }
    }
    Ok(())
}

/// The same for a running member, which has mapped its database.
///
/// # Errors
/// Without the capability `CAP_SYS_NICE`.
pub fn page_out(pid: u32, dir: &Path) -> Result<()> {
    /// One call takes less than 2 GiB.
    const STEP: usize = 1 << 30;
    let process = Pid::from_raw(pid.try_into()?).context("no process has id 0")?;
    let process = pidfd_open(process, PidfdFlags::empty())?;
    let maps = std::fs::read_to_string(format!("/proc/{pid}/maps"))?;
    let name = dir.canonicalize()?.display().to_string();
    for line in maps.lines().filter(|line| line.contains(&name)) {
        let mut bounds = line
            .split(['-', ' '])
            .map(|hex| usize::from_str_radix(hex, 16));
        let (start, end) = bounds.next().zip(bounds.next()).context("no addresses")?;
        let end = end?;
        for start in (start?..end).step_by(STEP) {
            let range = libc::iovec {
                iov_base: std::ptr::without_provenance_mut(start),
                iov_len: STEP.min(end - start),
            };
            let (call, process) = (libc::SYS_process_madvise, process.as_raw_fd());
            #[expect(unsafe_code, reason = "no crate wraps this system call")]
            // SAFETY: the kernel only reads `range`, and the advice changes no content.
            let done = unsafe { libc::syscall(call, process, &range, 1, libc::MADV_PAGEOUT, 0) };
            ensure!(done >= 0, "page out: {}", std::io::Error::last_os_error());
        }
    }
    drop_cached(dir)
}

/// Memory that is held, so that the page cache cannot have it.
#[derive(Debug)]
pub struct Ballast {
    _held: Vec<u8>,
}

impl Ballast {
    /// Leaves `bytes` for the process `pid` and the page cache together.
    ///
    /// # Errors
    /// When `/proc` cannot be read.
    pub fn leaving(bytes: u64, pid: u32) -> Result<Ballast> {
        let info = std::fs::read_to_string("/proc/meminfo")?;
        let available = field(&info, "MemAvailable:").context("no MemAvailable")? * 1024;
        let held = (available + anonymous_memory(pid)?).saturating_sub(bytes);
        Ok(Ballast {
            _held: vec![1; held.min(available / 10 * 9).try_into()?],
        })
    }
}
