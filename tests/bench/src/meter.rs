//! Counters of a measurement window, and the server's resource usage during it.

use std::cell::{Cell, RefCell};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::Result;
use ferrod_harness::clock::now;
use ferrod_harness::usage::{Usage, anonymous_memory, device_written_bytes, usage, usage_of_all};
use hdrhistogram::Histogram;

/// Shared by all connections of a load; one thread drives them, so no locks.
#[derive(Debug, Clone)]
pub(crate) struct Meter {
    inner: Rc<Inner>,
    /// A folder on the device whose writes are counted.
    folder: Option<PathBuf>,
}

#[derive(Debug)]
struct Inner {
    open: Cell<bool>,
    stopped: Cell<bool>,
    count: Cell<u64>,
    total: Cell<u64>,
    bytes: Cell<u64>,
    failed: Cell<u64>,
    latencies: RefCell<Histogram<u64>>,
    failure_latencies: RefCell<Histogram<u64>>,
}

/// The results of one measurement window.
#[derive(Debug)]
pub(crate) struct Window {
    /// How long it was open.
    pub(crate) lasted: Duration,
    /// Operations that ended well.
    pub(crate) count: u64,
    /// Operations that did not.
    pub(crate) failed: u64,
    /// Bytes of payload moved.
    pub(crate) bytes: u64,
    /// Nanoseconds from start to end of each operation.
    pub(crate) latencies: Histogram<u64>,
    /// Resource usage of the server, or of all members of the cluster.
    pub(crate) used: Usage,
    /// Processor time of the load generator, in microseconds.
    pub(crate) own_cpu_us: u64,
    /// Bytes that reached the device; see [`Meter::with_device_of`].
    pub(crate) written: Option<u64>,
}

/// Resource usage at the start of a window.
#[derive(Debug)]
pub(crate) struct Opened {
    at: Instant,
    server: Usage,
    own: Usage,
    written: Option<u64>,
}

impl Meter {
    pub(crate) fn new() -> Self {
        let latencies = Histogram::new_with_bounds(1_000, 600_000_000_000, 3)
            .expect("the bounds are in order and three digits are allowed");
        Self {
            inner: Rc::new(Inner {
                open: Cell::new(false),
                stopped: Cell::new(false),
                count: Cell::new(0),
                total: Cell::new(0),
                bytes: Cell::new(0),
                failed: Cell::new(0),
                failure_latencies: RefCell::new(latencies.clone()),
                latencies: RefCell::new(latencies),
            }),
            folder: None,
        }
    }

    /// A meter whose windows also count the bytes written to the device of `folder`.
    pub(crate) fn with_device_of(folder: &Path) -> Self {
        Self {
            folder: Some(folder.to_owned()),
            ..Self::new()
        }
    }

    fn written(&self) -> Option<u64> {
        device_written_bytes(self.folder.as_ref()?)
    }

    /// Counts an operation that began at `start` and has ended now.
    pub(crate) fn done(&self, start: Instant, bytes: u64) {
        self.count(1, bytes);
        self.record(&self.inner.latencies, start);
    }

    fn record(&self, latencies: &RefCell<Histogram<u64>>, start: Instant) {
        if self.inner.open.get() {
            let nanos = u64::try_from((now() - start).as_nanos()).unwrap_or(u64::MAX);
            latencies.borrow_mut().saturating_record(nanos);
        }
    }

    /// Counts `count` things without a latency.
    pub(crate) fn count(&self, count: u64, bytes: u64) {
        self.inner.total.set(self.inner.total.get() + count);
        if self.inner.open.get() {
            self.inner.count.set(self.inner.count.get() + count);
            self.inner.bytes.set(self.inner.bytes.get() + bytes);
        }
    }

    /// Counts an operation that the server refused.
    pub(crate) fn failed(&self, start: Instant) {
        self.record(&self.inner.failure_latencies, start);
        self.inner.failed.set(self.inner.failed.get() + 1);
    }

    /// The total so far, inside and outside of windows.
    pub(crate) fn total(&self) -> u64 {
        self.inner.total.get()
    }

    /// How many operations the server has refused so far.
    pub(crate) fn refused(&self) -> u64 {
        self.inner.failed.get()
    }

    /// Tells the callers to make no more requests.
    pub(crate) fn stop(&self) {
        self.inner.stopped.set(true);
    }

    /// Whether callers should start nothing more.
    pub(crate) fn is_stopped(&self) -> bool {
        self.inner.stopped.get()
    }

    /// Warms up, measures the running load for `seconds` seconds, and then tells the callers to
    /// stop.
    pub(crate) async fn window(&self, pids: &[u32], warm: f64, seconds: f64) -> Result<Window> {
        tokio::time::sleep(Duration::from_secs_f64(warm)).await;
        let opened = self.open(pids)?;
        tokio::time::sleep(Duration::from_secs_f64(seconds)).await;
        self.close(pids, &opened)
    }

    /// Counts latencies from now on, without measuring the processes of the server.
    pub(crate) fn open_latencies(&self) {
        self.inner.open.set(true);
    }

    /// Nanoseconds of each operation so far.
    pub(crate) fn latencies(&self) -> Histogram<u64> {
        self.inner.latencies.borrow().clone()
    }

    /// The same with those that failed.
    pub(crate) fn waits(&self) -> Histogram<u64> {
        self.latencies() + &*self.inner.failure_latencies.borrow()
    }

    fn open(&self, pids: &[u32]) -> Result<Opened> {
        self.open_latencies();
        Ok(Opened {
            server: usage_of_all(pids)?,
            own: usage(std::process::id())?,
            written: self.written(),
            at: now(),
        })
    }

    fn close(&self, pids: &[u32], opened: &Opened) -> Result<Window> {
        let (after, lasted) = (usage_of_all(pids)?, now() - opened.at);
        let own_cpu_us = usage(std::process::id())?.cpu_us - opened.own.cpu_us;
        self.inner.open.set(false);
        self.stop();
        Ok(Window {
            lasted,
            count: self.inner.count.get(),
            failed: self.inner.failed.get(),
            bytes: self.inner.bytes.get(),
            latencies: self.inner.latencies.borrow().clone(),
            used: Usage {
                cpu_us: after.cpu_us - opened.server.cpu_us,
            },
            own_cpu_us,
            written: self
                .written()
                .zip(opened.written)
                .map(|(after, before)| after - before),
        })
    }
}

impl Window {
    /// Operations per second.
    pub(crate) fn rate(&self) -> f64 {
        self.count as f64 / self.lasted.as_secs_f64()
    }

    /// Payload in MB (10⁶ bytes) per second.
    pub(crate) fn megabytes(&self) -> f64 {
        self.bytes as f64 / 1e6 / self.lasted.as_secs_f64()
    }

    /// Processor time of the server for each operation, in microseconds.
    pub(crate) fn cpu_each(&self) -> f64 {
        self.used.cpu_us as f64 / self.count.max(1) as f64
    }

    /// Returns the processor time of the load generator for each operation, in microseconds. The
    /// server cannot use that time.
    pub(crate) fn own_cpu_each(&self) -> f64 {
        self.own_cpu_us as f64 / self.count.max(1) as f64
    }

    /// Latency at `quantile`, in microseconds.
    pub(crate) fn latency(&self, quantile: f64) -> f64 {
        self.latencies.value_at_quantile(quantile) as f64 / 1e3
    }
}

/// Keeps the most anonymous memory that any of the processes has had. Ends only when one of them does.
pub(crate) async fn follow_memory(pids: &[u32], most: &mut u64) -> Result<()> {
    loop {
        for pid in pids {
            *most = anonymous_memory(*pid)?.max(*most);
        }
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
}
