//! A queue with many senders and one receiver, which sleeps while the queue is empty.
//!
//! The receiver parks at once. A channel that first spins and yields is faster on idle cores, but
//! on a busy machine each yield gives a whole time slice to another process: with two compilers
//! running, one caller's puts took 0.3 ms in the median and 5 ms in a sixth of all cases.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use crossbeam_queue::SegQueue;
use crossbeam_utils::sync::{Parker, Unparker};

/// The sending end. Sending costs a push, and a wake-up only if the receiver sleeps.
pub(crate) struct QueueSender<T> {
    shared: Arc<Shared<T>>,
}

/// The receiving end. Items of one sender stay in order.
pub(crate) struct QueueReceiver<T> {
    shared: Arc<Shared<T>>,
    parker: Parker,
}

struct Shared<T> {
    items: SegQueue<T>,
    sleeper: Unparker,
    senders: AtomicUsize,
    receiver_gone: AtomicBool,
}

/// The receiver was dropped. Returns the item.
#[derive(Debug)]
pub(crate) struct Disconnected<T>(pub(crate) T);

/// Makes a queue.
pub(crate) fn queue<T>() -> (QueueSender<T>, QueueReceiver<T>) {
    let parker = Parker::new();
    let shared = Arc::new(Shared {
        items: SegQueue::new(),
        sleeper: parker.unparker().clone(),
        senders: AtomicUsize::new(1),
        receiver_gone: AtomicBool::new(false),
    });
    (
        QueueSender {
            shared: shared.clone(),
        },
        QueueReceiver { shared, parker },
    )
}

impl<T> QueueSender<T> {
    /// Sends an item. It may be lost if the receiver is dropped at the same time.
    pub(crate) fn send(&self, item: T) -> Result<(), Disconnected<T>> {
        self.send_or_take(item, || false)
    }

    /// As [`QueueSender::send`]. If no other item waits, `take` may take this one in the receiver's
    /// place, and returns whether the receiver can sleep on.
    pub(crate) fn send_or_take(
        &self,
        item: T,
        take: impl FnOnce() -> bool,
    ) -> Result<(), Disconnected<T>> {
        if self.shared.receiver_gone.load(Ordering::Acquire) {
            return Err(Disconnected(item));
        }
        let is_alone = self.shared.items.is_empty();
        self.shared.items.push(item);
        if !(is_alone && take()) {
            self.shared.sleeper.unpark();
        }
        Ok(())
    }
}

impl<T> Clone for QueueSender<T> {
    fn clone(&self) -> QueueSender<T> {
        self.shared.senders.fetch_add(1, Ordering::Relaxed);
        QueueSender {
            shared: self.shared.clone(),
        }
    }
}

impl<T> Drop for QueueSender<T> {
    fn drop(&mut self) {
        if self.shared.senders.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.shared.sleeper.unpark();
        }
    }
}

impl<T> QueueReceiver<T> {
    /// Takes the next item, if there is one.
    pub(crate) fn try_recv(&self) -> Option<T> {
        self.shared.items.pop()
    }

    /// Whether there are no items.
    pub(crate) fn is_empty(&self) -> bool {
        self.shared.items.is_empty()
    }

    /// Sleeps until there is an item, or all senders are dropped. May return earlier.
    pub(crate) fn sleep(&self) {
        if self.is_empty() && !self.is_abandoned() {
            self.parker.park();
        }
    }

    /// As [`QueueReceiver::sleep`], but returns after about `timeout` at the latest.
    pub(crate) fn wait(&self, timeout: Duration) {
        if self.is_empty() && !self.is_abandoned() {
            self.parker.park_timeout(timeout);
        }
    }

    /// Returns what senders wake, for a thread that sleeps while others use the receiver. The
    /// receiver itself must not sleep afterwards.
    pub(crate) fn take_parker(&mut self) -> Parker {
        std::mem::take(&mut self.parker)
    }

    /// Whether all senders are dropped. There may still be items.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.shared.senders.load(Ordering::Acquire) == 0
    }
}

impl<T> Drop for QueueReceiver<T> {
    fn drop(&mut self) {
        self.shared.receiver_gone.store(true, Ordering::Release);
        // The remaining items may own channels whose receivers wait for an answer.
        while self.try_recv().is_some() {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_come_in_order_and_the_end_is_seen() {
        let (sender, receiver) = queue();
        let other = sender.clone();
        let thread = std::thread::spawn(move || {
            for i in 0..10_000 {
                other.send(i).unwrap();
            }
        });
        drop(sender);
        let mut all: Vec<u32> = Vec::new();
        while !(receiver.is_abandoned() && receiver.is_empty()) {
            all.extend(receiver.try_recv());
            receiver.sleep();
        }
        assert_eq!(all, (0..10_000).collect::<Vec<_>>());
        thread.join().unwrap();
        assert!(receiver.is_abandoned());
    }

    #[test]
    fn a_sender_learns_that_the_receiver_is_gone() {
        let (sender, receiver) = queue();
        sender.send(1).unwrap();
        drop(receiver);
        let Err(Disconnected(2)) = sender.send(2) else {
            panic!("it was taken")
        };
    }

    #[test]
    fn a_wait_ends_by_an_item_that_is_there() {
        let (sender, receiver) = queue();
        sender.send(()).unwrap();
        receiver.wait(Duration::from_secs(3600));
        assert!(!receiver.is_empty());
    }
}
