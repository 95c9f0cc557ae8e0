//! Which events wake a runtime.

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use ferrod_watch::{Event, EventKind, Revision};

use super::*;

fn push(queue: &CompletionQueue, key: &'static str, row_bytes: usize) {
    let event = Event::new(EventKind::Create, key.into(), vec![0; row_bytes].into());
    queue.push_events(&[Arc::new(EventBatch::new(Revision(2), vec![event]))], 0);
}

/// The number of revisions that the runtime gets, if it was woken.
fn taken(queue: &CompletionQueue) -> Poll<usize> {
    let taken = pin!(queue.take()).poll(&mut Context::from_waker(Waker::noop()));
    taken.map(|completions| completions.events.len())
}

fn without_watchers() -> CompletionQueue {
    let queue = CompletionQueue::default();
    queue.watch_nothing();
    queue
}

#[test]
fn unwatched_events_wait_for_a_new_watcher_a_watched_event_or_a_compaction() {
    let queue = without_watchers();
    push(&queue, "a", 1);
    assert_eq!(taken(&queue), Poll::Pending);
    queue.watch(&KeyRange::Key("a".into()));
    assert_eq!(taken(&queue), Poll::Ready(1));
    push(&queue, "b", 1);
    assert_eq!(taken(&queue), Poll::Pending);
    push(&queue, "a", 1);
    assert_eq!(taken(&queue), Poll::Ready(2));
    for expected in [Poll::Ready(0), Poll::Pending] {
        queue.push_events(&[], 2);
        assert_eq!(taken(&queue), expected);
    }
}

#[test]
fn few_unwatched_events_wait() {
    let queue = without_watchers();
    for (count, row_bytes) in [(WAITING_EVENTS_MAX + 1, 1), (2, WAITING_BYTES_MAX / 3)] {
        for _ in 0..count {
            assert_eq!(taken(&queue), Poll::Pending);
            push(&queue, "a", row_bytes);
        }
        assert_eq!(taken(&queue), Poll::Ready(count));
    }
}

#[test]
fn all_events_wake_a_runtime_that_names_no_keys() {
    let queue = CompletionQueue::default();
    push(&queue, "a", 1);
    assert_eq!(taken(&queue), Poll::Ready(1));
}
