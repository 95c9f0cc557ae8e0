//! Decodes the messages of a client, in unary calls and in streams.
//!
//! tonic uses a boxed stream and a codec for this. Most requests are a few hundred bytes in one
//! DATA frame, so here they are decoded in place, and keys and values share the buffer that was
//! read from the socket.
//!
//! Only the next message is read. Flow control makes the client wait with the following ones. While
//! a message is incomplete, it counts as unfinished.

use std::fmt::Display;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use ferrod_env::steps;
use ferrod_framing::{Encoding, PREFIX_BYTES, framed_len};
use ferrod_metrics::MethodMetrics;
use http_body::Body;
use prost::Message;
use tokio::task::coop;
use tonic::Status;

use super::request_body::RequestBody;
use crate::limits::connection::ConnectionLimits;
use crate::limits::unfinished::{TooManyUnfinished, UnfinishedRequest};

/// Limit of waiting for the end of a request whose message is complete.
const END_PATIENCE: Duration = Duration::from_millis(100);

/// Reads the messages of one call.
pub(crate) struct Messages<B = RequestBody> {
    body: B,
    encoding: Encoding,
    bytes_max: usize,
    /// Received data that are not decoded yet.
    data: Bytes,
    /// The beginning of a message whose rest is in later frames. Never contains bytes of the next
    /// message.
    begun: BytesMut,
    counted_by: Option<Arc<MethodMetrics>>,
    /// Counts the call until its first message has arrived, and each message that arrives in parts.
    unfinished: Option<UnfinishedRequest>,
    /// The connection, if messages may be compressed.
    inflated_in: Option<Arc<ConnectionLimits>>,
    /// The size of the headers, which the call needs in any case.
    header_bytes: usize,
    /// Whether the first message has arrived. After that, a stream may be idle.
    is_open: bool,
}

impl<B: Body<Data = Bytes> + Unpin> Messages<B> {
    /// Reads messages of up to `bytes_max` bytes, before and after decompression.
    pub(crate) fn new(body: B, encoding: Encoding, bytes_max: usize) -> Messages<B> {
        Messages {
            body,
            encoding,
            bytes_max,
            data: Bytes::new(),
            begun: BytesMut::new(),
            counted_by: None,
            unfinished: None,
            inflated_in: None,
            header_bytes: 0,
            is_open: false,
        }
    }

    /// Limits the time and memory that incomplete messages may take from others.
    pub(crate) fn limited_by(
        self,
        unfinished: UnfinishedRequest,
        header_bytes: usize,
    ) -> Messages<B> {
        Messages {
            unfinished: Some(unfinished),
            header_bytes,
            ..self
        }
    }

    /// Limits the memory of decompressed messages, which can be a thousand times what was sent.
    pub(crate) fn inflated_in(self, limits: &Arc<ConnectionLimits>) -> Messages<B> {
        Messages {
            inflated_in: (self.encoding == Encoding::Gzip).then(|| limits.clone()),
            ..self
        }
    }

    /// Counts each message in the metrics of a method.
    pub(crate) fn counted_by(self, method: Arc<MethodMetrics>) -> Messages<B> {
        Messages {
            counted_by: Some(method),
            ..self
        }
    }

    /// Returns the only message of a unary call or of a server stream.
    ///
    /// Source: etcd answers when the message is complete, and ignores further ones.
    ///
    /// # Errors
    /// As [`Messages::poll_next`], and `Internal` if there is no message.
    pub(crate) async fn only(&mut self) -> Result<Bytes, Status> {
        let message = poll_fn(|cx| self.poll_bytes(cx)).await?;
        let message = message.ok_or_else(ended_early)?;
        self.end().await?;
        Ok(message)
    }

    /// Waits a moment until the client has ended its request, if it did not do so with the message.
    ///
    /// If the response came first, hyper would reset the stream. It would then count later frames
    /// as errors of the client, and close the connection after too many of them.
    ///
    /// # Errors
    /// `Canceled` if the client has cancelled the call.
    async fn end(&mut self) -> Result<(), Status> {
        if !self.data.is_empty() || self.body.is_end_stream() {
            return Ok(());
        }
        let ended = poll_fn(|cx| self.poll_end(cx));
        // This is rare, and the future of each call would need space for the timer.
        let ended = Box::pin(tokio::time::timeout(END_PATIENCE, ended)).await;
        ended.unwrap_or(Ok(()))
    }

    /// Ready when the client has ended its request, or sends another message.
    fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Status>> {
        loop {
            match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
                Some(Ok(frame)) if frame.data_ref().is_some_and(Bytes::is_empty) => {}
                Some(Err(_)) => return Poll::Ready(Err(canceled())),
                Some(Ok(_)) | None => return Poll::Ready(Ok(())),
            }
        }
    }

    /// Returns the next message; `None` after the last one. Do not call this again after an error.
    ///
    /// # Errors
    /// `ResourceExhausted` if the message is too long, or too many are incomplete; `Internal` if it
    /// is invalid, `Canceled` if the client has cancelled the call.
    pub(crate) fn poll_next<M: Message + Default>(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<M, Status>>> {
        // A client can send a million short messages at once.
        let budget = ready!(coop::poll_proceed(cx));
        let polled = ready!(self.poll_bytes(cx));
        budget.made_progress();
        let message = match polled {
            Ok(Some(message)) => message,
            Ok(None) => return Poll::Ready(None),
            Err(status) => return Poll::Ready(Some(Err(status))),
        };
        Poll::Ready(Some(M::decode(message).map_err(undecodable)))
    }

    fn poll_bytes(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<Bytes>, Status>> {
        loop {
            if let Some(framed) = self.take_framed()? {
                let message = self.unpack(framed)?;
                steps::spend(message.len());
                if let Some(method) = &self.counted_by {
                    method.receive(message.len());
                }
                self.is_open = true;
                if let Some(unfinished) = &mut self.unfinished {
                    unfinished.arrived();
                }
                return Poll::Ready(Ok(Some(message)));
            }
            let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(cx) else {
                self.count_unfinished(cx)?;
                return Poll::Pending;
            };
            match frame {
                Some(Ok(frame)) => self.data = frame.into_data().unwrap_or_default(),
                Some(Err(_)) => return Poll::Ready(Err(canceled())),
                None if self.begun.is_empty() => return Poll::Ready(Ok(None)),
                None => return Poll::Ready(Err(ended_early())),
            }
        }
    }

    /// Counts what the client has begun and not finished.
    fn count_unfinished(&mut self, cx: &Context<'_>) -> Result<(), TooManyUnfinished> {
        match &mut self.unfinished {
            Some(unfinished) if !self.is_open || !self.begun.is_empty() => {
                unfinished.wait(cx, self.header_bytes + self.begun.len())
            }
            _ => Ok(()),
        }
    }

    /// Returns the next message with its prefix, if it is complete. Otherwise `data` is empty
    /// afterwards.
    fn take_framed(&mut self) -> Result<Option<Bytes>, Status> {
        if self.begun.is_empty()
            && let Some(len) = framed_len(&self.data, self.bytes_max)?
            && len <= self.data.len()
        {
            return Ok(Some(self.data.split_to(len)));
        }
        loop {
            let known = framed_len(&self.begun, self.bytes_max)?;
            if known == Some(self.begun.len()) {
                return Ok(Some(std::mem::take(&mut self.begun).freeze()));
            }
            if self.data.is_empty() {
                return Ok(None);
            }
            let missing = known.unwrap_or(PREFIX_BYTES) - self.begun.len();
            let part = self.data.split_to(missing.min(self.data.len()));
            self.begun.extend_from_slice(&part);
        }
    }

    fn unpack(&self, framed: Bytes) -> Result<Bytes, Status> {
        let packed_bytes = framed.len() - PREFIX_BYTES;
        let message = self.encoding.unpack(framed, self.bytes_max)?;
        let Some(limits) = &self.inflated_in else {
            return Ok(message);
        };
        let counted = limits.count_inflated(message, packed_bytes);
        counted.ok_or_else(|| Status::resource_exhausted("too many highly compressed requests"))
    }
}

/// The error for a message that cannot be decoded.
pub(super) fn undecodable(error: impl Display) -> Status {
    Status::internal(format!("grpc: error unmarshalling request: {error}"))
}

fn canceled() -> Status {
    Status::cancelled("context canceled")
}

fn ended_early() -> Status {
    Status::internal("grpc: the call ended before its message")
}

#[cfg(test)]
mod tests;
