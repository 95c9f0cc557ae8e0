//! A client of `/v2/keys`.

use anyhow::{Context, Result, ensure};
use ferrod_harness::PATIENCE;
use ferrod_harness::pages;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

/// Sends a request such as `PUT /a?ttl=5 value=1`, and returns the status and the response.
pub(super) async fn send(url: &str, request: &str) -> Result<(u16, Value)> {
    let (method, rest) = request.split_once(' ').context("a method and a path")?;
    let (path, form) = rest.split_once(' ').unwrap_or((rest, ""));
    let form_type = "content-type: application/x-www-form-urlencoded\r\n";
    let path = format!("/v2/keys{path}");
    let page = pages::ask_with(url, method, &path, form_type, form.as_bytes()).await?;
    let body = serde_json::from_slice(&page.body).unwrap_or_else(|_| page.text().into());
    Ok((page.status, body))
}

/// Sends a request that must succeed, and returns its node.
pub(super) async fn node(url: &str, request: &str) -> Result<Value> {
    let (status, mut body) = send(url, request).await?;
    ensure!(status < 300, "{request:.60}: {status} {body}");
    Ok(body["node"].take())
}

/// A client that waits for all events.
pub(super) struct Waiter(BufReader<TcpStream>);

impl Waiter {
    /// Returns when the server has begun its response.
    pub(super) async fn start(url: &str, path: &str, is_recursive: bool) -> Result<Waiter> {
        let address = url.strip_prefix("http://").context("an http URL")?;
        let mut stream = TcpStream::connect(address).await?;
        let query = format!("wait=true&stream=true&recursive={is_recursive}");
        let head = format!("GET /v2/keys{path}?{query} HTTP/1.1\r\nhost: {address}\r\n\r\n");
        stream.write_all(head.as_bytes()).await?;
        let mut waiter = Waiter(BufReader::new(stream));
        let status = waiter.line().await?;
        ensure!(status.contains(" 200 "), "wait for {path}: {status}");
        Ok(waiter)
    }

    /// The next event, which is due.
    pub(super) async fn event(&mut self) -> Result<Value> {
        let event = tokio::time::timeout(PATIENCE, self.any_event()).await;
        event.context("no event")?
    }

    /// The next event, however long it takes. Each is a chunk of its own.
    pub(super) async fn any_event(&mut self) -> Result<Value> {
        loop {
            let line = self.line().await?;
            if line.starts_with('{') {
                return Ok(serde_json::from_str(&line)?);
            }
        }
    }

    async fn line(&mut self) -> Result<String> {
        let mut line = String::new();
        let read = self.0.read_line(&mut line).await?;
        ensure!(read > 0, "the events have ended");
        Ok(line)
    }
}
