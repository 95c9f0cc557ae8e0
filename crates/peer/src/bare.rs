//! A *bare* connection carries the messages of the call `Talk` without HTTP/2 around them.
//!
//! Each lane has a connection of its own, so it needs neither streams nor flow control, which cost
//! two more tasks for each message. Only gRPC's prefix is left: a zero byte and the length.
//! No HTTP request begins with a zero, so both share the peer port. A release or a proxy that knows
//! only HTTP rejects the hello, and the caller then makes the call by gRPC.

use std::io;
use std::pin::pin;

use bytes::{Buf as _, BytesMut};
use ferrod_framing::{PREFIX_BYTES, encode_frame, framed_len, take_frame};
use futures_util::{Stream, StreamExt as _};
use prost::Message;
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadHalf,
};
use tokio_util::either::Either;
use tonic::{Status, Streaming};

use super::encryption::PeerStream;
use super::received::CountingStream;

/// The first byte of each message.
const FLAG: u8 = 0;
/// Limit of the first message, which says who its sender is.
const FIRST_BYTES_MAX: usize = 128 << 10;
/// Size of a new buffer for short messages.
const READ_BYTES: usize = 32 << 10;

/// The messages of a call `Talk` that arrive, on either kind of connection.
pub(crate) enum Arriving<M> {
    Bare(BareReader<ReadHalf<CountingStream<PeerStream>>>),
    Grpc(Box<Streaming<M>>),
}

impl<M: Message + Default> Arriving<M> {
    /// Returns the next message, or `None` at the end. No bytes are lost if this is cancelled.
    pub(crate) async fn message(&mut self) -> Result<Option<M>, Status> {
        match self {
            Arriving::Bare(reader) => reader.message().await,
            Arriving::Grpc(stream) => stream.message().await,
        }
    }

    /// The kind of connection, for the log.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            Arriving::Bare(_) => "bare",
            Arriving::Grpc(_) => "gRPC",
        }
    }

    /// Drops all further bytes. To close a socket with unread ones resets the connection, and the
    /// other side may then miss the reason.
    pub(crate) async fn discard(self) {
        if let Arriving::Bare(mut reader) = self {
            let _ended = tokio::io::copy(&mut reader.socket, &mut tokio::io::sink()).await;
        }
    }
}

/// The receiving half of a bare connection.
pub(crate) struct BareReader<R> {
    socket: R,
    received: BytesMut,
    next_bytes_max: usize,
    /// Limit of each message after the first.
    bytes_max: usize,
}

impl<R: AsyncRead + Unpin> BareReader<R> {
    pub(crate) fn new(socket: R, bytes_max: usize) -> BareReader<R> {
        BareReader {
            socket,
            received: BytesMut::new(),
            next_bytes_max: FIRST_BYTES_MAX,
            bytes_max,
        }
    }

    async fn message<M: Message + Default>(&mut self) -> Result<Option<M>, Status> {
        loop {
            if self.received.first().is_some_and(|flag| *flag != FLAG) {
                return Err(Status::internal("a message has an invalid prefix"));
            }
            if let Some(mut frame) = take_frame(&mut self.received, self.next_bytes_max)? {
                self.next_bytes_max = self.bytes_max;
                frame.advance(PREFIX_BYTES);
                let message = M::decode(frame).map_err(|error| Status::internal(error.to_string()));
                return message.map(Some);
            }
            self.make_room()?;
            match self.socket.read_buf(&mut self.received).await? {
                0 if self.received.is_empty() => return Ok(None),
                0 => return Err(Status::internal("the connection ended within a message")),
                _ => {}
            }
        }
    }

    /// Makes room for the whole next message. `reserve` would keep the memory of the longest one.
    fn make_room(&mut self) -> Result<(), Status> {
        let needed = framed_len(&self.received, self.next_bytes_max)?.unwrap_or(PREFIX_BYTES);
        if self.received.capacity() < needed {
            let mut larger = BytesMut::with_capacity(needed.max(READ_BYTES));
            larger.extend_from_slice(&self.received);
            self.received = larger;
        }
        Ok(())
    }
}

/// Waits for the first byte of a caller, and returns whether the connection is bare.
pub(crate) async fn is_bare(stream: &mut PeerStream) -> io::Result<bool> {
    match stream {
        Either::Left(plain) => {
            let mut first = [0];
            Ok(plain.peek(&mut first).await? == 1 && first == [FLAG])
        }
        Either::Right(encrypted) => Ok(encrypted.fill_buf().await?.starts_with(&[FLAG])),
    }
}

/// Sends messages until they end, and then closes this direction.
pub(crate) async fn send(
    mut socket: impl AsyncWrite + Unpin,
    messages: impl Stream<Item = Result<impl Message, Status>>,
) -> Result<(), Status> {
    let mut messages = pin!(messages);
    while let Some(message) = messages.next().await {
        let frame = encode_frame(&message?)?;
        socket.write_all(&frame).await?;
        socket.flush().await?;
    }
    Ok(socket.shutdown().await?)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures_util::FutureExt as _;
    use tokio::net::{TcpListener, TcpStream};
    use tonic::Code;

    use super::*;

    const BYTES_MAX: usize = 2 * FIRST_BYTES_MAX;

    fn value(len: usize) -> Bytes {
        (0..len).map(|at| at as u8).collect()
    }

    /// The number of messages in these bytes, or the first error.
    async fn count(bytes: &[u8]) -> Result<usize, Code> {
        let (mut reader, mut count) = (BareReader::new(bytes, BYTES_MAX), 0);
        loop {
            match reader.message::<Bytes>().await {
                Ok(Some(_)) => count += 1,
                Ok(None) => return Ok(count),
                Err(status) => return Err(status.code()),
            }
        }
    }

    #[tokio::test]
    async fn messages_arrive_whole_however_reads_are_split_and_cancelled() {
        let values = [3, 0, READ_BYTES - 26, 9, 2 * READ_BYTES, 1].map(value);
        for piece in [3, 1000, BYTES_MAX] {
            let (near, far) = tokio::io::duplex(piece);
            tokio::spawn(send(
                near,
                futures_util::stream::iter(values.clone().map(Ok)),
            ));
            let (mut reader, mut arrived) = (BareReader::new(far, BYTES_MAX), Vec::new());
            loop {
                match reader.message::<Bytes>().now_or_never().map(Result::unwrap) {
                    Some(Some(value)) => arrived.push(value),
                    Some(None) => break,
                    None => tokio::task::yield_now().await,
                }
            }
            assert_eq!(arrived, values);
            assert!(reader.received.capacity() <= READ_BYTES);
        }
    }

    #[tokio::test]
    async fn a_long_message_is_refused_by_its_prefix_and_sooner_from_a_stranger() {
        let [short, long, longer] =
            [1, FIRST_BYTES_MAX, BYTES_MAX].map(|len| encode_frame(&value(len)).unwrap());
        let refused = Err(Code::ResourceExhausted);
        assert_eq!(count(&[&short[..], &long[..]].concat()).await, Ok(2));
        assert_eq!(count(&long[..PREFIX_BYTES]).await, refused);
        assert_eq!(
            count(&[&short[..], &longer[..PREFIX_BYTES]].concat()).await,
            refused
        );
    }

    #[tokio::test]
    async fn other_bytes_are_errors() {
        let http: &[u8] = b"HTTP/1.1 400 Bad Request\r\n\r\n";
        for bytes in [
            http,
            &[1, 0, 0, 0, 0],
            &[0, 0],
            &[0, 0, 0, 0, 2, 10],
            &[0, 0, 0, 0, 1, 7],
        ] {
            assert_eq!(count(bytes).await, Err(Code::Internal), "{bytes:?}");
        }
    }

    #[tokio::test]
    async fn the_first_byte_tells_the_kind_and_stays_unread() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        for (sent, expected) in [("\0\0", true), ("PRI *", false), ("", false)] {
            let mut caller = TcpStream::connect(listener.local_addr().unwrap())
                .await
                .unwrap();
            caller.write_all(sent.as_bytes()).await.unwrap();
            drop(caller);
            let mut stream: PeerStream = Either::Left(listener.accept().await.unwrap().0);
            assert_eq!(is_bare(&mut stream).await.unwrap(), expected);
            let mut read = String::new();
            stream.read_to_string(&mut read).await.unwrap();
            assert_eq!(read, sent);
        }
    }
}
