//! Measures the steps of tasks. That reads the clock twice for each, and needs no timer.

use std::cell::RefCell;
use std::pin::Pin;
use std::time::Duration;

use crate::Clock;

/// Shorter steps are not reported.
const LONG: Duration = Duration::from_millis(1);

struct Stopwatch {
    clock: Box<dyn Clock>,
    report: Box<dyn Fn(Duration)>,
}

thread_local! {
    static STOPWATCH: RefCell<Option<Stopwatch>> = const { RefCell::new(None) };
}

/// From now on, `report` gets each step of a millisecond or more that a [`timed`] task takes on this
/// thread. Call this outside of tasks.
pub fn report_long_steps(clock: impl Clock + 'static, report: impl Fn(Duration) + 'static) {
    let (clock, report) = (Box::new(clock), Box::new(report));
    STOPWATCH.set(Some(Stopwatch { clock, report }));
}

/// The same task, whose steps are measured.
pub fn timed<F: Future + Unpin>(mut task: F) -> impl Future<Output = F::Output> {
    std::future::poll_fn(move |cx| {
        STOPWATCH.with_borrow(|stopwatch| {
            let Some(Stopwatch { clock, report }) = stopwatch else {
                return Pin::new(&mut task).poll(cx);
            };
            let began = clock.now();
            let polled = Pin::new(&mut task).poll(cx);
            let took = clock.now().saturating_sub(began);
            if took >= LONG {
                report(took);
            }
            polled
        })
    })
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::time::SystemTime;

    use super::*;

    thread_local!(static MICROS: Cell<u64> = const { Cell::new(0) });

    struct Manual;

    impl Clock for Manual {
        fn now(&self) -> Duration {
            Duration::from_micros(MICROS.get())
        }

        fn wall(&self) -> SystemTime {
            SystemTime::UNIX_EPOCH
        }
    }

    #[tokio::test]
    async fn each_long_step_is_reported() {
        let (tell, told) = std::sync::mpsc::channel();
        report_long_steps(Manual, move |took| tell.send(took.as_micros()).unwrap());
        let task = async {
            for micros in [5000, 900, 900, 2000] {
                MICROS.set(MICROS.get() + micros);
                tokio::task::yield_now().await;
            }
        };
        timed(Box::pin(task)).await;
        assert_eq!(Vec::from_iter(told.try_iter()), [5000, 2000]);
    }
}
