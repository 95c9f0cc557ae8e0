//! Calls of any method with messages that are encoded already, as this client's user.

use bytes::{Buf, BufMut, Bytes};
use prost::encoding::{DecodeContext, WireType, skip_field};
use prost::{DecodeError, Message};
use tokio_stream::{Stream, StreamExt as _};

use crate::method::Method;
use crate::{Client, Error};

/// A message that stays in its encoded form.
#[derive(Debug, Clone, Default)]
struct Encoded(Bytes);

/// Calls the method at a gRPC path. A request that may have arrived is not repeated.
///
/// # Errors
/// Those of the call.
pub async fn call_encoded(
    client: &Client,
    path: &'static str,
    request: Bytes,
) -> Result<Bytes, Error> {
    let Encoded(response) = client.unary(Method::once(path), Encoded(request)).await?;
    Ok(response)
}

/// The same for a method with a stream of responses, which gets only this request.
///
/// # Errors
/// If the stream does not begin within the call timeout.
pub async fn stream_encoded(
    client: &Client,
    path: &'static str,
    request: Bytes,
) -> Result<impl Stream<Item = Result<Bytes, Error>> + use<>, Error> {
    let (method, limit) = (
        Method::<_, Encoded>::once(path),
        client.shared().config.call_timeout,
    );
    let responses = client
        .server_stream(method, Encoded(request), limit)
        .await?;
    Ok(responses.map(|response| Ok(response?.0)))
}

impl Message for Encoded {
    fn encode_raw(&self, buffer: &mut impl BufMut) {
        buffer.put_slice(&self.0);
    }

    fn decode(mut buffer: impl Buf) -> Result<Encoded, DecodeError> {
        Ok(Encoded(buffer.copy_to_bytes(buffer.remaining())))
    }

    /// It knows no fields.
    fn merge_field(
        &mut self,
        tag: u32,
        kind: WireType,
        buffer: &mut impl Buf,
        context: DecodeContext,
    ) -> Result<(), DecodeError> {
        skip_field(kind, tag, buffer, context)
    }

    fn encoded_len(&self) -> usize {
        self.0.len()
    }

    fn clear(&mut self) {
        self.0.clear();
    }
}
