//! Reads several ranges at the same revision.

use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{RangeRequest, RangeResponse};
use ferrod_proto::mvccpb::KeyValue;

use crate::calls::{CallError, V3Calls};

/// Reads several ranges at the same revision.
///
/// A range that the client may not read counts as empty: with the right to `/config/`, it can use
/// this directory without knowing whether there is also a key `/config`.
pub(crate) struct Reading<'c, C> {
    calls: &'c C,
    is_linearizable: bool,
    /// The revision of the first read; 0 before it.
    revision: i64,
    /// The last range that the client may not read, and their number.
    denied: Option<RangeRequest>,
    denied_count: usize,
}

impl<'c, C: V3Calls> Reading<'c, C> {
    /// Reads the latest state of the cluster.
    pub(crate) fn linearizable(calls: &'c C) -> Reading<'c, C> {
        Reading {
            calls,
            is_linearizable: true,
            revision: 0,
            denied: None,
            denied_count: 0,
        }
    }

    /// Reads the state of this member, which may be out of date.
    pub(crate) fn serializable(calls: &'c C) -> Reading<'c, C> {
        Reading {
            is_linearizable: false,
            ..Reading::linearizable(calls)
        }
    }

    pub(crate) fn calls(&self) -> &'c C {
        self.calls
    }

    /// The revision of all reads; 0 before the first one.
    pub(crate) fn revision(&self) -> i64 {
        self.revision
    }

    /// Number of ranges that the client may not read.
    pub(crate) fn denied_count(&self) -> usize {
        self.denied_count
    }

    /// The error, if the client may not read one of the ranges and gets nothing instead. Reads this
    /// range again, because only now the client is refused something.
    pub(crate) async fn denied(&mut self) -> Option<CallError> {
        let request = self.denied.take()?;
        let refused = self.calls.range(request).await.err();
        // Meanwhile the client may have got the right.
        Some(refused.unwrap_or_else(|| ApiError::PermissionDenied.into()))
    }

    /// Reads a range.
    ///
    /// # Errors
    /// Those of the call, except if the client may not read this range.
    pub(crate) async fn range(
        &mut self,
        mut request: RangeRequest,
    ) -> Result<RangeResponse, CallError> {
        request.serializable = !self.is_linearizable || self.revision > 0;
        request.revision = self.revision;
        match self.calls.tentative().range(request.clone()).await {
            Ok(response) => {
                if self.revision == 0 {
                    self.revision = response.header.map_or(0, |header| header.revision);
                }
                Ok(response)
            }
            Err(error) if error.is_denied() => {
                self.denied = Some(request);
                self.denied_count += 1;
                Ok(RangeResponse::default())
            }
            Err(error) => Err(error),
        }
    }
}

/// Reads the first key of a range at an earlier revision. Returns `None` if that is compacted, or
/// the client may not read the range.
pub(crate) async fn first_at<C: V3Calls>(
    calls: &C,
    mut request: RangeRequest,
    revision: i64,
) -> Option<Option<KeyValue>> {
    (request.revision, request.serializable) = (revision, true);
    let found = calls.tentative().range(request).await.ok()?;
    Some(found.kvs.into_iter().next())
}
