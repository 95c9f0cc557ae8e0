//! Without the calls of Linux, threads keep their priority, memory may be swapped, and no service
//! manager waits.

use std::io;
use std::time::Duration;

pub(super) fn lower_priority(_niceness: i32) -> io::Result<()> {
    Ok(())
}

pub(super) fn thread_number() -> i32 {
    0
}

pub(super) fn thread_time(_number: i32) -> Option<Duration> {
    None
}

pub(super) fn disable_huge_pages() {}

pub(super) fn lock_memory() -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

pub(super) fn memory_limit() -> Option<u64> {
    None
}

pub(super) fn notify_ready() -> io::Result<()> {
    Ok(())
}
