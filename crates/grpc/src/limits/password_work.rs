//! Hashes and compares passwords, on a few threads.
//!
//! Each time takes tens of milliseconds of a processor, on purpose. So a client that guesses
//! passwords delays no other requests, and hardly the logins of others:
//!
//! - A connection gets only one thread at a time, and a call that waits too long fails.
//! - Clients at an address that has sent a wrong password wait for each other before they wait for
//!   a thread. So however many there are, they use one thread, and a login from elsewhere waits for
//!   one of them at most.
//! - A password that was right before needs no thread, so clients that connect again are not
//!   affected at all.
//!
//! A wrong password and an unknown user take the same time. Only if the cost of hashing was
//! changed, users with an older hash differ.

use std::collections::HashSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use ferrod_auth::{PasswordHash, Passwords};
use ferrod_proto::ApiError;
use ferrod_requests::RequestError;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::limits::connection::ConnectionLimits;

/// Limit of remembered addresses. Above it, all are forgotten.
const GUESSERS_MAX: usize = 10_000;

/// Hashes and compares passwords.
pub struct PasswordWork {
    passwords: Arc<Passwords>,
    permits: Arc<Semaphore>,
    /// Limit of waiting for a permit.
    patience: Duration,
    /// Where the last password that needed a thread was wrong.
    guessers: Mutex<HashSet<Origin>>,
    /// The only permit with which they may wait for one of `permits`.
    guessers_permit: Arc<Semaphore>,
}

/// The address of a client, or the beginning of an IPv6 address, of which one site has very many.
/// `None` for a unix socket.
type Origin = Option<IpAddr>;

/// A thread may outlive the call for a moment, so it keeps the permits.
struct Permits {
    _of_connection: OwnedSemaphorePermit,
    _of_guessers: Option<OwnedSemaphorePermit>,
    _shared: OwnedSemaphorePermit,
}

impl PasswordWork {
    /// Uses at most `threads` at a time. Calls wait at most for `patience`.
    pub fn new(passwords: Passwords, threads: usize, patience: Duration) -> PasswordWork {
        PasswordWork {
            passwords: Arc::new(passwords),
            permits: Arc::new(Semaphore::new(threads.max(1))),
            patience,
            guessers: Mutex::default(),
            guessers_permit: Arc::new(Semaphore::new(1)),
        }
    }

    /// Hashes a new password.
    ///
    /// # Errors
    /// `request timed out` or `server stopped`. The inner error is that of [`Passwords::hash`].
    pub(crate) async fn hash(
        &self,
        limits: &ConnectionLimits,
        password: String,
    ) -> Result<Result<PasswordHash, ferrod_auth::Error>, RequestError> {
        let permits = self.permits(limits).await?;
        let hash = move |passwords: &Passwords| passwords.hash(&password);
        self.run(permits, hash).await
    }

    /// Whether a password is right. `hash` is that of the user; `None` if there is no such user,
    /// which takes the same time.
    ///
    /// # Errors
    /// `request timed out` or `server stopped`.
    pub(crate) async fn verify(
        &self,
        limits: &ConnectionLimits,
        hash: Option<PasswordHash>,
        password: String,
    ) -> Result<bool, RequestError> {
        let was_right = |hash: &PasswordHash| self.passwords.is_verified(hash, &password);
        if hash.as_ref().is_some_and(was_right) {
            return Ok(true);
        }
        let permits = self.permits(limits).await?;
        // If many clients of a user log in at the same time, the others find the result of the
        // first.
        if hash.as_ref().is_some_and(was_right) {
            return Ok(true);
        }
        let verify = move |passwords: &Passwords| passwords.verify(hash.as_ref(), &password);
        let is_right = self.run(permits, verify).await?;
        self.remember(origin(limits.remote), is_right);
        Ok(is_right)
    }

    fn remember(&self, origin: Origin, is_right: bool) {
        let mut guessers = self.guessers.lock();
        if is_right {
            guessers.remove(&origin);
            return;
        }
        if guessers.len() >= GUESSERS_MAX {
            guessers.clear();
        }
        guessers.insert(origin);
    }

    async fn permits(&self, limits: &ConnectionLimits) -> Result<Permits, RequestError> {
        let waited = tokio::time::timeout(self.patience, self.wait(limits)).await;
        waited.unwrap_or(Err(ApiError::Timeout.into()))
    }

    async fn wait(&self, limits: &ConnectionLimits) -> Result<Permits, RequestError> {
        let origin = origin(limits.remote);
        let is_guesser = || self.guessers.lock().contains(&origin);
        let of_connection = acquire(&limits.passwords).await?;
        let shared = acquire(&self.permits).await?;
        if !is_guesser() {
            return Ok(Permits {
                _of_connection: of_connection,
                _of_guessers: None,
                _shared: shared,
            });
        }
        drop(shared);
        let of_guessers = acquire(&self.guessers_permit).await?;
        Ok(Permits {
            _of_connection: of_connection,
            _of_guessers: Some(of_guessers),
            _shared: acquire(&self.permits).await?,
        })
    }

    async fn run<R: Send + 'static>(
        &self,
        permits: Permits,
        work: impl FnOnce(&Passwords) -> R + Send + 'static,
    ) -> Result<R, RequestError> {
        let passwords = self.passwords.clone();
        // The permits return with the result, so that later calls cannot overtake a thread that is
        // preempted between its work and its answer.
        let done = tokio::task::spawn_blocking(move || (work(&passwords), permits));
        let (result, _permits) = done.await.map_err(|_| ApiError::Stopped)?;
        Ok(result)
    }
}

async fn acquire(permits: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, RequestError> {
    let permit = permits.clone().acquire_owned().await;
    permit.map_err(|_| ApiError::Stopped.into())
}

fn origin(remote: Option<SocketAddr>) -> Origin {
    const SITE_MASK: u128 = u128::MAX << 80;
    remote.map(|remote| match remote.ip() {
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() & SITE_MASK).into()),
        address => address,
    })
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures_util::FutureExt;
    use futures_util::future::{join, join_all};

    use super::*;
    use crate::limits::connection::MemberLimits;

    fn connection_from(address: &str) -> ConnectionLimits {
        let remote = SocketAddr::new(address.parse().unwrap(), 1);
        ConnectionLimits::new(Some(remote), &MemberLimits::new(1))
    }

    fn work(patience: Duration) -> (PasswordWork, PasswordHash) {
        let passwords = Passwords::new(4).unwrap();
        let hash = passwords.hash("right").unwrap();
        (PasswordWork::new(passwords, 1, patience), hash)
    }

    /// covers: S-09
    #[tokio::test]
    async fn a_login_from_elsewhere_overtakes_guesses() {
        let (work, hash) = work(Duration::from_secs(600));
        let guesses = Cell::new(0);
        let guess = async |from| {
            let (limits, hash) = (connection_from(from), Some(hash.clone()));
            let guessed = work.verify(&limits, hash, "wrong".to_owned()).await;
            assert!(!guessed.unwrap());
            guesses.set(guesses.get() + 1);
        };
        let other = connection_from("10.0.0.2");
        let log_in = || work.verify(&other, Some(hash.clone()), "right".to_owned());
        guess("2001:db8:1:2::3").await;
        let login = async {
            assert!(log_in().await.unwrap());
            guesses.get()
        };
        let guessers = (0..100).map(|_| guess("2001:db8:1:4::5"));
        let (_, before) = join(join_all(guessers), login).await;
        assert!(before <= 3, "{before} guesses came first");

        // No thread is needed the second time.
        let _all_threads = work.permits.clone().try_acquire_owned().unwrap();
        assert!(log_in().now_or_never().unwrap().unwrap());
    }

    /// covers: S-09
    #[tokio::test]
    async fn a_connection_gets_one_thread_and_does_not_wait_for_ever() {
        let (work, hash) = work(Duration::ZERO);
        let limits = connection_from("10.0.0.1");
        let login = || work.verify(&limits, Some(hash.clone()), "right".to_owned());
        let busy = limits.passwords.clone().try_acquire_owned().unwrap();
        let refused = login().await.unwrap_err();
        assert!(matches!(refused, RequestError::Api(ApiError::Timeout)));
        drop(busy);
        assert!(login().await.unwrap());
    }
}
