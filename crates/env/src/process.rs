//! Process and thread operations that differ between operating systems.

#[cfg_attr(target_os = "linux", path = "process/linux.rs")]
#[cfg_attr(not(target_os = "linux"), path = "process/plain.rs")]
mod system;

use std::io;
use std::time::Duration;

/// Lowers the priority of the calling thread, and of the threads that it will create. Does nothing
/// on other systems than Linux, where this would concern the whole process.
///
/// If all processors are busy, a thread with a `niceness` of 10 gets about a tenth of the time of
/// another one.
///
/// # Errors
/// Those of the system.
pub fn lower_priority(niceness: i32) -> io::Result<()> {
    system::lower_priority(niceness)
}

/// The system's number for the calling thread; 0 on other systems than Linux.
#[doc(hidden)]
#[must_use]
pub fn thread_number() -> i32 {
    thread_local!(static NUMBER: i32 = system::thread_number());
    NUMBER.with(|number| *number)
}

/// The processor time of a thread of this process, in steps of 10 ms. `None` on other systems than
/// Linux.
#[doc(hidden)]
#[must_use]
pub fn thread_time(number: i32) -> Option<Duration> {
    system::thread_time(number)
}

/// Disables transparent huge pages for this process, if the system has them and permits it.
pub fn disable_huge_pages() {
    system::disable_huge_pages();
}

/// Keeps all present and future memory out of swap. Pages are locked when they are first used,
/// because much more address space may be reserved than is needed.
///
/// # Errors
/// If the process may not lock that much. `Unsupported` on other systems than Linux.
pub fn lock_memory() -> io::Result<()> {
    system::lock_memory()
}

/// The memory that this process may use, in bytes: the least of what the machine has, the limits of
/// its control groups, and its limits of data. `None` on other systems than Linux.
#[must_use]
pub fn memory_limit() -> Option<u64> {
    system::memory_limit()
}

/// Tells systemd that this process is ready. Does nothing if systemd has not started it, and on
/// other systems than Linux.
///
/// # Errors
/// If systemd cannot be reached.
pub fn notify_ready() -> io::Result<()> {
    system::notify_ready()
}

/// Ends this process by the default action of the signal with this number, so that its parent sees
/// the reason.
///
/// Returns if there is no such action: in the first process of a container, and on Windows.
#[cfg(unix)]
pub fn end_by_signal(number: i32) {
    if std::process::id() != 1 {
        // If the signal does not end the process, it exits.
        let _ = signal_hook::low_level::emulate_default_handler(number);
    }
}

/// Does nothing, because Windows has no signals.
#[cfg(not(unix))]
pub fn end_by_signal(_number: i32) {}
