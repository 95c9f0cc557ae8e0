//! When a request has last moved bytes.
//!
//! `object_store` lies between the code that waits for a request and the HTTP client that sees its
//! bytes, and passes nothing on for parts and lists. So the two meet in a value of their task.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

tokio::task_local! {
    static CURRENT: Activity;
}

/// The activity of one attempt. Clones share it.
#[derive(Clone)]
pub(crate) struct Activity {
    times: Arc<Mutex<Times>>,
    /// A firewall that has forgotten one connection may have forgotten the idle ones too.
    pub(super) needs_new_connection: bool,
}

struct Times {
    last: Instant,
    longest_silence: Option<Duration>,
}

impl Activity {
    pub(crate) fn new(needs_new_connection: bool) -> Activity {
        let times = Times {
            last: Instant::now(),
            longest_silence: None,
        };
        Activity {
            times: Arc::new(Mutex::new(times)),
            needs_new_connection,
        }
    }

    /// That of the attempt which this task is making.
    pub(crate) fn current() -> Activity {
        let current = CURRENT.try_with(Activity::clone);
        current.unwrap_or_else(|_| Activity::new(false))
    }

    /// Notes that bytes have moved.
    pub(crate) fn note(&self) {
        let (now, mut times) = (Instant::now(), self.times.lock());
        times.longest_silence = times.longest_silence.max(Some(now - times.last));
        times.last = now;
    }

    /// The longest wait that has ended with bytes.
    pub(crate) fn longest_silence(&self) -> Option<Duration> {
        self.times.lock().longest_silence
    }

    /// Makes an attempt, which may take any time. Drops it when no bytes have moved for `limit`.
    pub(crate) async fn watch<T>(
        &self,
        limit: Duration,
        attempt: impl Future<Output = T>,
    ) -> Option<T> {
        let mut attempt = std::pin::pin!(CURRENT.scope(self.clone(), attempt));
        loop {
            let last = self.times.lock().last;
            match tokio::time::timeout_at(last + limit, &mut attempt).await {
                Ok(outcome) => return Some(outcome),
                Err(_) if self.times.lock().last == last => return None,
                Err(_) => {}
            }
        }
    }
}
