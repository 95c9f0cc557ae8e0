//! Requests to the JSON gateway that are too long, too slow, incomplete, or from a foreign web
//! site.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::pages;
use ferrod_harness::{Program, Setup, run_test};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const PUT: &[u8] = br#"{"key":"Zm9v","value":"YmFy"}"#;
const GET: &[u8] = br#"{"key":"Zm9v"}"#;

/// Sends them to a new member, which must refuse them and continue to serve.
///
/// # Errors
/// If a response is missing or wrong.
pub fn hostile_requests(program: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::from(program).flag("--host-whitelist=127.0.0.1");
        let member = Setup::new(program, folder)?.start()?;
        let url = member.setup().endpoint();
        let address = url.strip_prefix("http://").context("an http URL")?;
        let written = pages::post(&url, "/v3/kv/put", PUT).await?;
        ensure!(written.status == 200, "{written:?}");

        // The limit for requests is 1.5 MiB by default.
        for len in [3 << 20, 30 << 20] {
            let body = format!(r#"{{"key":"Zm9v","value":"{}"}}"#, "A".repeat(len));
            let page = pages::post(&url, "/v3/kv/put", body.as_bytes()).await;
            let code = page.map(|page| page.status);
            // The connection may be closed while the client still writes.
            ensure!(!matches!(code, Ok(code) if code != 429), "{code:?}");
        }

        // One byte at a time, and another client that never finishes its request.
        let mut unfinished = begin(address, address).await?;
        unfinished.write_all(&GET[..5]).await?;
        let mut slow = begin(address, address).await?;
        for byte in GET {
            slow.write_all(&[*byte]).await?;
            tokio::task::yield_now().await;
        }
        let status = read_status(slow).await?;
        ensure!(status == "200", "a slow request has the status {status}");

        // A web site that has resolved its own name to the address of the member.
        let mut foreign = begin(address, "evil.example").await?;
        foreign.write_all(GET).await?;
        let status = read_status(foreign).await?;
        ensure!(status == "421", "a foreign site gets the status {status}");

        let found = pages::post(&url, "/v3/kv/range", GET).await?.text();
        ensure!(found.contains(r#""value":"YmFy""#), "{found}");
        tokio::task::spawn_blocking(|| member.stop()).await??;
        drop(unfinished);
        Ok(())
    })
}

/// Sends the head of a request whose body has the length of `GET`.
async fn begin(address: &str, host: &str) -> Result<TcpStream> {
    let mut stream = TcpStream::connect(address).await?;
    let len = GET.len();
    let head =
        format!("POST /v3/kv/range HTTP/1.1\r\nhost: {host}\r\ncontent-length: {len}\r\n\r\n");
    stream.write_all(head.as_bytes()).await?;
    Ok(stream)
}

async fn read_status(mut stream: TcpStream) -> Result<String> {
    let mut line = [0; 12];
    stream.read_exact(&mut line).await?;
    Ok(String::from_utf8_lossy(&line[9..]).into_owned())
}
