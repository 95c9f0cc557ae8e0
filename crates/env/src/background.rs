//! Runs work on separate threads so that it does not delay requests of clients.
//!
//! These threads have the normal priority, and their work must not yield the processor. Either would
//! give way to every other process without a bound, while a client waits for the result, or others for
//! a view or a lock that the work holds. Work that can wait pauses between its steps instead.

use std::future::Future;
use std::sync::LazyLock;

use tokio::sync::oneshot;

/// Runs `work` on a new thread with this name, which has at most 15 bytes. Returns `None` if the
/// thread cannot be created.
///
/// The work begins immediately, and continues if the future is dropped.
pub fn run<T: Send + 'static>(
    name: &'static str,
    work: impl FnOnce() -> T + Send + 'static,
) -> impl Future<Output = Option<T>> {
    let (tell, told) = oneshot::channel();
    let thread = std::thread::Builder::new().name(name.to_owned());
    let started = thread.spawn(move || {
        // The caller may not wait any more.
        let _gone = tell.send(work());
    });
    if let Err(error) = started {
        tracing::warn!(%error, thread = name, "failed to start a thread");
    }
    async { told.await.ok() }
}

/// Number of threads for [`wait_for_disk`], which is the number of reads that a disk gets at once.
pub const DISK_THREADS: usize = 16;

type Job = Box<dyn FnOnce() + Send>;

/// Runs short `work` that mostly waits for the disk, on one of a few threads. They start when they
/// are first needed, and stay. Without any, the caller does the work.
pub fn wait_for_disk<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> impl Future<Output = Option<T>> {
    static JOBS: LazyLock<crossbeam_channel::Sender<Job>> = LazyLock::new(|| {
        let (jobs, queue) = crossbeam_channel::unbounded::<Job>();
        for queue in vec![queue; DISK_THREADS] {
            let thread = std::thread::Builder::new().name("cold-read".to_owned());
            if let Err(error) = thread.spawn(move || queue.iter().for_each(|job| job())) {
                tracing::warn!(%error, thread = "cold-read", "failed to start a thread");
            }
        }
        jobs
    });
    let (tell, told) = oneshot::channel();
    // The caller may not wait any more.
    let job: Job = Box::new(move || drop(tell.send(work())));
    if let Err(refused) = JOBS.send(job) {
        refused.into_inner()();
    }
    async { told.await.ok() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn work_has_the_priority_of_its_caller() {
        let niceness = || rustix::process::getpriority_process(None).unwrap();
        assert_eq!(run("background", niceness).await, Some(niceness()));
    }

    #[tokio::test]
    async fn work_runs_on_a_thread_with_this_name() {
        let name = || std::thread::current().name().map(str::to_owned);
        assert_eq!(
            run("background", name).await,
            Some(Some("background".to_owned()))
        );
    }
}
