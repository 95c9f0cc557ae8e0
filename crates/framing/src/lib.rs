//! The framing of gRPC messages, for programs that read and write the body of a call themselves.
//!
//! Each message has a prefix of 5 bytes: a flag for compression, and its length in big endian. The
//! errors have the codes and texts of Go's gRPC library, which etcd's clients know.
//!
//! ```
//! use bytes::BytesMut;
//! use ferrod_framing::{Encoding, frame, take_frame};
//!
//! let mut received = BytesMut::from(&frame(b"message")?[..]);
//! let framed = take_frame(&mut received, 100)?.expect("the message is complete");
//! assert_eq!(Encoding::Identity.unpack(framed, 100)?, "message");
//! # Ok::<(), tonic::Status>(())
//! ```

mod encoding;
mod prefix;

pub use encoding::{Encoding, GzipFrame};
pub use prefix::{
    MESSAGE_BYTES_MAX, PREFIX_BYTES, encode_frame, frame, framed_len, prefix, take_frame, too_long,
};
