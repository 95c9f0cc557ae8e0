//! etcd's v2 API and `/kv`, over HTTP.

mod beside_etcd;
mod examples;
mod lifetimes;
mod migration;
mod recorded;
mod requests;
mod sizes;
mod space;
mod steps;

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::pages;
use ferrod_harness::{Client, Setup, run_test};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

pub use beside_etcd::{BesideOptions, run_beside};
pub use examples::run_page;
pub use lifetimes::ttls;
pub use recorded::{Options, as_recorded, run};
pub use sizes::limits;
pub use space::{
    a_stranger_compacts_nothing, an_old_alarm_is_cleared, v3_history_stays, writers_go_on,
};

/// Requests that no well-behaved client sends get an error, and leave the keys as they are.
///
/// # Errors
/// If one is accepted.
pub fn bad_requests(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let member = Setup::new(ferrod, folder)?.start()?;
        let url = member.setup().endpoint();
        let client = Client::connect(&url).await?;
        let revision = client.put("/a/b", "kept").await?;

        let long = "x".repeat(64 << 10);
        for (method, path, status) in [
            ("PUT", format!("/v2/keys/{long}"), 414),
            ("PUT", format!("/kv/{long}"), 414),
            ("PUT", "/kv/a/../b".to_owned(), 400),
            ("PUT", "/kv/a//b".to_owned(), 400),
            ("PUT", "/v2/keys/a".to_owned(), 403),
            ("PUT", "/v2/keys/a/b/c".to_owned(), 400),
            ("DELETE", "/v2/keys/a/..?recursive=true".to_owned(), 400),
            ("PUT", "/v2/keys/a%".to_owned() + "?value=%", 400),
        ] {
            let page = pages::ask(&url, method, &path, b"x").await?;
            let shown = &path[..path.len().min(40)];
            ensure!(page.status == status, "{method} {shown}: {}", page.status);
        }
        for path in ["/v2/keys/c", "/kv/c"] {
            endless_body(&url, path).await?;
        }
        let now = client.get("/a/b").await?.context("the key is gone")?;
        ensure!(now.value == "kept" && now.mod_revision == revision);
        let last = client.put("/last", "").await?;
        ensure!(last == revision + 1, "something was written");
        drop(client);

        // A name of nearly that length is a key like any other.
        let name = format!("/kv/{}", &long[..60_000]);
        let put = pages::ask(&url, "PUT", &name, b"value").await?;
        ensure!(put.status == 201, "{}", put.status);
        pages::get(&url, &name).await?.is(200, "value")?;

        let without_v2 = member.setup().clone().flag("--enable-v2=false");
        tokio::task::spawn_blocking(|| member.stop()).await??;
        let member = without_v2.start()?;
        let missing = pages::get(&url, "/v2/keys/a/b").await?;
        missing.is(404, "404 page not found\n")?;
        pages::get(&url, "/kv/a/b").await?.is(200, "kept")?;
        tokio::task::spawn_blocking(|| member.stop()).await??;
        Ok(())
    })
}

/// Sends a body until the server refuses it.
async fn endless_body(url: &str, path: &str) -> Result<()> {
    let address = url.strip_prefix("http://").context("an http URL")?;
    let mut stream = TcpStream::connect(address).await?;
    let head = format!(
        "PUT {path} HTTP/1.1\r\nhost: {address}\r\ncontent-type: application/x-www-form-urlencoded\r\n\
         transfer-encoding: chunked\r\n\r\n"
    );
    stream.write_all(head.as_bytes()).await?;
    let (mut reader, mut writer) = stream.split();
    let chunk = [b"10000\r\n".as_slice(), &[b'x'; 0x10000], b"\r\n"].concat();
    let send = async {
        while writer.write_all(&chunk).await.is_ok() {}
        std::future::pending::<()>().await;
    };
    let mut answer = [0; 12];
    tokio::select! {
        () = send => {}
        read = reader.read_exact(&mut answer) => drop(read?),
    }
    ensure!(&answer == b"HTTP/1.1 413", "{:?}", str::from_utf8(&answer));
    Ok(())
}
