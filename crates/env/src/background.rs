//! Runs work on separate threads with a lower priority, so that it does not delay requests of
//! clients.

use std::future::Future;

use tokio::sync::oneshot;

/// Niceness of these threads. If all processors are busy, such a thread gets about a tenth of the
/// time of another one.
const NICENESS: i32 = 10;

/// Runs `work` on a new thread with this name, which has at most 15 bytes. Threads that it creates
/// inherit the priority. Returns `None` if the thread cannot be created.
///
/// The work begins immediately, and continues if the future is dropped.
pub fn run<T: Send + 'static>(
    name: &'static str,
    work: impl FnOnce() -> T + Send + 'static,
) -> impl Future<Output = Option<T>> {
    let (tell, told) = oneshot::channel();
    let thread = std::thread::Builder::new().name(name.to_owned());
    let started = thread.spawn(move || {
        lower_priority();
        // The caller may not wait any more.
        let _gone = tell.send(work());
    });
    if let Err(error) = started {
        tracing::warn!(%error, thread = name, "failed to start a thread");
    }
    async { told.await.ok() }
}

/// Lowers the priority of the calling thread.
fn lower_priority() {
    if let Err(error) = crate::process::lower_priority(NICENESS) {
        tracing::debug!(%error, "failed to lower the priority of a thread");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn work_runs_on_a_thread_with_this_name() {
        let name = || std::thread::current().name().map(str::to_owned);
        assert_eq!(
            run("background", name).await,
            Some(Some("background".to_owned()))
        );
    }
}
