//! Operations that consist of one or a few calls.

use ferrod_harness::Client;
use ferrod_proto::etcdserverpb::{
    DefragmentRequest, HashKvRequest, LeaseGrantRequest, LeaseKeepAliveRequest,
    LeaseKeepAliveResponse, LeaseLeasesRequest, LeaseRevokeRequest, LeaseTimeToLiveRequest,
    MemberListRequest, RangeRequest, RangeResponse, StatusRequest,
};
use ferrod_proto::health::HealthCheckRequest;
use tonic::Status;

use crate::differential::answer::Answer;
use crate::differential::op::Op;

/// Makes the call of `op`.
pub(super) async fn unary(client: &Client, op: &Op) -> Result<Answer, Status> {
    let (mut kv, mut lease, mut maintenance) = (client.kv(), client.lease(), client.maintenance());
    Ok(match op.clone() {
        Op::Range(r) => Answer::Range(kv.range(r).await?.into_inner()),
        Op::RangeStream(r) => Answer::Range(range_stream(client, r).await?),
        Op::Put(r) => Answer::Put(kv.put(r).await?.into_inner()),
        Op::Delete(r) => Answer::Delete(kv.delete_range(r).await?.into_inner()),
        Op::Txn(r) => Answer::Txn(kv.txn(r).await?.into_inner()),
        Op::Compact(r) => Answer::Compact(kv.compact(r).await?.into_inner()),
        Op::Grant(r) => Answer::Grant(lease.lease_grant(r).await?.into_inner()),
        Op::GrantAny(ttl) => grant_any(client, ttl).await?,
        Op::Revoke(id) => {
            let request = LeaseRevokeRequest { id };
            Answer::Revoke(lease.lease_revoke(request).await?.into_inner())
        }
        Op::KeepAlive(id) => Answer::KeepAlive(keep_alive(client, id).await?),
        Op::TimeToLive { lease: id, keys } => {
            let request = LeaseTimeToLiveRequest { id, keys };
            Answer::TimeToLive(lease.lease_time_to_live(request).await?.into_inner())
        }
        Op::Leases => Answer::Leases(
            lease
                .lease_leases(LeaseLeasesRequest {})
                .await?
                .into_inner(),
        ),
        Op::HashKv(revision) => Answer::HashKv(
            maintenance
                .hash_kv(HashKvRequest { revision })
                .await?
                .into_inner(),
        ),
        Op::Status => Answer::Status(maintenance.status(StatusRequest {}).await?.into_inner()),
        Op::Members { linearizable } => {
            let request = MemberListRequest { linearizable };
            Answer::Members(client.cluster().member_list(request).await?.into_inner())
        }
        Op::Alarm(r) => Answer::Alarm(maintenance.alarm(r).await?.into_inner()),
        Op::Defragment => Answer::Defragment(
            maintenance
                .defragment(DefragmentRequest {})
                .await?
                .into_inner(),
        ),
        Op::Health(service) => {
            let request = HealthCheckRequest { service };
            Answer::Health(client.health().check(request).await?.into_inner().status)
        }
        Op::Raw { path, body } => {
            client.call_any(path, body, None).await?;
            Answer::Nothing
        }
        Op::Watch { .. }
        | Op::Unwatch { .. }
        | Op::Progress { .. }
        | Op::Expire(_)
        | Op::Restart { .. } => Answer::Nothing,
    })
}

/// Puts the pieces together, after checking that only the last one has a header.
async fn range_stream(client: &Client, request: RangeRequest) -> Result<RangeResponse, Status> {
    let mut stream = client.kv().range_stream(request).await?.into_inner();
    let (mut kvs, mut last) = (Vec::new(), None);
    while let Some(piece) = stream.message().await? {
        let piece = piece.range_response.unwrap_or_default();
        if last
            .replace(piece.clone())
            .is_some_and(|p: RangeResponse| p.header.is_some())
        {
            return Err(Status::unknown("a message after the one with the header"));
        }
        kvs.extend(piece.kvs);
    }
    let mut whole = last.unwrap_or_default();
    whole.kvs = kvs;
    Ok(whole)
}

async fn keep_alive(client: &Client, id: i64) -> Result<LeaseKeepAliveResponse, Status> {
    let once = tokio_stream::once(LeaseKeepAliveRequest { id });
    let mut stream = client.lease().lease_keep_alive(once).await?.into_inner();
    let answer = stream
        .message()
        .await?
        .ok_or_else(|| Status::unknown("no answer"))?;
    match stream.message().await? {
        None => Ok(answer),
        Some(_) => Err(Status::unknown("two answers to one request")),
    }
}

/// The life of a lease whose ID the server chose; the ID itself is left out of the answers.
async fn grant_any(client: &Client, ttl: i64) -> Result<Answer, Status> {
    let mut lease = client.lease();
    let mut grant = lease
        .lease_grant(LeaseGrantRequest { ttl, id: 0 })
        .await?
        .into_inner();
    let id = grant.id;
    grant.id = i64::from(id > 0);
    let mut renewed = keep_alive(client, id).await?;
    renewed.id = i64::from(renewed.id == id);
    let look = LeaseTimeToLiveRequest { id, keys: true };
    let mut seen = lease.lease_time_to_live(look).await?.into_inner();
    seen.id = i64::from(seen.id == id);
    let revoked = lease
        .lease_revoke(LeaseRevokeRequest { id })
        .await?
        .into_inner();
    Ok(Answer::Many(vec![
        Answer::Grant(grant).normal(),
        Answer::KeepAlive(renewed).normal(),
        Answer::TimeToLive(seen).normal(),
        Answer::Revoke(revoked).normal(),
    ]))
}
