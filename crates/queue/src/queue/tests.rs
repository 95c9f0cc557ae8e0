//! Waiting, leaving and being evicted.

use std::task::Waker;

use super::*;

fn flow(caller: u8) -> Flow {
    Flow::new(&[caller], b"")
}

fn poll(waiting: &mut Waiting) -> Poll<Result<Turn, Evicted>> {
    Pin::new(waiting).poll(&mut Context::from_waker(Waker::noop()))
}

#[test]
fn a_request_that_leaves_lets_the_next_one_in() {
    let queues = Queues::new(100);
    let queue = queues.add(Capacity::of(2));
    let _running = queue.try_turn(1).unwrap();
    let [large, unnoticed, mut last] = [2, 1, 1].map(|size| queue.join(flow(0), size, 10));
    assert_eq!(queues.bytes(), 30);
    drop(large);
    assert_eq!(queues.bytes(), 10);
    assert!(last.take_turn().is_none());
    drop(unnoticed);
    assert!(last.take_turn().is_some());
}

#[test]
fn a_full_queue_evicts_from_the_largest_caller_of_any_queue() {
    let queues = Queues::new(100);
    let [writes, lists] = [(), ()].map(|()| queues.add(Capacity::of(1)));
    let _running = [&writes, &lists].map(|queue| queue.try_turn(1).unwrap());
    let mut flood = [50, 50, 0, 50].map(|bytes| writes.join(flow(0), 1, bytes));
    let mut list = lists.join(flow(1), 1, 10);
    let evicted = flood.each_mut().map(|waiting| {
        assert!(waiting.take_turn().is_none());
        matches!(poll(waiting), Poll::Ready(Err(Evicted)))
    });
    assert_eq!(evicted, [false, true, false, true]);
    assert!(poll(&mut list).is_pending());
}

#[test]
fn threads_that_give_up_at_any_point_lose_no_room() {
    let queues = Queues::new(3);
    let (queue, running) = (&queues.add(Capacity::of(2)), &AtomicU64::new(0));
    let work = move |caller| {
        for round in 0..500 {
            let mut waiting = queue.join(flow(caller), 1, 1);
            (0..round % 2).for_each(|_| std::thread::yield_now());
            if let Some(_turn) = waiting.take_turn() {
                assert!(running.fetch_add(1, Ordering::SeqCst) < 2);
                std::thread::yield_now();
                running.fetch_sub(1, Ordering::SeqCst);
            }
        }
    };
    std::thread::scope(|scope| {
        for caller in 0..8 {
            scope.spawn(move || work(caller));
        }
    });
    assert_eq!(queues.bytes(), 0);
    assert!(queue.try_turn(2).is_some());
}
