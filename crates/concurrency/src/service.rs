//! The methods of etcd's lock and election services.
//!
//! A call that waits has a future `canceled`, which is ready with an error when the caller no
//! longer waits. The call must not be dropped, because it then removes the caller's key from the
//! queue.

use std::pin::pin;

use bytes::Bytes;
use ferrod_proto::etcdserverpb::{ResponseHeader, TxnRequest};
use ferrod_proto::v3electionpb::{
    CampaignRequest, CampaignResponse, LeaderKey, LeaderRequest, LeaderResponse, ProclaimRequest,
    ProclaimResponse, ResignRequest, ResignResponse,
};
use ferrod_proto::v3lockpb::{LockRequest, LockResponse, UnlockRequest, UnlockResponse};
use futures_util::future::{Either, select};

use crate::queue::{delete, oldest, ops};
use crate::{Api, Joined, QueuePlace};

/// TTL of the lease for a request without one. Its renewal is up to the caller.
const TTL_SECONDS: i64 = 60;

/// Why a call was refused. The texts are etcd's.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error<E> {
    /// An inner call has failed.
    #[error("an inner call has failed")]
    Call(E),
    /// The lease expired while the caller waited for the lock.
    #[error("mutex: session is expired")]
    SessionExpired,
    /// The caller does not take part in the election, or no longer.
    #[error("election: not leader")]
    NotLeader,
    /// The election has no leader.
    #[error("election: no leader")]
    NoLeader,
    /// The request does not say which leader it concerns.
    #[error("\"leader\" field must be provided")]
    LeaderMissing,
}

impl<E> From<E> for Error<E> {
    fn from(error: E) -> Error<E> {
        Error::Call(error)
    }
}

/// `Lock`: waits until the caller holds the lock. With the lease of the present holder, it succeeds
/// at once.
///
/// # Errors
/// [`Error::SessionExpired`], and those of the calls.
pub async fn lock<A: Api>(
    api: &A,
    request: LockRequest,
    canceled: impl Future<Output = A::Error>,
) -> Result<LockResponse, Error<A::Error>> {
    let lease = lease(api, request.lease).await?;
    let mut place = QueuePlace::new(&request.name, lease);
    let joined = place.join(api, Bytes::new()).await?;
    let header = reach_head(api, &place, joined, canceled).await?;
    Ok(LockResponse {
        header: Some(header.ok_or(Error::SessionExpired)?),
        key: place.key().clone(),
    })
}

/// `Unlock`: deletes the key of a lock. Succeeds if it does not exist.
///
/// # Errors
/// That of the call.
pub async fn unlock<A: Api>(
    api: &A,
    request: UnlockRequest,
) -> Result<UnlockResponse, Error<A::Error>> {
    let request = TxnRequest {
        success: ops([delete(request.key)]),
        ..Default::default()
    };
    let header = api.txn(request).await?.header;
    Ok(UnlockResponse { header })
}

/// `Campaign`: waits until the caller leads. If it took part before, its proposal is replaced.
///
/// # Errors
/// [`Error::NotLeader`] if the lease expired while the caller waited, and those of the calls.
pub async fn campaign<A: Api>(
    api: &A,
    request: CampaignRequest,
    canceled: impl Future<Output = A::Error>,
) -> Result<CampaignResponse, Error<A::Error>> {
    let lease = lease(api, request.lease).await?;
    let mut place = QueuePlace::new(&request.name, lease);
    let mut joined = place.campaign(api, request.value).await?;
    // Only its presence matters now. It would keep the whole response in memory while the candidate waits.
    joined.value_before = joined.value_before.map(|_| Default::default());
    // Source: etcd, whose response has the header of the beginning.
    let header = Some(joined.header);
    let elected = reach_head(api, &place, joined, canceled).await?;
    elected.ok_or(Error::NotLeader)?;
    Ok(CampaignResponse {
        header,
        leader: Some(LeaderKey {
            name: request.name,
            key: place.key().clone(),
            rev: place.created_at(),
            lease,
        }),
    })
}

/// `Proclaim`: replaces the proposal of a leader or a candidate.
///
/// # Errors
/// [`Error::LeaderMissing`], [`Error::NotLeader`], and those of the calls.
pub async fn proclaim<A: Api>(
    api: &A,
    request: ProclaimRequest,
) -> Result<ProclaimResponse, Error<A::Error>> {
    let leader = request.leader.ok_or(Error::LeaderMissing)?;
    let lease = lease(api, leader.lease).await?;
    let place = QueuePlace::taken(leader.key, lease, leader.rev);
    let written = place.write(api, request.value).await?;
    if !written.succeeded {
        return Err(Error::NotLeader);
    }
    let header = written.header;
    Ok(ProclaimResponse { header })
}

/// `Leader`: the present leader.
///
/// # Errors
/// [`Error::NoLeader`], and that of the call.
pub async fn leader<A: Api>(
    api: &A,
    request: LeaderRequest,
) -> Result<LeaderResponse, Error<A::Error>> {
    let found = api.range(oldest(&request.name)).await?;
    let row = found.kvs.into_iter().next();
    Ok(LeaderResponse {
        header: found.header,
        kv: Some(row.ok_or(Error::NoLeader)?),
    })
}

/// `Resign`: ends the leadership or the candidacy. Succeeds if it has ended before.
///
/// # Errors
/// [`Error::LeaderMissing`], and that of the call.
pub async fn resign<A: Api>(
    api: &A,
    request: ResignRequest,
) -> Result<ResignResponse, Error<A::Error>> {
    let leader = request.leader.ok_or(Error::LeaderMissing)?;
    let place = QueuePlace::taken(leader.key, leader.lease, leader.rev);
    let header = place.leave(api).await?.header;
    Ok(ResignResponse { header })
}

async fn lease<A: Api>(api: &A, given: i64) -> Result<i64, A::Error> {
    match given {
        0 => api.grant_lease(TTL_SECONDS).await,
        given => Ok(given),
    }
}

/// Waits until the session is at the head; `None` if it has lost its place. After an error it is no
/// longer in the queue.
async fn reach_head<A: Api>(
    api: &A,
    place: &QueuePlace,
    joined: Joined,
    canceled: impl Future<Output = A::Error>,
) -> Result<Option<ResponseHeader>, A::Error> {
    // An earlier call with the same lease may have reached the head. It must not lose the lock
    // because this one is cancelled.
    let held_before = joined.is_head && joined.value_before.is_some();
    let turn = async {
        if joined.is_head {
            Ok(Some(joined.header))
        } else {
            place.wait(api).await
        }
    };
    let outcome = match select(pin!(canceled), pin!(turn)).await {
        Either::Left((reason, _)) => Err(reason),
        Either::Right((outcome, _)) => outcome,
    };
    if outcome.is_err() && !held_before {
        // If this fails too, the key exists until the lease expires.
        let _ = place.leave(api).await;
    }
    outcome
}
