//! Work on a thread of its own, whose result is polled.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::task::Poll;

use ferrod_env::background;

pub(super) struct Job<T> {
    result: Receiver<T>,
    is_wanted: Arc<AtomicBool>,
}

impl<T: Send + 'static> Job<T> {
    /// `work` can ask whether its result is still wanted.
    pub(super) fn start(work: impl FnOnce(&dyn Fn() -> bool) -> T + Send + 'static) -> Job<T> {
        let (tell, result) = mpsc::channel();
        let is_wanted = Arc::new(AtomicBool::new(true));
        let flag = is_wanted.clone();
        drop(background::run("backup-full", move || {
            let _stopped = tell.send(work(&|| flag.load(Ordering::Relaxed)));
        }));
        Job { result, is_wanted }
    }

    /// There is no result if the thread could not be started.
    pub(super) fn poll(&self) -> Poll<Option<T>> {
        match self.result.try_recv() {
            Err(TryRecvError::Empty) => Poll::Pending,
            ended => Poll::Ready(ended.ok()),
        }
    }

    pub(super) fn abandon(&self) {
        self.is_wanted.store(false, Ordering::Relaxed);
    }

    pub(super) fn is_wanted(&self) -> bool {
        self.is_wanted.load(Ordering::Relaxed)
    }

    pub(super) fn join(self) {
        self.result.iter().for_each(drop);
    }
}
