//! The page `/members/hashkv`, by which etcd compares its members.

use bytes::Bytes;
use ferrod_env::background;
use ferrod_http::reply::{self, JSON, Reply};
use ferrod_mvcc::Error;
use http::{HeaderMap, StatusCode};
use serde::{Deserialize, Serialize};

use super::headers::{self, CLUSTER};
use crate::context::PeerContext;

/// The body of the request.
#[derive(Serialize, Deserialize)]
pub(super) struct HashRequest {
    /// 0 for the newest one.
    #[serde(default)]
    pub(super) revision: i64,
}

/// The body of the response. etcd leaves out zeros.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct HashResponse {
    header: Header,
    pub(super) hash: u32,
    pub(super) compact_revision: i64,
    pub(super) hash_revision: i64,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Header {
    revision: i64,
}

/// Answers a request with these headers and this body.
pub(crate) async fn hash_page(context: &PeerContext, headers: &HeaderMap, body: Bytes) -> Reply {
    let refuse = |status, text: &str| reply::text(status, format!("{text}\n"));
    if headers.contains_key(CLUSTER) && headers::id(headers, &CLUSTER) != Some(context.cluster_id.0)
    {
        return refuse(StatusCode::PRECONDITION_FAILED, "cluster ID mismatch");
    }
    let Ok(HashRequest { revision }) = serde_json::from_slice(&body) else {
        return refuse(StatusCode::BAD_REQUEST, "error unmarshalling request");
    };
    let permit = context.snapshots.hash_permit.clone().acquire_owned().await;
    let mut reader = context.snapshots.views.reader();
    let hashing = background::run("peer-hash", move || {
        let (view, _permit) = (reader.view(), permit);
        let hash = reader.hash_kv(&view, revision)?;
        Ok(HashResponse {
            header: Header {
                revision: view.revision(),
            },
            hash: hash.hash,
            compact_revision: hash.compact_revision,
            hash_revision: hash.hash_revision,
        })
    });
    match hashing.await {
        Some(Ok(response)) => reply::reply(
            StatusCode::OK,
            JSON,
            serde_json::json!(response).to_string(),
        ),
        // etcd recognises these two by their texts.
        Some(Err(Error::Compacted)) => refuse(
            StatusCode::BAD_REQUEST,
            "mvcc: required revision has been compacted",
        ),
        Some(Err(Error::Future)) => refuse(
            StatusCode::BAD_REQUEST,
            "mvcc: required revision is a future revision",
        ),
        Some(Err(error)) => {
            context.recovery.check_error(&error);
            refuse(
                StatusCode::INTERNAL_SERVER_ERROR,
                &ferrod_logging::error_chain(&error),
            )
        }
        None => refuse(StatusCode::INTERNAL_SERVER_ERROR, "a thread has ended"),
    }
}
