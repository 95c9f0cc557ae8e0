//! Idle connections, as many as this process or the member can have.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::Result;
use tokio::net::TcpStream;

use super::Target;

const CONNECTIONS: usize = 5_000;

pub(super) async fn act(target: Target) -> Result<Infallible> {
    let mut open = Vec::new();
    while open.len() < CONNECTIONS {
        match TcpStream::connect(("127.0.0.1", target.port)).await {
            Ok(socket) => open.push(socket),
            // No descriptor is left here, or the member takes no more.
            Err(_) => break,
        }
        if open.len().is_multiple_of(100) {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
    std::future::pending().await
}
