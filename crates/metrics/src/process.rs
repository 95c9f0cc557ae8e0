//! Metrics of the process: `process_*`, `os_fd_*` and `go_*`.

use prometheus::{Counter, Gauge, IntCounter, IntGauge};

use crate::go_runtime::GoRuntime;
use crate::process_sample::{ProcessSample, signed};
use crate::registrar::Registrar;

/// Resource usage of the process: `process_*`, `os_fd_*` and `go_*`.
#[derive(Debug)]
pub struct ProcessMetrics {
    cpu_seconds_total: Counter,
    open_fds: IntGauge,
    max_fds: IntGauge,
    resident_memory_bytes: IntGauge,
    virtual_memory_bytes: IntGauge,
    virtual_memory_max_bytes: Gauge,
    start_time_seconds: Gauge,
    network_receive_bytes_total: IntCounter,
    network_transmit_bytes_total: IntCounter,
    os_fd_used: IntGauge,
    os_fd_limit: IntGauge,
    go: GoRuntime,
}

impl ProcessMetrics {
    pub(crate) fn new(r: &Registrar<'_>) -> ProcessMetrics {
        ProcessMetrics {
            cpu_seconds_total: r.counter_f64(
                "process_cpu_seconds_total",
                "Processor time since the start of the process.",
            ),
            open_fds: r.gauge("process_open_fds", "Open file descriptors."),
            max_fds: r.gauge("process_max_fds", "Most file descriptors."),
            resident_memory_bytes: r.gauge("process_resident_memory_bytes", "Memory in use."),
            virtual_memory_bytes: r.gauge("process_virtual_memory_bytes", "Address space in use."),
            virtual_memory_max_bytes: r
                .gauge_f64("process_virtual_memory_max_bytes", "Most address space."),
            start_time_seconds: r.gauge_f64(
                "process_start_time_seconds",
                "When the process started, in seconds since 1970.",
            ),
            network_receive_bytes_total: r.counter(
                "process_network_receive_bytes_total",
                "Bytes received from the network.",
            ),
            network_transmit_bytes_total: r.counter(
                "process_network_transmit_bytes_total",
                "Bytes sent to the network.",
            ),
            os_fd_used: r.gauge("os_fd_used", "Open file descriptors."),
            os_fd_limit: r.gauge("os_fd_limit", "Most file descriptors."),
            go: GoRuntime::new(r),
        }
    }

    /// Shows the language runtime.
    pub fn set_runtime(&self, runtime: &str) {
        self.go.set_version(runtime);
    }

    /// Replaces the values by those of a newer sample.
    pub fn set(&self, sample: &ProcessSample) {
        self.go.set(sample);
        let cpu_more = sample.cpu_seconds - self.cpu_seconds_total.get();
        if cpu_more > 0.0 {
            self.cpu_seconds_total.inc_by(cpu_more);
        }
        self.open_fds.set(signed(sample.open_fds));
        self.max_fds.set(signed(sample.max_fds));
        self.os_fd_used.set(signed(sample.open_fds));
        self.os_fd_limit.set(signed(sample.max_fds));
        self.resident_memory_bytes
            .set(signed(sample.resident_bytes));
        self.virtual_memory_bytes.set(signed(sample.virtual_bytes));
        // "No limit" is exported as the largest number, as other collectors do.
        #[expect(
            clippy::cast_precision_loss,
            reason = "the format has only floating point"
        )]
        let limit = sample.virtual_max_bytes.unwrap_or(u64::MAX) as f64;
        self.virtual_memory_max_bytes.set(limit);
        self.start_time_seconds.set(sample.start_time_seconds);
        raise(
            &self.network_receive_bytes_total,
            sample.network_receive_bytes,
        );
        raise(
            &self.network_transmit_bytes_total,
            sample.network_transmit_bytes,
        );
    }
}

fn raise(counter: &IntCounter, total: u64) {
    counter.inc_by(total.saturating_sub(counter.get()));
}
