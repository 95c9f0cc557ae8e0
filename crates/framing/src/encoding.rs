//! The compression of messages.

use std::io::{Read, Write};

use bytes::{Buf, Bytes};
use flate2::Compression;
use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;
use http::{HeaderMap, HeaderValue};
use tonic::Status;
use tonic::metadata::MetadataValue;

use crate::prefix::PREFIX_BYTES;

const GRPC_ENCODING: &str = "grpc-encoding";

/// The compression in one direction of a call. Each message may also have none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Encoding {
    /// No compression.
    #[default]
    Identity,
    /// gzip.
    Gzip,
}

impl Encoding {
    /// Takes the encoding out of the headers, which then fit to messages without compression.
    ///
    /// # Errors
    /// As [`Encoding::from_header`].
    pub fn take(headers: &mut HeaderMap) -> Result<Encoding, Status> {
        let value = headers.remove(GRPC_ENCODING);
        Encoding::from_header(value.as_ref().map_or(&b""[..], HeaderValue::as_bytes))
    }

    /// Reads the value of the header `grpc-encoding`.
    ///
    /// # Errors
    /// `Unimplemented` for an unknown compression.
    pub fn from_header(value: &[u8]) -> Result<Encoding, Status> {
        match value {
            b"" | b"identity" => Ok(Encoding::Identity),
            b"gzip" => Ok(Encoding::Gzip),
            other => {
                let name = ferrod_logging::excerpt(other);
                let text =
                    format!("grpc: Decompressor is not installed for grpc-encoding {name:?}");
                let mut refused = Status::unimplemented(text);
                let known = MetadataValue::from_static("identity,gzip");
                refused.metadata_mut().insert("grpc-accept-encoding", known);
                Err(refused)
            }
        }
    }

    /// Returns a message without its prefix and its compression.
    ///
    /// # Errors
    /// `ResourceExhausted` if the result has more than `bytes_max` bytes, and `Internal` if the
    /// message or the flag is invalid.
    ///
    /// # Panics
    /// If `message` is shorter than a prefix.
    #[inline]
    pub fn unpack(self, mut message: Bytes, bytes_max: usize) -> Result<Bytes, Status> {
        let flag = message[0];
        message.advance(PREFIX_BYTES);
        match (flag, self) {
            (0, _) => Ok(message),
            (1, Encoding::Gzip) => unpack_gzip(&message, bytes_max),
            (1, Encoding::Identity) => Err(Status::internal(
                "grpc: compressed flag set with identity or empty encoding",
            )),
            _ => Err(Status::internal(format!(
                "grpc: received unexpected payload format {flag}"
            ))),
        }
    }
}

/// A few bytes can stand for gigabytes, so no more is unpacked than shows that it is too much.
fn unpack_gzip(packed: &[u8], bytes_max: usize) -> Result<Bytes, Status> {
    let mut message = Vec::new();
    let mut unpacked = MultiGzDecoder::new(packed).take(bytes_max as u64 + 1);
    if let Err(error) = unpacked.read_to_end(&mut message) {
        let text = format!("grpc: failed to decompress the message: {error}");
        return Err(Status::internal(text));
    }
    if message.len() > bytes_max {
        let text =
            format!("grpc: received message after decompression larger than max {bytes_max}");
        return Err(Status::resource_exhausted(text));
    }
    Ok(message.into())
}

/// Compresses one message, in as many steps as the caller likes.
#[derive(Debug)]
pub struct GzipFrame(GzEncoder<Vec<u8>>);

impl Default for GzipFrame {
    fn default() -> GzipFrame {
        GzipFrame(GzEncoder::new(vec![1; PREFIX_BYTES], Compression::fast()))
    }
}

impl GzipFrame {
    /// Adds the next part of the message.
    pub fn push(&mut self, part: &[u8]) {
        self.0.write_all(part).expect("a Vec takes any bytes");
    }

    /// Returns the compressed message with its prefix.
    pub fn finish(self) -> Bytes {
        let mut message = self.0.finish().expect("a Vec takes any bytes");
        // A message has less than 2 GiB, and gzip adds little.
        let len = (message.len() - PREFIX_BYTES) as u32;
        message[1..PREFIX_BYTES].copy_from_slice(&len.to_be_bytes());
        message.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_compressed_in_parts_and_unpacked_up_to_the_limit() {
        let mut frame = GzipFrame::default();
        frame.push(b"one ");
        frame.push(b"two");
        let framed = frame.finish();
        assert_eq!(crate::framed_len(&framed, 100).unwrap(), Some(framed.len()));
        assert_eq!(Encoding::Gzip.unpack(framed.clone(), 7).unwrap(), "one two");
        let refused = Encoding::Gzip.unpack(framed, 6).unwrap_err();
        assert_eq!(refused.code(), tonic::Code::ResourceExhausted);
    }

    #[test]
    fn a_call_is_passed_on_without_its_encoding() {
        let take = |value: &'static str| {
            let encoding = ("grpc-encoding".parse().unwrap(), value.parse().unwrap());
            let mut headers = HeaderMap::from_iter([encoding]);
            let taken = Encoding::take(&mut headers).map_err(|refused| refused.code());
            assert!(headers.is_empty());
            taken
        };
        assert_eq!(take("gzip"), Ok(Encoding::Gzip));
        assert_eq!(take("identity"), Ok(Encoding::Identity));
        assert_eq!(take("snappy"), Err(tonic::Code::Unimplemented));
        let none = Encoding::take(&mut HeaderMap::new());
        assert_eq!(none.unwrap(), Encoding::Identity);
    }
}
