//! The requests that a learner serves, and those that it refuses.

use anyhow::{Context, Result, ensure};
use ferrod_harness::Client;
use ferrod_proto::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, LeaseGrantRequest, LeaseKeepAliveRequest,
    LeaseRevokeRequest, LeaseTimeToLiveRequest, MemberListRequest, PutRequest, RangeRequest,
    StatusRequest, TxnRequest, WatchCreateRequest, WatchRequest, watch_request::RequestUnion,
};
use tonic::{Code, Status};

/// A learner responds to serializable reads and to requests for its own status, and refuses
/// everything else.
///
/// # Errors
/// If it refuses one of these, or accepts anything else.
// covers: M-04
pub(super) async fn serves_little(client: &Client) -> Result<()> {
    let status = client.maintenance().status(StatusRequest {}).await?;
    ensure!(status.get_ref().is_learner, "{status:?}");
    let range = |serializable| RangeRequest {
        key: "members/".into(),
        serializable,
        ..RangeRequest::default()
    };
    client
        .kv()
        .range(range(true))
        .await
        .context("an old read")?;
    refused("read", client.kv().range(range(false)).await)?;

    let put = PutRequest {
        key: "at a learner".into(),
        ..PutRequest::default()
    };
    refused("put", client.kv().put(put).await)?;
    let delete = DeleteRangeRequest {
        key: "at a learner".into(),
        ..DeleteRangeRequest::default()
    };
    refused("delete", client.kv().delete_range(delete).await)?;
    refused("txn", client.kv().txn(TxnRequest::default()).await)?;
    let compaction = CompactionRequest::default();
    refused("compact", client.kv().compact(compaction).await)?;

    let grant = LeaseGrantRequest { id: 7, ttl: 60 };
    refused("grant", client.lease().lease_grant(grant).await)?;
    let revoke = LeaseRevokeRequest { id: 7 };
    refused("revoke", client.lease().lease_revoke(revoke).await)?;
    let left = LeaseTimeToLiveRequest::default();
    refused(
        "time to live",
        client.lease().lease_time_to_live(left).await,
    )?;
    let renewals = tokio_stream::once(LeaseKeepAliveRequest { id: 7 });
    let renewed = client.lease().lease_keep_alive(renewals).await;
    refused("keep alive", first(renewed).await)?;

    let create = RequestUnion::CreateRequest(WatchCreateRequest {
        key: "members/".into(),
        ..WatchCreateRequest::default()
    });
    let watches = tokio_stream::once(WatchRequest {
        request_union: Some(create),
    });
    refused("watch", first(client.watch().watch(watches).await).await)?;
    let list = MemberListRequest::default();
    refused("list", client.cluster().member_list(list).await)
}

/// The first message of a stream; a refusal comes instead of a stream, or in it.
async fn first<T>(
    called: Result<tonic::Response<tonic::Streaming<T>>, Status>,
) -> Result<Option<T>, Status> {
    called?.into_inner().message().await
}

fn refused<T: std::fmt::Debug>(what: &str, answer: Result<T, Status>) -> Result<()> {
    let text = "etcdserver: rpc not supported for learner";
    let is_expected =
        |status: &Status| status.code() == Code::FailedPrecondition && status.message() == text;
    ensure!(
        answer.as_ref().is_err_and(is_expected),
        "{what} at a learner: {answer:?}"
    );
    Ok(())
}
