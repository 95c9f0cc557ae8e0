//! The prefix of a message, and the limits of its length.

use bytes::{BufMut, Bytes, BytesMut};
use prost::Message;
use tonic::Status;

/// Size of the prefix of a gRPC message: a compression flag and the length in big endian.
pub const PREFIX_BYTES: usize = 5;
/// Limit of the size of a sent message.
///
/// Source: etcd's limit, gRPC API.
pub const MESSAGE_BYTES_MAX: usize = i32::MAX as usize;

/// Encodes a message with its prefix.
///
/// # Errors
/// As [`prefix`].
pub fn encode_frame(message: &impl Message) -> Result<Bytes, Status> {
    let len = message.encoded_len();
    let prefix = prefix(len, MESSAGE_BYTES_MAX)?;
    let mut out = BytesMut::with_capacity(PREFIX_BYTES + len);
    out.put_slice(&prefix);
    message
        .encode(&mut out)
        .expect("the buffer has room for the encoded length");
    Ok(out.freeze())
}

/// Returns the prefix for a message of `len` bytes.
///
/// # Errors
/// `ResourceExhausted` if it is longer than `bytes_max`.
#[inline]
pub fn prefix(len: usize, bytes_max: usize) -> Result<[u8; PREFIX_BYTES], Status> {
    match u32::try_from(len) {
        Ok(announced) if len <= bytes_max => {
            let [a, b, c, d] = announced.to_be_bytes();
            Ok([0, a, b, c, d])
        }
        _ => Err(too_long(len, bytes_max)),
    }
}

/// The error instead of a response that is too long.
pub fn too_long(len: usize, bytes_max: usize) -> Status {
    Status::resource_exhausted(format!(
        "grpc: trying to send message larger than max ({len} vs. {bytes_max})"
    ))
}

/// Puts a prefix before a message that is already encoded.
///
/// # Errors
/// As [`prefix`].
pub fn frame(message: &[u8]) -> Result<Bytes, Status> {
    let prefix = prefix(message.len(), MESSAGE_BYTES_MAX)?;
    Ok([&prefix, message].concat().into())
}

/// Returns the length of the first message with its prefix, if the prefix is complete.
///
/// # Errors
/// `ResourceExhausted` if the message is longer than `bytes_max`.
#[inline]
pub fn framed_len(received: &[u8], bytes_max: usize) -> Result<Option<usize>, Status> {
    let Some((&[_, a, b, c, d], _)) = received.split_first_chunk::<PREFIX_BYTES>() else {
        return Ok(None);
    };
    let len = u32::from_be_bytes([a, b, c, d]) as usize;
    if len > bytes_max {
        let text = format!("grpc: received message larger than max ({len} vs. {bytes_max})");
        return Err(Status::resource_exhausted(text));
    }
    Ok(Some(PREFIX_BYTES + len))
}

/// Takes the first message with its prefix, if it is complete.
///
/// # Errors
/// As [`framed_len`].
pub fn take_frame(received: &mut BytesMut, bytes_max: usize) -> Result<Option<Bytes>, Status> {
    let len = framed_len(received, bytes_max)?.filter(|len| *len <= received.len());
    Ok(len.map(|len| received.split_to(len).freeze()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_that_cannot_be_sent_is_refused() {
        assert_eq!(prefix(258, MESSAGE_BYTES_MAX).unwrap(), [0, 0, 0, 1, 2]);
        let longest = prefix(MESSAGE_BYTES_MAX, MESSAGE_BYTES_MAX).unwrap();
        assert_eq!(longest, [0, 0x7f, 0xff, 0xff, 0xff]);
        for len in [1 << 31, 1 << 32, usize::MAX] {
            let refused = prefix(len, MESSAGE_BYTES_MAX).unwrap_err();
            assert_eq!(refused.code(), tonic::Code::ResourceExhausted);
            let text =
                format!("grpc: trying to send message larger than max ({len} vs. 2147483647)");
            assert_eq!(refused.message(), text);
        }
    }
}
