//! Limits of the size of what members send each other.
//!
//! None depends on a flag. Flags differ between members and change between starts, and a member that
//! refuses an entry of its leader never gets past it. A caller gets the high limits only after its
//! first message, which says who it is.

use bytes::Buf as _;
use futures_util::StreamExt as _;
use http_body_util::{BodyStream, StreamBody};
use hyper::body::Incoming;
use tonic::Status;
use tonic::body::Body;

/// Limit of the payload of an entry. With others around it, it must fit into a batch of the log.
pub const ENTRY_BYTES_MAX: usize = 1000 << 20;
/// Limit of an envelope, a message of etcd or a chunk of a snapshot: the largest entry or row, with
/// others around it.
pub const MESSAGE_BYTES_MAX: usize = 1 << 30;
/// Limit of the first message of a call: a hello, a request, or the header of a snapshot.
const FIRST_MESSAGE_BYTES_MAX: u32 = 8 << 20;
/// A gRPC message begins with a flag and its length.
const PREFIX_BYTES: usize = 5;

const _: () = assert!(ENTRY_BYTES_MAX + (16 << 20) <= MESSAGE_BYTES_MAX);

/// The body of a gRPC call, which fails if its first message is announced as too long.
pub(crate) fn limit_first_message(body: Incoming) -> Body {
    let mut prefix = Vec::new();
    let frames = BodyStream::new(body).map(move |frame| {
        let frame = frame.map_err(|error| Status::from_error(error.into()))?;
        match frame.data_ref() {
            Some(data) if is_too_long(&mut prefix, data) => Err(Status::out_of_range(format!(
                "the first message has more than {FIRST_MESSAGE_BYTES_MAX} bytes"
            ))),
            _ => Ok(frame),
        }
    });
    Body::new(StreamBody::new(frames))
}

/// Completes the prefix of the first message from the next bytes, and checks it.
fn is_too_long(prefix: &mut Vec<u8>, data: &[u8]) -> bool {
    prefix.extend(data.iter().take(PREFIX_BYTES - prefix.len()));
    prefix.len() == PREFIX_BYTES && (&prefix[1..]).get_u32() > FIRST_MESSAGE_BYTES_MAX
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_message_is_limited_however_it_is_split() {
        let (short, long): (&[u8], &[u8]) = (&[0, 0, 0, 0, 1, 7], &[0, 1, 0, 0, 0, 7]);
        for size in 1..12 {
            let is_refused = |bytes: Vec<u8>| {
                let mut prefix = Vec::new();
                bytes
                    .chunks(size)
                    .any(|data| is_too_long(&mut prefix, data))
            };
            assert!(is_refused([long, short].concat()));
            assert!(!is_refused([short, long].concat()));
        }
    }
}
