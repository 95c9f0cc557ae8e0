//! Streams of large ranges.

use ferrod_proto::etcdserverpb::{RangeRequest, RangeResponse, RangeStreamResponse};
use tonic::Streaming;

use crate::method::Method;
use crate::{Client, Error};

const RANGE_STREAM: Method<RangeRequest, RangeStreamResponse> =
    Method::once("/etcdserverpb.KV/RangeStream");

/// A stream of responses that together are one range, in key order.
///
/// Header, `more` and `count` are in the last response.
pub struct RangeStream {
    responses: Streaming<RangeStreamResponse>,
}

impl RangeStream {
    /// Returns the next response, or `None` at the end.
    ///
    /// # Errors
    /// The error that ended the stream. Earlier responses stay valid.
    pub async fn next(&mut self) -> Result<Option<RangeResponse>, Error> {
        let response = self.responses.message().await?;
        Ok(response.map(|response| response.range_response.unwrap_or_default()))
    }

    /// Collects all remaining responses into one, as [`Client::range`] would have returned it.
    ///
    /// # Errors
    /// The error that ended the stream.
    pub async fn merge(mut self) -> Result<RangeResponse, Error> {
        let mut whole = RangeResponse::default();
        while let Some(piece) = self.next().await? {
            whole.kvs.extend(piece.kvs);
            whole.header = piece.header.or(whole.header);
            whole.more = piece.more;
            whole.count = piece.count;
        }
        Ok(whole)
    }
}

impl Client {
    /// Reads a range as a stream of responses, all at one revision. The call timeout does not
    /// apply.
    ///
    /// # Errors
    /// An error before the first response.
    pub async fn range_stream(&self, request: RangeRequest) -> Result<RangeStream, Error> {
        let responses = self.server_stream(RANGE_STREAM, request, None).await?;
        Ok(RangeStream { responses })
    }
}
