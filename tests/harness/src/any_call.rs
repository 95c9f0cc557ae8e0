//! Calls of any method with encoded messages, for tests that go through all methods.

use bytes::{Buf, BufMut};
use http::uri::PathAndQuery;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::{Request, Status, Streaming};

use super::Client;

/// The encoded responses of a call.
pub type Messages = Streaming<Vec<u8>>;

impl Client {
    /// Sends one encoded message to the method at `path`, such as `/etcdserverpb.KV/Range`, and
    /// returns its first response, which is empty if there is none. `token` is that of a user.
    ///
    /// # Errors
    /// The member's refusal, or that of the connection.
    pub async fn call_any(
        &self,
        path: &str,
        message: Vec<u8>,
        token: Option<&str>,
    ) -> Result<Vec<u8>, Status> {
        let mut messages = self.stream_any(path, message, token).await?;
        Ok(messages.message().await?.unwrap_or_default())
    }

    /// As [`Client::call_any`], and returns all responses.
    ///
    /// # Errors
    /// As [`Client::call_any`], if there is no response before.
    pub async fn stream_any(
        &self,
        path: &str,
        message: Vec<u8>,
        token: Option<&str>,
    ) -> Result<Messages, Status> {
        let mut grpc = tonic::client::Grpc::new(self.channel());
        grpc = grpc.max_decoding_message_size(usize::MAX);
        let unknown = |error: &dyn std::fmt::Display| Status::unknown(error.to_string());
        grpc.ready().await.map_err(|error| unknown(&error))?;
        let path: PathAndQuery = path.parse().map_err(|error| unknown(&error))?;
        // To the server, a stream of one message is the same as a single one.
        let mut request = Request::new(tokio_stream::once(message));
        if let Some(token) = token {
            let token = token.parse().map_err(|error| unknown(&error))?;
            request.metadata_mut().insert("token", token);
        }
        Ok(grpc.streaming(request, path, RawCodec).await?.into_inner())
    }
}

/// Messages as the bytes they are.
struct RawCodec;

impl Codec for RawCodec {
    type Encode = Vec<u8>;
    type Decode = Vec<u8>;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for RawCodec {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(&mut self, item: Vec<u8>, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put_slice(&item);
        Ok(())
    }
}

impl Decoder for RawCodec {
    type Item = Vec<u8>;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Vec<u8>>, Status> {
        let mut item = vec![0; buffer.remaining()];
        buffer.copy_to_slice(&mut item);
        Ok(Some(item))
    }
}
