//! Encodes a `RangeResponse` directly from stored rows.
//!
//! A row is stored as the encoded `KeyValue` that the response contains, so each row is copied
//! or expanded once, after a tag and its length. The gRPC prefix and the header come first, but are only known
//! at the end. So space is reserved for them at the beginning. A long response consists of several
//! buffers, which are never copied again.

use std::collections::VecDeque;

use bytes::{BufMut, Bytes, BytesMut};
use ferrod_framing::{MESSAGE_BYTES_MAX, PREFIX_BYTES, prefix};
use ferrod_mvcc::RowBuffer;
use ferrod_proto::etcdserverpb::ResponseHeader;
use prost::Message;
use prost::encoding::{encode_varint, encoded_len_varint};
use tonic::Status;

/// Space for the prefix, and for field 1 with a header of up to four varints.
const ROOM_BYTES: usize = PREFIX_BYTES + 2 + 4 * 11;
/// A small response needs only one small allocation.
const FIRST_BYTES: usize = 512;
/// With twice as much, lists of 10 MB took a quarter more memory.
const PIECE_BYTES: usize = 128 << 10;

const HEADER_TAG: u8 = 1 << 3 | 2;
const KVS_TAG: u8 = 2 << 3 | 2;
const MORE_TAG: u8 = 3 << 3;
const COUNT_TAG: u8 = 4 << 3;

/// Collects the rows of a response.
pub(crate) struct RangeReply {
    full: VecDeque<Bytes>,
    current: BytesMut,
    /// Size of the message in `full` and `current`, without the reserved space.
    message_bytes: usize,
    rows: usize,
    /// Limit of the size of the message. When it is exceeded, further rows are only counted.
    bytes_max: usize,
}

impl RangeReply {
    pub(crate) fn new() -> RangeReply {
        RangeReply::with_max(MESSAGE_BYTES_MAX)
    }

    fn with_max(bytes_max: usize) -> RangeReply {
        let mut current = BytesMut::with_capacity(FIRST_BYTES);
        current.put_bytes(0, ROOM_BYTES);
        RangeReply {
            full: VecDeque::new(),
            current,
            message_bytes: 0,
            rows: 0,
            bytes_max,
        }
    }

    /// Appends a row, which is an encoded `KeyValue`.
    pub(crate) fn push(&mut self, row: &[u8]) {
        if let Some(out) = self.begin_field(row.len()) {
            out.put_slice(row);
        }
    }

    /// Appends what precedes a row, and returns the buffer for it.
    fn begin_field(&mut self, row_len: usize) -> Option<&mut BytesMut> {
        let len = 1 + encoded_len_varint(row_len as u64) + row_len;
        self.message_bytes += len;
        self.rows += 1;
        if self.message_bytes > self.bytes_max {
            // The response will be an error that names the size.
            self.full = VecDeque::new();
            self.current = BytesMut::new();
            return None;
        }
        if self.current.len() + len > PIECE_BYTES && !self.current.is_empty() {
            let piece = std::mem::replace(&mut self.current, BytesMut::with_capacity(PIECE_BYTES));
            self.full.push_back(piece.freeze());
        }
        self.current.put_u8(KVS_TAG);
        encode_varint(row_len as u64, &mut self.current);
        Some(&mut self.current)
    }

    /// Number of rows.
    pub(crate) fn rows(&self) -> usize {
        self.rows
    }

    /// Size of all rows in the message.
    pub(crate) fn row_bytes(&self) -> usize {
        self.message_bytes
    }

    /// Returns the whole message with its prefix. The parts of a range stream have no header,
    /// except for the last one.
    ///
    /// # Errors
    /// `ResourceExhausted` if the message is too long.
    pub(crate) fn finish(
        mut self,
        header: Option<&ResponseHeader>,
        more: bool,
        count: i64,
    ) -> Result<VecDeque<Bytes>, Status> {
        let before = self.current.len();
        if more {
            self.current.put_slice(&[MORE_TAG, 1]);
        }
        if count != 0 {
            self.current.put_u8(COUNT_TAG);
            encode_varint(count as u64, &mut self.current);
        }
        self.message_bytes += self.current.len() - before;
        self.full.push_back(self.current.freeze());
        let front = front(header, self.message_bytes, self.bytes_max)?;
        let first = self.full.front_mut().expect("one piece was just pushed");
        *first = fill_room(std::mem::take(first), &front);
        Ok(self.full)
    }
}

impl RowBuffer for RangeReply {
    fn begin_row(&mut self, _key: &[u8], len: usize) -> Option<&mut BytesMut> {
        self.begin_field(len)
    }
}

/// Encodes the prefix of the message and its header field.
fn front(
    header: Option<&ResponseHeader>,
    message_bytes: usize,
    bytes_max: usize,
) -> Result<BytesMut, Status> {
    let mut field = BytesMut::with_capacity(ROOM_BYTES);
    if let Some(header) = header {
        field.put_u8(HEADER_TAG);
        header
            .encode_length_delimited(&mut field)
            .expect("the buffer grows");
    }
    let mut front = BytesMut::with_capacity(ROOM_BYTES);
    front.put_slice(&prefix(field.len() + message_bytes, bytes_max)?);
    front.extend_from_slice(&field);
    Ok(front)
}

/// Writes prefix and header to the end of the reserved space, and removes the rest of it.
fn fill_room(piece: Bytes, front: &[u8]) -> Bytes {
    let mut piece = piece.try_into_mut().expect("the piece is not shared yet");
    let start = ROOM_BYTES - front.len();
    piece[start..ROOM_BYTES].copy_from_slice(front);
    piece.freeze().slice(start..)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ferrod_proto::etcdserverpb::RangeResponse;
    use ferrod_proto::mvccpb::KeyValue;

    fn decode(pieces: VecDeque<Bytes>) -> RangeResponse {
        let all: Vec<u8> = pieces.iter().flatten().copied().collect();
        assert_eq!(all[0], 0);
        let len = u32::from_be_bytes(all[1..5].try_into().unwrap()) as usize;
        assert_eq!(all.len(), PREFIX_BYTES + len);
        RangeResponse::decode(&all[PREFIX_BYTES..]).unwrap()
    }

    #[test]
    fn answers_decode_to_what_was_put_in() {
        let header = ResponseHeader {
            cluster_id: u64::MAX,
            member_id: u64::MAX,
            revision: i64::MAX,
            raft_term: u64::MAX,
        };
        for (rows, value_len) in [(0, 0), (1, 10), (3, 300_000), (2000, 500)] {
            let kvs: Vec<KeyValue> = (0..rows)
                .map(|i| KeyValue {
                    key: format!("k{i}").into(),
                    value: vec![7; value_len].into(),
                    mod_revision: i,
                    ..KeyValue::default()
                })
                .collect();
            let mut reply = RangeReply::new();
            kvs.iter().for_each(|kv| reply.push(&kv.encode_to_vec()));
            assert_eq!(reply.rows(), kvs.len());
            let answer = decode(reply.finish(Some(&header), true, rows).unwrap());
            let want = RangeResponse {
                header: Some(header),
                kvs,
                more: true,
                count: rows,
            };
            assert_eq!(answer, want);
        }
        assert_eq!(
            decode(RangeReply::new().finish(None, false, 0).unwrap()),
            RangeResponse::default()
        );
    }

    /// What was collected is let go of as soon as the answer is too long, however many rows follow.
    #[test]
    fn an_answer_that_is_too_long_takes_no_memory() {
        let row = [7; 100];
        let fill = |rows| {
            let mut reply = RangeReply::with_max(10_000);
            (0..rows).for_each(|_| reply.push(&row));
            reply
        };
        let longest = fill(98);
        assert_eq!(longest.row_bytes(), 98 * 102);
        assert!(longest.finish(None, false, 0).is_ok());
        let reply = fill(5_000);
        assert_eq!((reply.full.len(), reply.current.capacity()), (0, 0));
        assert_eq!(reply.rows(), 5_000);
        let refused = reply.finish(None, true, 5_000).unwrap_err();
        assert_eq!(
            refused.message(),
            "grpc: trying to send message larger than max (510005 vs. 10000)"
        );
    }
}
