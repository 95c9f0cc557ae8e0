//! `RangeStream`: a range in several messages, all at one revision.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::{Buf as _, Bytes, BytesMut};
use ferrod_framing::{MESSAGE_BYTES_MAX, PREFIX_BYTES};
use ferrod_mvcc::{RangeQuery, RangeResult, Reader, RowBuffer, RowRef, SortOrder, SortTarget};
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::RangeRequest;
use ferrod_store::{authorize, validate};
use futures_util::{Stream, stream};
use http::Response;
use prost::encoding::{encode_varint, encoded_len_varint};
use tonic::Status;

use super::authorize::ReadRight;
use super::dispatch::Call;
use super::kv::note_range;
use super::pieces::Pieces;
use super::range_reply::RangeReply;
use super::reply::{self, ReplyBody};
use super::status;
use crate::limits::read_kind::ReadKind;
use crate::limits::unsent::{Headroom, UnsentResponse, UnsentResponses};

const FIRST_ROWS: usize = 10;

/// Responds with a stream of messages. The last one contains the header, `more` and the count.
pub(super) async fn range_stream(
    call: Call,
    request: RangeRequest,
) -> Result<Response<ReplyBody>, Status> {
    validate::range(&request).map_err(status::of)?;
    let query = ferrod_store::query(&request).map_err(status::of)?;
    check_supported(&query)?;
    let in_key_order = query.target == SortTarget::Key || query.count_only;
    if !request.serializable {
        call.worker.barrier(call.options.timeout).await?;
    }
    let right = call.begin_read(|user| authorize::range(user, &request));
    let right = right.await?;
    if !in_key_order {
        return sorted(call, right, request).await;
    }
    let rows = RangeRows {
        call,
        right,
        sent: 0,
        rows_next: FIRST_ROWS,
        count: 0,
        pinned: 0,
        ended: false,
        request,
    };
    // A member that stops finishes the stream, unless it has to wait for room.
    let messages = stream::try_unfold(rows, RangeRows::next);
    Ok(reply::stream(messages, std::future::pending()))
}

fn check_supported(query: &RangeQuery<'_>) -> Result<(), Status> {
    let ordered = match query.order {
        SortOrder::None => false,
        SortOrder::Ascend => query.target != SortTarget::Key,
        SortOrder::Descend => true,
    };
    if ordered {
        return Err(Status::unimplemented(
            "RangeStream does not support custom sort orders",
        ));
    }
    let bounds = [
        query.min_mod_revision,
        query.max_mod_revision,
        query.min_create_revision,
        query.max_create_revision,
    ];
    if bounds != [0; 4] {
        return Err(Status::unimplemented(
            "RangeStream does not support revision filters",
        ));
    }
    Ok(())
}

/// Responds with rows in an order that is only known after reading all of them. They are the same
/// as in a unary response.
async fn sorted(
    call: Call,
    right: ReadRight,
    request: RangeRequest,
) -> Result<Response<ReplyBody>, Status> {
    let engine = call.worker.engine.clone();
    let bytes_max = engine.limits.request_bytes_max;
    let before = engine.clock.now();
    let read = call.look_up(ReadKind::of_range(&request), move |reader| {
        let query = ferrod_store::query(&request)?;
        let view = reader.view();
        let (mut full, mut rows) = (VecDeque::new(), RangeReply::new());
        let mut push = |row: RowRef<'_>| {
            if rows.rows() > 0 && rows.row_bytes() + row.encoded.len() > bytes_max {
                let piece = std::mem::replace(&mut rows, RangeReply::new());
                full.push_back(piece.finish(None, false, 0).and_then(wrap));
            }
            rows.push(row.encoded);
        };
        let found = reader
            .range(&view, &query, &mut push)
            .map_err(ferrod_store::Error::Storage)?;
        Ok((full, rows, found))
    });
    let read = read.await?;
    note_range(&engine, before, read.is_ok());
    let (mut messages, last, found) =
        read.map_err(|error| status::of_store(&engine.recovery, error))?;
    right.confirm(&engine)?;
    let header = engine.header(found.revision);
    let last = last.finish(Some(&header), found.more, found.count);
    messages.push_back(last.and_then(wrap));
    let bytes = messages.iter().flatten().map(Pieces::remaining).sum();
    let ready = EncodedMessages {
        unsent: call.limits.unsent.add(bytes),
        messages,
    };
    Ok(reply::stream(ready, call.end_of_stream()))
}

/// A stream of messages that are already encoded.
struct EncodedMessages {
    messages: VecDeque<Result<Pieces, Status>>,
    unsent: Option<Arc<UnsentResponse>>,
}

impl Stream for EncodedMessages {
    type Item = Result<Pieces, Status>;

    fn poll_next(mut self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let message = self.messages.pop_front();
        let part = |mut message: Pieces| {
            message.unsent.clone_from(&self.unsent);
            message
        };
        Poll::Ready(message.map(|message| message.map(part)))
    }
}

/// A stream that reads the next part of a range when the connection can send it.
struct RangeRows {
    call: Call,
    right: ReadRight,
    /// After each message, `key` is moved behind the last row.
    request: RangeRequest,
    sent: i64,
    rows_next: usize,
    /// Number of keys in the whole range, which is known after the first read.
    count: i64,
    /// Revision of the store at the first read, which the header contains; 0 before.
    pinned: i64,
    ended: bool,
}

/// The rows for one message.
struct Chunk {
    rows: RangeReply,
    last_key: Vec<u8>,
    found: RangeResult,
    /// They count from when they are read, because the stream may not be polled for long.
    unsent: Option<Arc<UnsentResponse>>,
}

impl Chunk {
    fn read(
        reader: &mut Reader,
        request: &RangeRequest,
        unsent: &Arc<UnsentResponses>,
    ) -> Result<Chunk, ferrod_store::Error> {
        let query = RangeQuery {
            order: SortOrder::None,
            target: SortTarget::Key,
            ..ferrod_store::query(request)?
        };
        let mut buffer = ChunkBuffer {
            rows: RangeReply::new(),
            last_key: Vec::new(),
        };
        let found = reader.range_into(&reader.view(), &query, &mut buffer);
        let ChunkBuffer { rows, last_key } = buffer;
        Ok(Chunk {
            found: found.map_err(ferrod_store::Error::Storage)?,
            unsent: unsent.add(rows.row_bytes()),
            rows,
            last_key,
        })
    }
}

/// A chunk that is being read.
struct ChunkBuffer {
    rows: RangeReply,
    last_key: Vec<u8>,
}

impl RowBuffer for ChunkBuffer {
    fn begin_row(&mut self, key: &[u8], len: usize) -> Option<&mut BytesMut> {
        key.clone_into(&mut self.last_key);
        self.rows.begin_row(key, len)
    }
}

impl RangeRows {
    async fn next(mut self) -> Result<Option<(Pieces, RangeRows)>, Status> {
        if self.ended {
            return Ok(None);
        }
        // Flow control holds back one stream, but a client may open thousands.
        tokio::select! {
            biased;
            () = self.call.limits.unsent.room(Headroom::Much) => {}
            () = self.call.worker.stopped() => return Err(status::of(ApiError::Stopped)),
        }
        let mut chunk = self.read_chunk().await?;
        let unsent = chunk.unsent.take();
        let mut message = self.message_of(chunk)?;
        message.unsent = unsent;
        Ok(Some((message, self)))
    }

    async fn read_chunk(&self) -> Result<Chunk, Status> {
        let kind = match self.pinned {
            0 => ReadKind::of_range(&self.request),
            _ => ReadKind::NextChunk,
        };
        let request = RangeRequest {
            limit: self.rows_left().min(self.rows_next as i64),
            ..self.request.clone()
        };
        let (engine, unsent) = (&self.call.worker.engine, self.call.limits.unsent.clone());
        let before = engine.clock.now();
        let read = move |reader: &mut Reader| Chunk::read(reader, &request, &unsent);
        let chunk = self.call.look_up(kind, read).await?;
        note_range(engine, before, chunk.is_ok());
        let chunk = chunk.map_err(|error| status::of_store(&engine.recovery, error))?;
        self.right.confirm_range(engine, &self.request)?;
        Ok(chunk)
    }

    /// Encodes a chunk, and moves behind it.
    fn message_of(&mut self, chunk: Chunk) -> Result<Pieces, Status> {
        let (rows, found) = (chunk.rows, chunk.found);
        if self.pinned == 0 {
            self.pinned = found.revision;
            self.count = found.count;
            if self.request.revision <= 0 {
                self.request.revision = found.revision;
            }
        }
        self.sent += rows.rows() as i64;
        self.adapt(&rows);
        let is_last = !found.more || self.request.count_only || self.rows_left() == 0;
        if !is_last {
            self.continue_behind(chunk.last_key);
            return wrap(rows.finish(None, false, 0)?);
        }
        self.ended = true;
        let header = self.call.worker.engine.header(self.pinned);
        wrap(rows.finish(Some(&header), found.more, self.count)?)
    }

    fn rows_left(&self) -> i64 {
        if self.request.limit <= 0 {
            i64::MAX
        } else {
            self.request.limit - self.sent
        }
    }

    /// Doubles the number of rows in the next message if this one is small, and halves it if it is
    /// large.
    fn adapt(&mut self, rows: &RangeReply) {
        let target = self.call.worker.engine.limits.request_bytes_max;
        if rows.row_bytes() < target / 2 {
            self.rows_next = self.rows_next.saturating_mul(2);
        } else if rows.row_bytes() > target * 2 {
            self.rows_next = (self.rows_next / 2).max(1);
        }
    }

    fn continue_behind(&mut self, mut last_key: Vec<u8>) {
        last_key.push(0);
        self.request.key = last_key.into();
    }
}

/// Encodes a `RangeResponse` as field 1 of a `RangeStreamResponse`, without copying it.
fn wrap(mut pieces: VecDeque<Bytes>) -> Result<Pieces, Status> {
    let inner: usize = pieces.iter().map(Bytes::len).sum::<usize>() - PREFIX_BYTES;
    let field = 1 + encoded_len_varint(inner as u64) + inner;
    let prefix = ferrod_framing::prefix(field, MESSAGE_BYTES_MAX)?;
    let mut out = BytesMut::with_capacity(PREFIX_BYTES + field - inner);
    out.extend_from_slice(&prefix);
    out.extend_from_slice(&[1 << 3 | 2]);
    encode_varint(inner as u64, &mut out);
    let mut message = Pieces::from(out.freeze());
    pieces[0].advance(PREFIX_BYTES);
    pieces.into_iter().for_each(|piece| message.push(piece));
    Ok(message)
}
