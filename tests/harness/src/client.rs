//! Plain gRPC calls to one member by the generated stubs, without retries, so that a test sees the
//! server's own response.

use std::time::Duration;

use anyhow::{Context, Result};
use bytes::Bytes;
use ferrod_proto::etcdserverpb::{
    PutRequest, RangeRequest, WatchCreateRequest, WatchRequest, WatchResponse,
    cluster_client::ClusterClient, kv_client::KvClient, lease_client::LeaseClient,
    maintenance_client::MaintenanceClient, watch_client::WatchClient, watch_request::RequestUnion,
};
use ferrod_proto::health::health_client::HealthClient;
use ferrod_proto::mvccpb::KeyValue;
use tokio_stream::StreamExt;
use tonic::transport::{Channel, Endpoint};
use tonic::{Status, Streaming};

use crate::check::{Request, Response};

/// One connection to one member.
#[derive(Debug, Clone)]
pub struct Client {
    channel: Channel,
}

impl Client {
    /// Connects to `endpoint`, such as `http://127.0.0.1:2379`.
    ///
    /// # Errors
    /// When nothing listens there.
    pub async fn connect(endpoint: &str) -> Result<Self> {
        let channel = Endpoint::from_shared(endpoint.to_owned())?
            .connect_timeout(Duration::from_secs(5))
            .tcp_nodelay(true)
            // As with Go's clients, a response that a test does not read stops no others.
            .initial_connection_window_size(i32::MAX as u32)
            .connect()
            .await
            .with_context(|| format!("connect to {endpoint}"))?;
        Ok(Self { channel })
    }

    /// The connection itself, for calls that no stub knows.
    pub fn channel(&self) -> Channel {
        self.channel.clone()
    }

    /// Sends a request that the checkers understand.
    ///
    /// # Errors
    /// The member's refusal, or that of the connection.
    pub async fn call(&self, request: Request) -> Result<Response, Status> {
        let (mut kv, mut lease) = (self.kv(), self.lease());
        Ok(match request {
            Request::Range(r) => Response::Range(kv.range(r).await?.into_inner()),
            Request::Put(r) => Response::Put(kv.put(r).await?.into_inner()),
            Request::DeleteRange(r) => {
                Response::DeleteRange(kv.delete_range(r).await?.into_inner())
            }
            Request::Txn(r) => Response::Txn(kv.txn(r).await?.into_inner()),
            Request::Compaction(r) => Response::Compaction(kv.compact(r).await?.into_inner()),
            Request::LeaseGrant(r) => {
                Response::LeaseGrant(lease.lease_grant(r).await?.into_inner())
            }
            Request::LeaseRevoke(r) => {
                Response::LeaseRevoke(lease.lease_revoke(r).await?.into_inner())
            }
        })
    }

    /// Puts a key, and returns the revision.
    ///
    /// # Errors
    /// The member's refusal, or that of the connection.
    pub async fn put(&self, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Result<i64, Status> {
        let request = PutRequest {
            key: key.into(),
            value: value.into(),
            ..PutRequest::default()
        };
        let header = self.kv().put(request).await?.into_inner().header;
        Ok(header.map_or(0, |header| header.revision))
    }

    /// Reads a key, if it exists.
    ///
    /// # Errors
    /// As [`Client::put`].
    pub async fn get(&self, key: impl Into<Bytes>) -> Result<Option<KeyValue>, Status> {
        let request = RangeRequest {
            key: key.into(),
            ..RangeRequest::default()
        };
        Ok(self.kv().range(request).await?.into_inner().kvs.pop())
    }

    /// Opens a stream with one watch, which lasts until the stream is dropped. Its first response
    /// says that the watch was created.
    ///
    /// # Errors
    /// As [`Client::put`].
    pub async fn start_watch(
        &self,
        create: WatchCreateRequest,
    ) -> Result<Streaming<WatchResponse>, Status> {
        let create = WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(create)),
        };
        let requests = tokio_stream::once(create).chain(tokio_stream::pending());
        Ok(self.watch().watch(requests).await?.into_inner())
    }

    /// Stub of the KV service.
    pub fn kv(&self) -> KvClient<Channel> {
        KvClient::new(self.channel()).max_decoding_message_size(usize::MAX)
    }

    /// Stub of the watch service.
    pub fn watch(&self) -> WatchClient<Channel> {
        WatchClient::new(self.channel()).max_decoding_message_size(usize::MAX)
    }

    /// Stub of the lease service.
    pub fn lease(&self) -> LeaseClient<Channel> {
        LeaseClient::new(self.channel())
    }

    /// Stub of the maintenance service.
    pub fn maintenance(&self) -> MaintenanceClient<Channel> {
        MaintenanceClient::new(self.channel())
    }

    /// Stub of the cluster service.
    pub fn cluster(&self) -> ClusterClient<Channel> {
        ClusterClient::new(self.channel())
    }

    /// Stub of the health service.
    pub fn health(&self) -> HealthClient<Channel> {
        HealthClient::new(self.channel())
    }
}
