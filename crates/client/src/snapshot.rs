//! Streams of backups.

use std::time::Duration;

use ferrod_proto::etcdserverpb::{SnapshotRequest, SnapshotResponse};
use tonic::Streaming;

use crate::method::Method;
use crate::{Client, Error};

const SNAPSHOT: Method<SnapshotRequest, SnapshotResponse> =
    Method::once("/etcdserverpb.Maintenance/Snapshot");

/// A stream of responses whose blobs together are a backup: a database file, and behind it its
/// SHA-256.
///
/// The last blob is the checksum, which `remaining_bytes` does not count.
pub struct SnapshotStream {
    responses: Streaming<SnapshotResponse>,
}

impl SnapshotStream {
    /// Returns the next response, or `None` at the end.
    ///
    /// # Errors
    /// The error that ended the stream. The backup is useless then.
    pub async fn next(&mut self) -> Result<Option<SnapshotResponse>, Error> {
        Ok(self.responses.message().await?)
    }
}

impl Client {
    /// Requests a backup of the answering member, so use a client with one endpoint. The call
    /// timeout does not apply.
    ///
    /// # Errors
    /// An error before the first response.
    pub async fn snapshot(&self) -> Result<SnapshotStream, Error> {
        let responses = self
            .server_stream(SNAPSHOT, SnapshotRequest {}, None)
            .await?;
        Ok(SnapshotStream { responses })
    }

    /// As [`Client::snapshot`], but the member must begin to answer within `limit`. The backup
    /// itself may take any time.
    ///
    /// # Errors
    /// [`Error::DeadlineExceeded`], or another error before the first response.
    pub async fn snapshot_within(&self, limit: Duration) -> Result<SnapshotStream, Error> {
        let opened = self.server_stream(SNAPSHOT, SnapshotRequest {}, Some(limit));
        let responses = opened.await?;
        Ok(SnapshotStream { responses })
    }
}
