//! Requests on a simulated clock.

use object_store::client::{HttpError, HttpErrorKind};
use tokio::time::sleep;

use super::*;

type Outcome = object_store::Result<()>;

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

fn failure(source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Outcome {
    let source = source.into();
    Err(object_store::Error::Generic { store: "", source })
}

async fn status(answer: &str) -> Outcome {
    failure(format!("Server returned non-2xx status code: {answer}"))
}

async fn disconnected() -> Outcome {
    failure(HttpError::new_boxed(HttpErrorKind::Unknown, "reset".into()))
}

/// Moves bytes after each pause.
async fn answer(pause: u64, steps: u32) -> Outcome {
    for _ in 0..steps {
        sleep(seconds(pause)).await;
        Activity::current().note();
    }
    Ok(())
}

fn bucket() -> Arc<Retries> {
    Retries::new(Secrets::of(&[].into()), true)
}

/// Whether a request succeeds, with its attempts and seconds.
async fn run(
    bucket: &Arc<Retries>,
    patience: Patience,
    attempt: impl AsyncFn(u32) -> Outcome,
) -> (bool, u32, u64) {
    let (mut request, began, mut count) =
        (bucket.request("read", "a", patience), Instant::now(), 0);
    let counted = || {
        count += 1;
        attempt(count)
    };
    let is_ok = request.run(counted).await.is_ok();
    (is_ok, count, began.elapsed().as_secs())
}

#[tokio::test(start_paused = true)]
async fn only_a_bucket_that_has_answered_is_waited_for() {
    let (bucket, away) = (bucket(), async |_| disconnected().await);
    assert_eq!(run(&bucket, Patience::Long, away).await, (false, 5, 1));
    run(&bucket, Patience::Long, async |_| Ok(())).await;
    assert!(matches!(
        run(&bucket, Patience::Long, away).await,
        (false, _, 300..305)
    ));
    assert_eq!(run(&bucket, Patience::Brief, away).await, (false, 5, 1));
    bucket.hurry();
    assert!(matches!(
        run(&bucket, Patience::Long, away).await,
        (false, _, 8..13)
    ));
}

#[tokio::test(start_paused = true)]
async fn only_failures_that_pass_are_repeated() {
    for answer in ["500", "502", "503", "429", "400: <Code>RequestTimeout"] {
        let outcome = run(&bucket(), Patience::Long, async |_| status(answer).await).await;
        assert!(matches!(outcome, (false, _, 300..305)), "{answer}");
    }
    for answer in ["400", "403", "404", "416", "501", "507"] {
        let outcome = run(&bucket(), Patience::Long, async |_| status(answer).await).await;
        assert_eq!(outcome, (false, 1, 0), "{answer}");
    }
}

#[tokio::test(start_paused = true)]
async fn silence_ends_an_attempt_and_slowness_does_not() {
    let hangs_once = async |count| answer(if count == 1 { 999 } else { 0 }, 1).await;
    assert_eq!(
        run(&bucket(), Patience::Brief, hangs_once).await,
        (true, 2, 3)
    );
    let trickles = async |_| answer(2, 300).await;
    assert_eq!(
        run(&bucket(), Patience::Brief, trickles).await,
        (true, 1, 600)
    );
    let hangs = async |_| answer(999, 1).await;
    assert_eq!(run(&bucket(), Patience::Brief, hangs).await, (false, 4, 45));

    let (bucket, is_late) = (bucket(), async |_| answer(20, 1).await);
    assert_eq!(run(&bucket, Patience::Brief, is_late).await, (true, 4, 41));
    assert_eq!(run(&bucket, Patience::Brief, is_late).await, (true, 1, 20));
    for _ in 0..20 {
        run(&bucket, Patience::Brief, async |_| answer(0, 1).await).await;
    }
    assert_eq!(
        run(&bucket, Patience::Brief, hangs_once).await,
        (true, 2, 3)
    );
}

#[tokio::test(start_paused = true)]
async fn trouble_is_reported_while_any_request_has_it() {
    let (bucket, (tell, told)) = (bucket(), std::sync::mpsc::channel());
    let observer = move |trouble: Option<&Error>| tell.send(trouble.is_some()).unwrap();
    assert!(bucket.observer.set(Box::new(observer)).is_ok());
    let fails = |times| {
        run(&bucket, Patience::Long, async move |count| {
            match count <= times {
                true => status("503").await,
                false => Ok(()),
            }
        })
    };
    fails(5).await;
    assert_eq!(told.try_iter().count(), 0);
    tokio::join!(fails(6), fails(8));
    assert_eq!(
        Vec::from_iter(told.try_iter()),
        [true, true, true, true, false]
    );
}
