//! Runs calls on the task of their connection, and spawns a task only for those that have to wait.

use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use ferrod_env::steps::timed;
use hyper::rt::Executor;
use tokio::task::coop;

/// Polls each future once before it spawns a task for it. Most reads are complete by then, and need
/// no task and no wake-up.
///
/// tokio's cooperative budget limits how many calls one connection completes inline before others
/// have their turn.
#[derive(Debug, Clone, Copy)]
pub struct InlineExecutor;

impl<F> Executor<F> for InlineExecutor
where
    F: Future + Send + 'static,
    F::Output: Send,
{
    fn execute(&self, future: F) {
        // All futures with the same result have the same type from here on, so tokio's code for
        // tasks is compiled once.
        let mut future: Pin<Box<dyn Future<Output = F::Output> + Send>> = Box::pin(future);
        // This poll registers no waker, because the new task polls the future again.
        let mut context = Context::from_waker(Waker::noop());
        if let Poll::Ready(turn) = coop::poll_proceed(&mut context) {
            turn.made_progress();
            if future.as_mut().poll(&mut context).is_ready() {
                return;
            }
        }
        tokio::spawn(timed(future));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    fn run(test: impl Future<Output = ()>) {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.enable_all().build().unwrap().block_on(test);
    }

    #[test]
    fn a_future_that_waits_continues_as_a_task() {
        run(async {
            let (sender, receiver) = tokio::sync::oneshot::channel();
            let (done, is_done) = tokio::sync::oneshot::channel();
            InlineExecutor.execute(async move { done.send(receiver.await.unwrap()).unwrap() });
            sender.send(7).unwrap();
            assert_eq!(is_done.await, Ok(7));
        });
    }

    /// Other tasks run before a connection has answered thousands of calls.
    #[test]
    fn many_calls_do_not_delay_other_tasks() {
        run(async {
            const CALLS: usize = 10_000;
            let answered = Arc::new(AtomicUsize::new(0));
            let connection = tokio::spawn({
                let answered = answered.clone();
                async move {
                    for _ in 0..CALLS {
                        let answered = answered.clone();
                        InlineExecutor.execute(async move {
                            answered.fetch_add(1, Ordering::Relaxed);
                        });
                    }
                }
            });
            tokio::task::yield_now().await;
            let seen = answered.load(Ordering::Relaxed);
            assert!((1..CALLS).contains(&seen), "{seen}");
            connection.await.unwrap();
            while answered.load(Ordering::Relaxed) < CALLS {
                tokio::task::yield_now().await;
            }
        });
    }
}
