//! Elections.

use bytes::Bytes;
use ferrod_concurrency::{LeaderObserver, QueuePlace};
use ferrod_proto::etcdserverpb::{Compare, RangeResponse, ResponseHeader};

use crate::session::SessionCalls;
use crate::{Client, Error, LeaseSession};

/// An election among sessions: the one that campaigned first leads until it resigns or its lease is
/// lost. It works together with `Election` of the official client.
///
/// A leader that hangs may have been replaced without knowing it. Add [`Election::leads`] to the
/// transactions that only the leader may execute.
pub struct Election<'a> {
    session: &'a LeaseSession,
    place: QueuePlace,
}

impl<'a> Election<'a> {
    pub(crate) fn new(session: &'a LeaseSession, name: &[u8]) -> Election<'a> {
        let place = QueuePlace::new(name, session.lease());
        Election { session, place }
    }

    /// Waits until this session leads. `proposal` is what [`Client::observe`] shows to others, such
    /// as an address.
    ///
    /// If the future is dropped, the session remains a candidate; call [`Election::resign`] to
    /// withdraw.
    ///
    /// # Errors
    /// [`Error::SessionExpired`] if the lease was lost, and errors of the calls.
    pub async fn campaign(&mut self, proposal: impl Into<Bytes>) -> Result<ResponseHeader, Error> {
        let session = self.session;
        session.reach_head(&mut self.place, proposal.into()).await
    }

    /// Replaces the proposal. Returns `false` if this session no longer takes part.
    pub async fn proclaim(&self, proposal: impl Into<Bytes>) -> Result<bool, Error> {
        let calls = self.session.calls();
        let written = self.place.write(&calls, proposal.into()).await?;
        Ok(written.succeeded)
    }

    /// Gives up leadership, or the candidacy.
    pub async fn resign(&mut self) -> Result<(), Error> {
        self.session.leave(&self.place).await
    }

    /// The key that stands for this session.
    pub fn key(&self) -> &Bytes {
        self.place.key()
    }

    /// A comparison for transactions, true as long as the elected session leads.
    pub fn leads(&self) -> Compare {
        self.place.still_queued()
    }
}

/// Reports each leader of an election and each of its proposals. One that leads only for a moment
/// may be missed.
pub struct ElectionObserver(LeaderObserver<SessionCalls>);

impl ElectionObserver {
    /// Waits for the next leader or proposal, and returns it as a range of one key. The first call
    /// returns the current leader.
    ///
    /// Cancel safe: the future may be dropped and `next` called again.
    ///
    /// # Errors
    /// An error that retrying cannot fix.
    pub async fn next(&mut self) -> Result<RangeResponse, Error> {
        let leader = self.0.next().await?;
        Ok(RangeResponse {
            header: leader.header,
            kvs: leader.kv.into_iter().collect(),
            ..Default::default()
        })
    }
}

impl Client {
    /// Follows an election without taking part.
    pub fn observe(&self, name: impl AsRef<[u8]>) -> ElectionObserver {
        let calls = SessionCalls(self.clone());
        ElectionObserver(LeaderObserver::new(calls, name.as_ref()))
    }
}

impl LeaseSession {
    /// An election among all sessions that use this name. The session takes part from
    /// [`Election::campaign`] on.
    pub fn election(&self, name: impl AsRef<[u8]>) -> Election<'_> {
        Election::new(self, name.as_ref())
    }
}
