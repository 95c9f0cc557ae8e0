//! Repeats a request. Each attempt is signed anew, which the retries of `object_store` are not.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::backoff::{Backoff, LONG_SILENCE, Patience, SILENCE};
use super::failure::{FailedAttempt, FailureKind};
use crate::error::Error;
use crate::provider::Activity;
use crate::secrets::Secrets;

/// A request that fails again so long after its first failure is in trouble.
const TROUBLE_AFTER: Duration = Duration::from_secs(2);

type Observer = Box<dyn Fn(Option<&Error>) + Send + Sync>;

/// What the requests to one bucket share.
pub(super) struct Retries {
    secrets: Secrets,
    /// A directory shows no activity, and a second attempt would wait behind the first.
    is_remote: bool,
    pub(super) observer: OnceLock<Observer>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Until then, the endpoint may be wrong.
    has_answered: bool,
    is_hurried: bool,
    /// The longest silence in the recent attempts that succeeded. With it, not each request has to
    /// find out that the network is slow.
    usual_silence: Duration,
    requests_in_trouble: usize,
    is_trouble_reported: bool,
}

impl Retries {
    pub(super) fn new(secrets: Secrets, is_remote: bool) -> Arc<Retries> {
        Arc::new(Retries {
            secrets,
            is_remote,
            observer: OnceLock::new(),
            state: Mutex::default(),
        })
    }

    pub(super) fn hurry(&self) {
        self.state.lock().is_hurried = true;
    }

    /// The verb and the name are for errors.
    pub(super) fn request(
        self: &Arc<Self>,
        verb: &'static str,
        name: &str,
        patience: Patience,
    ) -> Request {
        Request {
            retries: self.clone(),
            verb,
            name: name.to_owned(),
            patience,
            silence: SILENCE,
            backoff: Backoff::default(),
            first_failure: None,
            is_in_trouble: false,
            is_listed: false,
        }
    }

    fn report(&self, trouble: Option<&Error>) {
        if let Some(observer) = self.observer.get() {
            observer(trouble);
        }
    }
}

/// A request with its attempts. After a success it can be used for the next one.
pub(super) struct Request {
    retries: Arc<Retries>,
    verb: &'static str,
    name: String,
    patience: Patience,
    silence: Duration,
    backoff: Backoff,
    first_failure: Option<Instant>,
    is_in_trouble: bool,
    is_listed: bool,
}

impl Request {
    /// Lets the first attempt move no bytes for so long.
    pub(super) fn silent_for(mut self, silence: Duration) -> Request {
        self.silence = silence;
        self
    }

    /// Some services list a file a moment before all their servers have it.
    pub(super) fn of_listed(mut self, is_listed: bool) -> Request {
        self.is_listed = is_listed && self.retries.is_remote;
        self
    }

    /// Makes attempts until one succeeds, or no further one is worth it.
    pub(super) async fn run<T, F>(&mut self, mut attempt: impl FnMut() -> F) -> Result<T, Error>
    where
        F: Future<Output = object_store::Result<T>>,
    {
        loop {
            match self.attempt(attempt()).await {
                Ok(value) => return Ok(value),
                Err(failure) => self.pause_after(&failure).await?,
            }
        }
    }

    pub(super) async fn attempt<T>(
        &mut self,
        attempt: impl Future<Output = object_store::Result<T>>,
    ) -> Result<T, FailedAttempt> {
        let usual = self.retries.state.lock().usual_silence;
        let limit = self.backoff.silence_limit(self.silence).max(2 * usual);
        let activity = Activity::new(self.backoff.has_stalled());
        let outcome = match self.retries.is_remote {
            true => activity.watch(limit, attempt).await,
            false => Some(attempt.await),
        };
        let outcome = outcome.ok_or_else(|| FailedAttempt::stalled(limit))?;
        let value = outcome.map_err(|error| FailedAttempt::of(&error))?;
        self.on_success(activity.longest_silence());
        Ok(value)
    }

    /// Waits for the next attempt, or gives up.
    pub(super) async fn pause_after(&mut self, failure: &FailedAttempt) -> Result<(), Error> {
        let failing_for = self
            .first_failure
            .get_or_insert_with(Instant::now)
            .elapsed();
        let patience = {
            let mut state = self.retries.state.lock();
            state.has_answered |= failure.kind == FailureKind::Busy;
            match (state.has_answered, state.is_hurried) {
                (false, _) => Patience::Brief,
                (true, true) => Patience::Hurried,
                (true, false) => self.patience,
            }
        };
        let (kind, patience) = match failure.kind {
            FailureKind::Missing if self.is_listed => (FailureKind::Busy, Patience::Brief),
            kind => (kind, patience),
        };
        let pause = self.backoff.after(kind, failing_for, patience);
        let pause = pause.ok_or_else(|| self.explain(failure))?;
        if failing_for >= TROUBLE_AFTER {
            self.set_trouble(true);
            self.retries.report(Some(&self.explain(failure)));
        }
        // Requests that have failed together must not return together.
        tokio::time::sleep(pause.mul_f64(1.0 - fastrand::f64() / 4.0)).await;
        Ok(())
    }

    pub(super) fn explain(&self, failure: &FailedAttempt) -> Error {
        failure.explain(self.verb, &self.name, &self.retries.secrets)
    }

    fn on_success(&mut self, longest_silence: Option<Duration>) {
        (self.backoff, self.first_failure) = (Backoff::default(), None);
        self.set_trouble(false);
        let mut state = self.retries.state.lock();
        state.has_answered = true;
        if let Some(silence) = longest_silence.filter(|_| self.silence < LONG_SILENCE) {
            state.usual_silence = silence.min(LONG_SILENCE).max(state.usual_silence * 7 / 8);
        }
        if state.requests_in_trouble == 0 && std::mem::take(&mut state.is_trouble_reported) {
            drop(state);
            self.retries.report(None);
        }
    }

    fn set_trouble(&mut self, is_in_trouble: bool) {
        let mut state = self.retries.state.lock();
        state.requests_in_trouble -= usize::from(self.is_in_trouble);
        state.requests_in_trouble += usize::from(is_in_trouble);
        state.is_trouble_reported |= is_in_trouble;
        self.is_in_trouble = is_in_trouble;
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        self.set_trouble(false);
    }
}

#[cfg(test)]
mod tests;
