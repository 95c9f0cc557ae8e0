//! Reads a page of a member. etcd serves pages without TLS only over HTTP/1.1, so they cannot share
//! the connections for calls.

use std::time::Duration;

use bytes::Bytes;
use ferrod_client::Config;
use ferrod_client::tls::ClientTls;
use ferrod_http::ByteStream;
use ferrod_tls::describe_chain;
use futures_util::FutureExt as _;
use http::header::HOST;
use http::{Request, StatusCode};
use http_body_util::{BodyExt, Empty, Limited};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

type BoxError = Box<dyn std::error::Error + Send + Sync>;

const TIMEOUT: Duration = Duration::from_secs(5);
const PAGE_BYTES_MAX: usize = 64 << 20;

/// Reads a page from the first member that has it. `config` has the addresses and certificates.
///
/// # Errors
/// The reason why the last member did not answer.
pub(super) async fn get(config: &Config, path: &str) -> Result<Bytes, String> {
    let mut reason = "there is no endpoint".to_owned();
    for endpoint in &config.endpoints {
        let page = timeout(TIMEOUT, get_from(endpoint, config.tls.as_ref(), path)).await;
        reason = match page {
            Ok(Ok(page)) => return Ok(page),
            Ok(Err(error)) => format!("{endpoint}: {}", describe_chain(&*error)),
            Err(_) => format!("{endpoint}: no response within {TIMEOUT:?}"),
        };
    }
    Err(reason)
}

async fn get_from(endpoint: &str, tls: Option<&ClientTls>, path: &str) -> Result<Bytes, BoxError> {
    let (_scheme, address) = endpoint.split_once("://").unwrap_or(("", endpoint));
    let address = address.split('/').next().unwrap_or(address);
    let stream = TcpStream::connect(address).await?;
    let Some(tls) = tls else {
        return ask(Box::new(stream), address, path).await;
    };
    let mut config = (*tls.config()).clone();
    config.alpn_protocols.clear();
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let connector = TlsConnector::from(std::sync::Arc::new(config));
    let connected = connector.connect(tls.server_name(host)?, stream).await;
    ask(Box::new(connected?), address, path).await
}

async fn ask(stream: Box<dyn ByteStream>, host: &str, path: &str) -> Result<Bytes, BoxError> {
    let (mut requests, connection) = http1::handshake(TokioIo::new(stream)).await?;
    // It ends with the response, and its errors are those of the request.
    tokio::spawn(connection.boxed());
    let request = Request::get(path).header(HOST, host);
    let response = requests
        .send_request(request.body(Empty::<Bytes>::new())?)
        .await?;
    if response.status() != StatusCode::OK {
        return Err(format!("status {}", response.status()).into());
    }
    let body = Limited::new(response.into_body(), PAGE_BYTES_MAX);
    Ok(body.collect().await?.to_bytes())
}
