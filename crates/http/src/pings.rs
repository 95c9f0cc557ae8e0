//! Ends connections whose clients send too many pings, as Go's gRPC library does for etcd.
//!
//! A ping costs little, but thousands of idle clients with short intervals keep a server busy. gRPC
//! clients double their interval when a connection ends for this reason.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use hyper::body::{Body, Frame, SizeHint};
use tokio::time::Instant;

/// Minimum interval of pings on a connection without calls.
const IDLE_INTERVAL_MIN: Duration = Duration::from_secs(2 * 60 * 60);
/// Number of early pings that are tolerated.
const EARLY_MAX: u32 = 2;
/// The length of the frame that answers a ping.
const ANSWER_BYTES: isize = 17;

/// The activity of a connection that decides how many pings are allowed.
#[derive(Debug, Default)]
pub struct Activity {
    /// Calls whose response is not complete yet.
    open_calls: AtomicUsize,
}

/// Limits the pings of one client.
#[derive(Debug)]
pub struct PingLimit {
    activity: Arc<Activity>,
    interval_min: Duration,
    last: Option<Instant>,
    early: u32,
    /// What was written since the last ping, less the answers to pings.
    sent_bytes: isize,
}

impl PingLimit {
    /// `interval_min` applies while there are calls.
    #[must_use]
    pub fn new(interval_min: Duration, activity: Arc<Activity>) -> PingLimit {
        PingLimit {
            activity,
            interval_min,
            last: None,
            early: 0,
            sent_bytes: 0,
        }
    }

    /// Notes a write to the socket.
    pub(crate) fn note_sent(&mut self, bytes: usize) {
        self.sent_bytes = self.sent_bytes.saturating_add_unsigned(bytes);
    }

    /// Notes a ping. Returns whether the connection must end.
    pub(crate) fn receive(&mut self, now: Instant) -> bool {
        let last = self.last.replace(now);
        // Clients measure their connection with a ping whenever data arrive.
        let follows_data = self.sent_bytes > 0;
        self.sent_bytes = self.sent_bytes.min(0) - ANSWER_BYTES;
        if follows_data {
            self.early = 0;
            return false;
        }
        let interval_min = match self.activity.open_calls.load(Ordering::Relaxed) {
            0 => IDLE_INTERVAL_MIN,
            _ => self.interval_min,
        };
        let is_early = last.is_some_and(|last| now < last + interval_min);
        self.early += u32::from(is_early);
        self.early > EARLY_MAX
    }
}

/// Counts a call until its response is complete.
#[derive(Debug)]
pub struct OpenCall(Arc<Activity>);

impl OpenCall {
    /// Counts a call that begins.
    #[must_use]
    pub fn begin(activity: &Arc<Activity>) -> OpenCall {
        activity.open_calls.fetch_add(1, Ordering::Relaxed);
        OpenCall(activity.clone())
    }

    /// Sends the response.
    pub fn respond<B>(self, body: B) -> CountedBody<B> {
        CountedBody { body, _call: self }
    }
}

impl Drop for OpenCall {
    fn drop(&mut self) {
        self.0.open_calls.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The body of a response whose call counts as open.
#[derive(Debug)]
pub struct CountedBody<B> {
    body: B,
    _call: OpenCall,
}

impl<B: Body + Unpin> Body for CountedBody<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Self::Data>, Self::Error>>> {
        Pin::new(&mut self.body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIN: Duration = Duration::from_secs(5);

    /// Sends pings at this interval until the connection ends, at most 20. `sent` tells the bytes of
    /// responses before each.
    fn pings_until_end(
        interval: Duration,
        activity: &Arc<Activity>,
        sent: impl Fn(usize) -> usize,
    ) -> usize {
        let mut now = Instant::now();
        let mut pings = PingLimit::new(MIN, activity.clone());
        let ends = |number: &usize| {
            pings.note_sent(sent(*number));
            now += interval;
            let ends = pings.receive(now);
            pings.note_sent(ANSWER_BYTES.unsigned_abs());
            ends
        };
        (1..=20).find(ends).unwrap_or(20)
    }

    #[test]
    fn the_third_early_ping_ends_the_connection() {
        let activity = Arc::default();
        let _call = OpenCall::begin(&activity);
        let nothing = |_| 0;
        assert_eq!(pings_until_end(MIN / 2, &activity, nothing), 4);
        assert_eq!(pings_until_end(MIN, &activity, nothing), 20);
    }

    #[test]
    fn without_calls_there_are_hardly_any_pings() {
        let activity = Arc::default();
        let nothing = |_| 0;
        assert_eq!(pings_until_end(MIN, &activity, nothing), 4);
        assert_eq!(pings_until_end(IDLE_INTERVAL_MIN, &activity, nothing), 20);
    }

    #[test]
    fn pings_after_a_response_are_allowed() {
        let activity = Arc::default();
        assert_eq!(pings_until_end(MIN / 5, &activity, |_| 10), 20);
        let only_at_first = |number| if number < 9 { 1 << 20 } else { 0 };
        assert_eq!(pings_until_end(MIN / 5, &activity, only_at_first), 11);
    }
}
