//! Sessions: leases that are renewed in the background, and end with their process.

mod calls;

use std::time::Duration;

use bytes::Bytes;
use ferrod_concurrency::QueuePlace;
use ferrod_proto::etcdserverpb::ResponseHeader;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;

pub(crate) use calls::SessionCalls;

use crate::{Client, Error};

/// A lease that is renewed in the background, so that the keys attached to it exist for as long as
/// this process works.
///
/// If the process ends without [`LeaseSession::close`], the keys are deleted when the TTL has
/// passed.
pub struct LeaseSession {
    client: Client,
    lease: i64,
    renewal: JoinHandle<()>,
    /// Closed when the lease is lost.
    alive: watch::Receiver<()>,
}

impl LeaseSession {
    /// Grants a lease for `ttl` seconds and begins to renew it.
    pub async fn open(client: &Client, ttl: i64) -> Result<LeaseSession, Error> {
        let before = Instant::now();
        let granted = client.lease_grant(ttl, 0).await?;
        let expiry = before + Duration::from_secs(granted.ttl.unsigned_abs());
        let (alive, receiver) = watch::channel(());
        let mut keep_alive = client.keep_alive(granted.id).expiring_at(expiry);
        let renewal = tokio::spawn(async move {
            while let Ok(Some(_)) = keep_alive.next().await {}
            drop(alive);
        });
        Ok(LeaseSession {
            client: client.clone(),
            lease: granted.id,
            renewal,
            alive: receiver,
        })
    }

    /// The id of the lease.
    pub fn lease(&self) -> i64 {
        self.lease
    }

    /// Waits until the lease is lost: it was revoked, or could not be renewed in time.
    pub async fn expired(&self) {
        // No value is ever sent, so this returns when the sender is dropped.
        let _ = self.alive.clone().changed().await;
    }

    /// Revokes the lease, which deletes its keys: all locks are released, and leaders resign.
    pub async fn close(self) -> Result<(), Error> {
        self.renewal.abort();
        self.client.lease_revoke(self.lease).await?;
        Ok(())
    }

    pub(crate) fn calls(&self) -> SessionCalls {
        SessionCalls(self.client.clone())
    }

    /// Joins a queue with this value, waits for its head, and returns the header of the response
    /// that showed the session there.
    ///
    /// If the session is in the queue already, it keeps its place, and its value is replaced.
    ///
    /// # Errors
    /// [`Error::SessionExpired`], and errors of the calls. The key then stays in the queue until
    /// [`LeaseSession::leave`].
    pub(crate) async fn reach_head(
        &self,
        place: &mut QueuePlace,
        value: Bytes,
    ) -> Result<ResponseHeader, Error> {
        let calls = self.calls();
        let header = async {
            let joined = place.campaign(&calls, value).await?;
            if joined.is_head {
                return Ok(Some(joined.header));
            }
            place.wait(&calls).await
        };
        tokio::select! {
            biased;
            header = header => header?.ok_or(Error::SessionExpired),
            () = self.expired() => Err(Error::SessionExpired),
        }
    }

    /// Leaves a queue, whether or not the head was reached.
    pub(crate) async fn leave(&self, place: &QueuePlace) -> Result<(), Error> {
        // The key contains the lease of this session, so it belongs to no other. It may exist
        // although joining has failed.
        self.calls().delete(place.key().clone()).await
    }
}

impl Drop for LeaseSession {
    fn drop(&mut self) {
        self.renewal.abort();
    }
}
