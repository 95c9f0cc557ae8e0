//! What the system reports about this process.

/// Resource usage of the process at one moment, as reported by the operating system.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct ProcessSample {
    /// Processor time since the start of the process, in seconds.
    pub cpu_seconds: f64,
    /// Open file descriptors.
    pub open_fds: u64,
    /// Limit of open file descriptors.
    pub max_fds: u64,
    /// Memory in use, in bytes.
    pub resident_bytes: u64,
    /// The part of it that does not belong to mapped files, in bytes.
    pub anonymous_bytes: u64,
    /// Threads.
    pub threads: u64,
    /// Address space in use, in bytes.
    pub virtual_bytes: u64,
    /// Limit of the address space; `None` if there is none.
    pub virtual_max_bytes: Option<u64>,
    /// When the process started, in seconds since 1970.
    pub start_time_seconds: f64,
    /// Bytes received from the network.
    pub network_receive_bytes: u64,
    /// Bytes sent to the network.
    pub network_transmit_bytes: u64,
}

pub(crate) fn signed(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}
