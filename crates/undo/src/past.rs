//! Where the old keys come from.

use ferrod_client::proto::{ApiError, KeyValue, RangeRequest};
use ferrod_client::{Client, KeyRange};

use crate::error::Error;
use crate::retry::{is_too_large, until_answered};

/// The keys of a cluster at one revision.
pub trait Past {
    /// Returns the lowest keys of a range in their order, at most `limit` of them. It may return
    /// fewer, but none only if the range has none.
    fn page(
        &mut self,
        range: KeyRange,
        limit: usize,
    ) -> impl Future<Output = Result<Vec<KeyValue>, Error>> + Send;

    /// The revision at which the cluster itself is supposed to have had these keys. If there is one, a
    /// plan fails with [`Error::OtherHistory`] at a key of the present that contradicts it.
    fn revision_in_cluster(&self) -> Option<i64> {
        None
    }
}

/// A revision that the cluster has not compacted yet.
#[derive(Debug)]
pub struct ClusterPast {
    client: Client,
    revision: i64,
}

impl ClusterPast {
    /// Reads from the cluster at this revision.
    ///
    /// # Errors
    /// [`Error::NoRevision`] below 1. Whether the cluster has the revision shows with the first page.
    pub fn new(client: &Client, revision: i64) -> Result<ClusterPast, Error> {
        // The cluster would answer with the present.
        if revision < 1 {
            return Err(Error::NoRevision(revision));
        }
        let client = client.clone();
        Ok(ClusterPast { client, revision })
    }

    /// Reads from the cluster at its present revision. The user must be allowed to read `range`.
    pub(crate) async fn present(client: &Client, range: KeyRange) -> Result<ClusterPast, Error> {
        let (key, range_end) = range.into_parts();
        let request = RangeRequest {
            key: key.clone(),
            range_end,
            count_only: true,
            ..RangeRequest::default()
        };
        // Not repeated: nothing is lost yet, and a wrong endpoint should show soon.
        match client.range(request).await {
            Ok(response) => ClusterPast::new(client, response.header.unwrap_or_default().revision),
            Err(error) if error.api() == Some(ApiError::PermissionDenied) => {
                Err(Error::MayNotRead(key))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// The revision that is read.
    pub fn revision(&self) -> i64 {
        self.revision
    }
}

impl Past for ClusterPast {
    fn revision_in_cluster(&self) -> Option<i64> {
        Some(self.revision)
    }

    async fn page(&mut self, range: KeyRange, limit: usize) -> Result<Vec<KeyValue>, Error> {
        let (key, range_end) = range.into_parts();
        let mut request = RangeRequest {
            key,
            range_end,
            limit: i64::try_from(limit).unwrap_or(i64::MAX),
            revision: self.revision,
            ..RangeRequest::default()
        };
        let error = loop {
            match until_answered(|| self.client.range(request.clone())).await {
                Ok(response) => return Ok(response.kvs),
                Err(error) if is_too_large(&error) && request.limit > 1 => request.limit /= 2,
                Err(error) => break error,
            }
        };
        Err(match error.api() {
            Some(ApiError::Compacted) => Error::Compacted(self.revision),
            Some(ApiError::FutureRevision) => Error::Future(self.revision),
            Some(ApiError::PermissionDenied) => Error::MayNotRead(request.key),
            _ => error.into(),
        })
    }
}
