//! An HTTP/2 connection with hand-written frames, which can be wrong, late or missing.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::frame::{END_HEADERS, kind, push_head};
use ferrod_harness::header_table::HeaderTable;
use prost::Message;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::Target;

/// A connection that only sends and reads when it is told to.
pub(super) struct Raw {
    socket: TcpStream,
    headers: HeaderTable,
    next_stream: u32,
    unsent: Vec<u8>,
}

impl Raw {
    pub(super) async fn connect(target: &Target) -> Result<Raw> {
        let socket = TcpStream::connect(("127.0.0.1", target.port)).await?;
        socket.set_nodelay(true)?;
        let mut unsent = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
        push_head(&mut unsent, 0, kind::SETTINGS, 0, 0);
        Ok(Raw {
            socket,
            headers: HeaderTable::default(),
            next_stream: 1,
            unsent,
        })
    }

    /// Begins a call, and gives the number of its stream.
    pub(super) fn begin(&mut self, path: &'static str) -> u32 {
        self.begin_with(path, &[])
    }

    /// As [`Raw::begin`], with further headers.
    pub(super) fn begin_with(&mut self, path: &'static str, headers: &[(&str, &str)]) -> u32 {
        let stream = self.next_stream;
        self.next_stream += 2;
        let mut block = Vec::new();
        self.headers.encode_call(path, "127.0.0.1", &mut block);
        for (name, value) in headers {
            // A literal with a new name, not to be remembered.
            block.push(0);
            for text in [name, value] {
                block.push(text.len() as u8);
                block.extend_from_slice(text.as_bytes());
            }
        }
        let out = &mut self.unsent;
        push_head(out, block.len(), kind::HEADERS, END_HEADERS, stream);
        out.extend_from_slice(&block);
        stream
    }

    /// A whole message, of which the stream may have more.
    pub(super) fn message(&mut self, stream: u32, message: &impl Message) {
        let bytes = framed(message);
        self.data(stream, &bytes);
    }

    /// The first half of a message.
    pub(super) fn half_message(&mut self, stream: u32, message: &impl Message) {
        let bytes = framed(message);
        self.data(stream, &bytes[..bytes.len() / 2]);
    }

    /// Bytes of the call's body, whatever they are.
    pub(super) fn data(&mut self, stream: u32, bytes: &[u8]) {
        const FRAME_BYTES_MAX: usize = 16 << 10;
        for frame in bytes.chunks(FRAME_BYTES_MAX) {
            push_head(&mut self.unsent, frame.len(), kind::DATA, 0, stream);
            self.unsent.extend_from_slice(frame);
        }
    }

    /// Sends the queued bytes.
    pub(super) async fn send(&mut self) -> Result<()> {
        self.socket.write_all(&self.unsent).await?;
        self.unsent.clear();
        Ok(())
    }

    /// Sends one of the queued bytes.
    pub(super) async fn send_byte(&mut self) -> Result<()> {
        let byte = self.unsent.first().copied().context("all is said")?;
        self.socket.write_all(&[byte]).await?;
        self.unsent.remove(0);
        Ok(())
    }

    /// Reads and ignores all bytes that arrive within this time.
    pub(super) async fn take_in(&mut self, length: Duration) -> Result<()> {
        const FAREWELL_BYTES: usize = 100;
        let mut buffer = vec![0; 64 << 10];
        let read = async {
            loop {
                let len = self.socket.read(&mut buffer[FAREWELL_BYTES..]).await?;
                // A member that closes a connection says why, in its last frame.
                let farewell = &buffer[..FAREWELL_BYTES];
                ensure!(len > 0, "closed with {}", farewell.escape_ascii());
                buffer.copy_within(len..len + FAREWELL_BYTES, 0);
            }
        };
        match tokio::time::timeout(length, read).await {
            Ok(Err(error)) => Err(error),
            Ok(Ok(())) | Err(_) => Ok(()),
        }
    }
}

fn framed(message: &impl Message) -> Vec<u8> {
    let body = message.encode_to_vec();
    let mut bytes = vec![0];
    bytes.extend_from_slice(&(body.len() as u32).to_be_bytes());
    bytes.extend_from_slice(&body);
    bytes
}
