//! Locks.

use bytes::Bytes;
use ferrod_concurrency::QueuePlace;
use ferrod_proto::etcdserverpb::{Compare, ResponseHeader};

use crate::{Error, LeaseSession};

/// A lock among sessions, in the order in which they asked for it. It works together with `Mutex`
/// of the official client.
///
/// A process that hangs loses the lock when its lease expires, and does not know it. To keep it
/// from interfering with the next holder, add [`Lock::held`] to the transactions that need the
/// lock, and send [`Lock::fencing_token`] to everything else that must be protected.
pub struct Lock<'a> {
    session: &'a LeaseSession,
    place: QueuePlace,
}

impl<'a> Lock<'a> {
    pub(crate) fn new(session: &'a LeaseSession, name: &[u8]) -> Lock<'a> {
        let place = QueuePlace::new(name, session.lease());
        Lock { session, place }
    }

    /// Waits for the lock. Returns the header of the response that confirmed it.
    ///
    /// If the future is dropped, the session keeps its place among those that wait; call
    /// [`Lock::release`] to leave.
    ///
    /// # Errors
    /// [`Error::SessionExpired`] if the lease was lost, and errors of the calls.
    pub async fn acquire(&mut self) -> Result<ResponseHeader, Error> {
        let session = self.session;
        session.reach_head(&mut self.place, Bytes::new()).await
    }

    /// Releases the lock, or stops waiting for it.
    pub async fn release(&mut self) -> Result<(), Error> {
        self.session.leave(&self.place).await
    }

    /// The key that stands for this session.
    pub fn key(&self) -> &Bytes {
        self.place.key()
    }

    /// A comparison for transactions, true as long as the acquired lock is held.
    pub fn held(&self) -> Compare {
        self.place.still_queued()
    }

    /// A number that is higher for each next holder of the lock: the revision at which its key was
    /// created. Negative before [`Lock::acquire`].
    ///
    /// A resource outside the key space is safe from earlier holders if it remembers the highest
    /// token, and refuses lower ones.
    pub fn fencing_token(&self) -> i64 {
        self.place.created_at()
    }
}

impl LeaseSession {
    /// A lock among all sessions that use this name. It is not taken before [`Lock::acquire`].
    pub fn lock(&self, name: impl AsRef<[u8]>) -> Lock<'_> {
        Lock::new(self, name.as_ref())
    }
}
