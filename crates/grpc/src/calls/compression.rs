//! Compresses the responses of a call whose requests may be compressed, as Go's gRPC library does.

use bytes::{Buf, Bytes, BytesMut};
use ferrod_env::steps::{self, Work};
use ferrod_framing::{GzipFrame, PREFIX_BYTES};
use futures_util::stream;
use http::{HeaderValue, Response};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};

use super::pieces::Pieces;
use super::reply::ReplyBody;

/// So many bytes are compressed before other tasks run, which takes a few milliseconds.
const TURN_BYTES: usize = 128 << 10;
/// A message of this size is compressed without waiting for a turn.
const SHORT_BYTES: usize = 8 << 10;

/// The same response, with each of its messages compressed by gzip.
pub(super) fn compress(mut response: Response<ReplyBody>) -> Response<ReplyBody> {
    let gzip = HeaderValue::from_static("gzip");
    response.headers_mut().insert("grpc-encoding", gzip);
    response.map(|body| {
        let messages = Uncompressed {
            body,
            rest: Pieces::default(),
        };
        let frames = stream::unfold(messages, |mut messages| async {
            Some((Ok(messages.next().await?), messages))
        });
        ReplyBody::Other(Box::pin(StreamBody::new(frames)))
    })
}

/// A body whose frames may contain several messages, or parts of one.
struct Uncompressed {
    body: ReplyBody,
    /// What is left of the current frame.
    rest: Pieces,
}

impl Uncompressed {
    /// The next message in its compressed form, or the trailers.
    async fn next(&mut self) -> Option<Frame<Pieces>> {
        let mut prefix = BytesMut::new();
        while prefix.len() < PREFIX_BYTES {
            match self.take(PREFIX_BYTES - prefix.len()).await {
                Ok(part) => prefix.extend_from_slice(&part),
                Err(end) => return end,
            }
        }
        let whole = (&prefix[1..]).get_u32() as usize;
        let mut left = whole;
        if left == 0 {
            return Some(Frame::data(prefix.freeze().into()));
        }
        if whole > SHORT_BYTES {
            steps::turn(Work::Conversion).await;
        }
        let mut encoder = GzipFrame::default();
        while left > 0 {
            let part = match self.take(left.min(TURN_BYTES)).await {
                Ok(part) => part,
                Err(end) => return end,
            };
            encoder.push(&part);
            left -= part.len();
            if left > 0 && part.len() > SHORT_BYTES {
                steps::turn(Work::Conversion).await;
            }
        }
        let message = encoder.finish();
        if let Some(unsent) = &self.rest.unsent {
            // What was saved counts as sent, or the client would seem to be slow.
            unsent.note_sent(whole.saturating_sub(message.len()));
        }
        Some(Frame::data(Pieces::part_of(
            self.rest.unsent.as_ref(),
            message,
        )))
    }

    /// Takes at most `bytes_max` of the next bytes. If there are no more, the error has the trailers.
    async fn take(&mut self, bytes_max: usize) -> Result<Bytes, Option<Frame<Pieces>>> {
        while !self.rest.has_remaining() {
            // The body may wait for the room of the previous frame.
            self.rest = Pieces::default();
            let Ok(frame) = self.body.frame().await.ok_or(None)?;
            self.rest = frame.into_data().map_err(Some)?;
        }
        Ok(self.rest.take_front(bytes_max))
    }
}
