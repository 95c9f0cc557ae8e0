//! A client that sends pings all the time.

use anyhow::{Context, Result, ensure};
use ferrod_harness::PATIENCE;
use ferrod_harness::frame::{FrameHead, HEADER_LEN, kind, number, push_head};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const ENHANCE_YOUR_CALM: u32 = 0xb;

/// Its connection ends, with the reason that gRPC clients understand. The real etcd passes this
/// test too.
///
/// # Errors
/// When it does not.
pub(super) async fn end_a_connection(port: u16) -> Result<()> {
    let mut socket = TcpStream::connect(("127.0.0.1", port)).await?;
    let mut sent = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    push_head(&mut sent, 0, kind::SETTINGS, 0, 0);
    for _ in 0..4 {
        push_head(&mut sent, 8, kind::PING, 0, 0);
        sent.extend_from_slice(&[0; 8]);
    }
    socket.write_all(&sent).await?;
    let mut received = Vec::new();
    let ending = socket.read_to_end(&mut received);
    let ended = tokio::time::timeout(PATIENCE, ending).await;
    ended.context("the connection goes on")??;
    let mut rest = &received[..];
    while let Some(head) = FrameHead::parse(rest) {
        let (payload, next) = rest[HEADER_LEN..].split_at(head.len);
        if head.kind == kind::GOAWAY {
            ensure!(
                number(payload, 4) == ENHANCE_YOUR_CALM && payload.ends_with(b"too_many_pings")
            );
            return Ok(());
        }
        rest = next;
    }
    anyhow::bail!("the connection ended without a reason")
}
