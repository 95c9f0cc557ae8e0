//! WebSocket connections to the JSON gateway.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::pages;
use ferrod_harness::{PATIENCE, Setup, run_test};
use futures_util::{SinkExt, StreamExt};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::{WebSocketStream, client_async};

/// Opens WebSockets on a new member: a stream, a single call, and one that the client leaves open
/// when the member stops.
///
/// # Errors
/// If a response is missing or wrong.
pub fn web_sockets(program: &Path) -> Result<()> {
    run_test(async |folder| {
        let member = Setup::new(program, folder)?.start()?;
        let url = member.setup().endpoint();

        let mut watch = open(&url, "/v3/watch").await?;
        let created = ask(&mut watch, r#"{"create_request":{"key":"Zm9v"}}"#).await?;
        ensure!(created["result"]["created"] == true, "{created}");
        let mut single = open(&url, "/v3/kv/put").await?;
        let put = ask(&mut single, r#"{"key":"Zm9v","value":"YmFy"}"#).await?;
        ensure!(put["header"]["revision"] == "2", "{put}");
        let event = next(&mut watch).await?;
        let key = &event["result"]["events"][0]["kv"]["key"];
        ensure!(key == "Zm9v", "{event}");
        // Further requests of the same stream.
        let progress = ask(&mut watch, r#"{"progress_request":{}}"#).await?;
        ensure!(progress["result"]["watch_id"] == "-1", "{progress}");
        let refused = ask(&mut watch, "nonsense").await?;
        ensure!(refused["error"]["code"] == 3, "{refused}");
        let end = watch.next().await;
        ensure!(matches!(end, Some(Ok(Message::Close(_)))), "{end:?}");

        // A plain request still works, and a member that stops does not wait for the rest.
        let page = pages::get(&url, "/version").await?;
        ensure!(page.status == 200, "{page:?}");
        let idle = open(&url, "/v3/watch").await?;
        tokio::task::spawn_blocking(|| member.stop()).await??;
        drop(idle);
        Ok(())
    })
}

async fn open(url: &str, path: &str) -> Result<WebSocketStream<TcpStream>> {
    let address = url.strip_prefix("http://").context("an http URL")?;
    let mut request = format!("ws://{address}{path}").into_client_request()?;
    let protocol = "Bearer, token".parse()?;
    request
        .headers_mut()
        .insert("sec-websocket-protocol", protocol);
    let (socket, response) = client_async(request, TcpStream::connect(address).await?).await?;
    let protocol = &response.headers()["sec-websocket-protocol"];
    ensure!(protocol == "Bearer", "{protocol:?}");
    Ok(socket)
}

async fn ask(socket: &mut WebSocketStream<TcpStream>, request: &str) -> Result<Value> {
    socket.send(Message::text(request)).await?;
    next(socket).await
}

async fn next(socket: &mut WebSocketStream<TcpStream>) -> Result<Value> {
    let message = tokio::time::timeout(PATIENCE.min(Duration::from_secs(20)), socket.next());
    let message = message.await?.context("the socket is closed")??;
    Ok(serde_json::from_str(message.to_text()?)?)
}
