//! Keeps the steps of a thread short, on which one tokio runtime serves many clients. This only
//! connects the crates of ferrod, and any release may change it.
//!
//! A *step* is one poll of a task. It is not enough that each is short: a request waits for all tasks
//! that are ready, which may be thousands. So work of about a millisecond takes a [`turn`], and longer
//! work leaves the thread.

mod timed;

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Waker};

use tokio::sync::Semaphore;
use tokio::task::{JoinSet, coop};

pub use timed::{report_long_steps, timed};

/// Work for so many bytes takes about a tenth of a millisecond, and is done at once.
pub const LITTLE_BYTES: usize = 64 << 10;
/// Work for more bytes leaves the thread.
pub const STEP_BYTES: usize = 1 << 20;
/// Number of operations after which tokio ends the step of a task.
const TASK_BUDGET: usize = 128;

/// Each kind of work has turns of its own, so that a flood of one does not hold up the others.
#[derive(Debug, Clone, Copy)]
pub enum Work {
    /// The signature of a TLS handshake.
    Handshake,
    /// A page about the member, such as its metrics.
    Report,
    /// Encoding, decoding or compressing a message.
    Conversion,
}

thread_local! {
    /// In the order of [`Work`].
    static TURNS: [Arc<Semaphore>; 3] = std::array::from_fn(|_| Arc::new(Semaphore::new(1)));
    /// The other threads that may compute for this one.
    static HELPERS: Arc<Semaphore> = Arc::new(Semaphore::new(2));
}

/// Waits until the caller may work for about a millisecond. Between two turns of a kind, the thread
/// polls its sockets and runs all other tasks.
pub async fn turn(work: Work) {
    let turns = TURNS.with(|turns| turns[work as usize].clone());
    in_own_task(async move {
        let _turn = turns.acquire().await;
        tokio::task::yield_now().await;
    })
    .await;
}

/// Does work like that of converting `bytes`: at once, in a turn, or on another thread. Returns
/// `None` if the runtime stops first.
pub async fn compute<R: Send + 'static>(
    bytes: usize,
    work: impl FnOnce() -> R + Send + 'static,
) -> Option<R> {
    if bytes > STEP_BYTES {
        let helpers = HELPERS.with(Arc::clone);
        let computing = in_own_task(async move {
            let helper = helpers.acquire_owned().await;
            let done = tokio::task::spawn_blocking(move || (work(), helper)).await;
            done.ok().map(|(result, _)| result)
        });
        return computing.await?;
    }
    if bytes > LITTLE_BYTES {
        turn(Work::Conversion).await;
    }
    Some(work())
}

/// Charges the running task for bytes that it has processed. After [`STEP_BYTES`], its next
/// operation waits until other tasks have run.
pub fn spend(bytes: usize) {
    for _ in 0..bytes.min(STEP_BYTES) / (STEP_BYTES / TASK_BUDGET) {
        if pin!(coop::consume_budget())
            .poll(&mut Context::from_waker(Waker::noop()))
            .is_pending()
        {
            return;
        }
    }
}

/// The caller may only be polled while its client reads, and so must not hold a permit itself.
async fn in_own_task<R: Send + 'static>(
    work: impl Future<Output = R> + Send + 'static,
) -> Option<R> {
    let mut task = JoinSet::new();
    task.spawn(work);
    task.join_next().await?.ok()
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    use super::*;

    #[tokio::test]
    async fn only_long_work_leaves_the_thread() {
        let here = std::thread::current().id();
        for (bytes, is_here) in [(0, true), (STEP_BYTES, true), (STEP_BYTES + 1, false)] {
            let thread = compute(bytes, || std::thread::current().id()).await;
            assert_eq!(thread.unwrap() == here, is_here, "{bytes}");
        }
    }

    #[tokio::test]
    async fn a_flood_of_work_does_not_hold_up_another_kind() {
        let (done, mut flood) = (Arc::new(AtomicUsize::new(0)), JoinSet::new());
        for done in vec![done.clone(); 1000] {
            flood.spawn(compute(STEP_BYTES, move || done.fetch_add(1, Relaxed)));
        }
        tokio::spawn(turn(Work::Handshake)).await.unwrap();
        assert!(done.load(Relaxed) < 10, "{done:?}");
        flood.join_all().await;
        assert_eq!(done.load(Relaxed), 1000);
    }

    #[tokio::test]
    async fn a_caller_that_is_not_polled_keeps_no_turn() {
        let mut stalled = pin!(turn(Work::Report));
        assert!(
            stalled
                .as_mut()
                .poll(&mut Context::from_waker(Waker::noop()))
                .is_pending()
        );
        turn(Work::Report).await;
    }

    #[tokio::test]
    async fn bytes_use_up_the_budget_of_a_task() {
        for is_left in [true, false] {
            spend(STEP_BYTES / 2);
            assert_eq!(coop::has_budget_remaining(), is_left);
        }
    }
}
