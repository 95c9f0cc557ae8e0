//! Reads an HTTP page of a member, such as its metrics.

use std::time::Duration;

use bytes::Bytes;
use ferrod_tls::{ClientTls, describe_chain};
use http::header::HOST;
use http::{Request, StatusCode};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tonic::Code;

use crate::connection::{AsyncReadWrite, Dialer, innermost};
use crate::endpoint::Endpoint;
use crate::pool::tls;
use crate::{Config, Error};

/// Limit of the size of a page.
const BYTES_MAX: usize = 64 << 20;
const TIMEOUT: Duration = Duration::from_secs(5);

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// Why there is no response.
#[derive(Debug, thiserror::Error)]
pub enum PageError {
    /// The configuration cannot be used.
    #[error(transparent)]
    Config(#[from] Error),
    /// Nothing accepts the connection.
    #[error("{0}")]
    Unreachable(String),
    /// TLS or HTTP has failed, perhaps because the port serves only gRPC.
    #[error("{0}")]
    Protocol(String),
    /// The call timeout has passed.
    #[error("the member does not answer")]
    Timeout,
}

/// Reads an HTTP page, such as `/metrics`, of the member at the first endpoint of the
/// configuration.
///
/// Pages need no credentials, but the client's certificate if the server demands one.
///
/// # Errors
/// If the member cannot be reached, or has no such page.
pub async fn read_page(config: &Config, path: &str) -> Result<String, Error> {
    let text = match fetch_page(config, path).await {
        Ok((StatusCode::OK, page)) => return Ok(page),
        Ok((status, _)) => format!("{path}: {status}"),
        Err(PageError::Config(error)) => return Err(error),
        Err(error) => error.to_string(),
    };
    Err(Error::Status {
        code: Code::Unavailable,
        text,
    })
}

/// As [`read_page`], but returns a response of any status.
///
/// # Errors
/// If there is none.
pub async fn fetch_page(config: &Config, path: &str) -> Result<(StatusCode, String), PageError> {
    exchange(config, path, None).await
}

/// As [`fetch_page`], with a `POST` of this body.
///
/// # Errors
/// If there is no response.
pub async fn post_page(
    config: &Config,
    path: &str,
    body: String,
) -> Result<(StatusCode, String), PageError> {
    exchange(config, path, Some(body)).await
}

async fn exchange(
    config: &Config,
    path: &str,
    body: Option<String>,
) -> Result<(StatusCode, String), PageError> {
    let endpoint = Endpoint::parse(config.endpoints.first().ok_or(Error::NoEndpoint)?)?;
    let (tls, dialer) = (
        tls(&endpoint, config)?,
        Dialer::new(&endpoint, config, None),
    );
    let fetch = async {
        let (stream, host) = dialer
            .socket()
            .await
            .map_err(|error| PageError::Unreachable(innermost(&*error)))?;
        let response = request_over(tls, stream, host, path, body).await;
        response.map_err(|error| PageError::Protocol(describe_chain(&*error)))
    };
    let fetched = timeout(config.call_timeout.unwrap_or(TIMEOUT), fetch).await;
    fetched.map_err(|_| PageError::Timeout)?
}

async fn request_over(
    tls: Option<ClientTls>,
    stream: Box<dyn AsyncReadWrite>,
    host: &str,
    path: &str,
    body: Option<String>,
) -> Result<(StatusCode, String), BoxError> {
    let Some(tls) = tls else {
        return request(stream, host, path, body).await;
    };
    // Calls use HTTP/2, which would be too much for one page.
    let mut settings = (*tls.config()).clone();
    settings.alpn_protocols = vec![b"http/1.1".to_vec()];
    let connector = TlsConnector::from(std::sync::Arc::new(settings));
    let stream = connector.connect(tls.server_name(host)?, stream).await;
    request(Box::new(stream?), host, path, body).await
}

async fn request(
    stream: Box<dyn AsyncReadWrite>,
    host: &str,
    path: &str,
    body: Option<String>,
) -> Result<(StatusCode, String), BoxError> {
    let connecting = http1::handshake::<_, Full<Bytes>>(TokioIo::new(stream));
    let (mut sender, connection) = connecting.await?;
    // The task ends with the sender, which also reports its errors.
    tokio::spawn(connection);
    let request = match body {
        Some(_) => Request::post(path),
        None => Request::get(path),
    };
    let request = request
        .header(HOST, host)
        .body(Full::from(body.unwrap_or_default()))?;
    let (parts, body) = sender.send_request(request).await?.into_parts();
    let body = Limited::new(body, BYTES_MAX).collect().await?.to_bytes();
    Ok((parts.status, String::from_utf8_lossy(&body).into_owned()))
}

#[cfg(test)]
mod tests {
    use ferrod_tls::{ClientOptions, ClientTls, Protocol, ServerOptions, ServerTls, self_signed};
    use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    use super::*;

    const PAGE: &str = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nup 1\n";

    /// Answers one request.
    async fn answer(mut stream: impl AsyncRead + AsyncWrite + Unpin, response: &str) {
        let mut request = [0; 256];
        let len = stream.read(&mut request).await.unwrap();
        assert!(request[..len].starts_with(b"GET /metrics HTTP/1.1\r\nhost: 127.0.0.1\r\n"));
        stream.write_all(response.as_bytes()).await.unwrap();
        stream.flush().await.unwrap();
    }

    async fn serve(response: &'static str) -> Config {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move { answer(listener.accept().await.unwrap().0, response).await });
        Config::new([endpoint])
    }

    #[tokio::test]
    async fn only_a_page_is_returned() {
        let config = serve(PAGE).await;
        assert_eq!(read_page(&config, "/metrics").await.unwrap(), "up 1\n");
        // Without a length, the page ends with its connection.
        let config = serve("HTTP/1.0 200 OK\r\nServer: x\r\n\r\nup 1\n").await;
        assert_eq!(read_page(&config, "/metrics").await.unwrap(), "up 1\n");
        let config = serve("HTTP/1.1 404 Not Found\r\nContent-Length: 3\r\n\r\n404").await;
        let error = read_page(&config, "/metrics").await.unwrap_err();
        assert!(error.to_string().contains("404 Not Found"), "{error}");
        let config = serve("SSH-2.0-OpenSSH_10.0\r\n").await;
        let error = read_page(&config, "/metrics").await.unwrap_err();
        assert!(error.to_string().contains("invalid HTTP"), "{error}");
    }

    #[tokio::test]
    async fn a_page_is_read_over_tls() {
        let folder = tempfile::tempdir().unwrap();
        let hosts = ["127.0.0.1".to_owned()];
        let certificate = self_signed(folder.path(), &hosts, Duration::from_secs(3600)).unwrap();
        let tls = ClientTls::new(ClientOptions {
            trusted_ca_file: Some(certificate.cert.clone()),
            ..ClientOptions::default()
        });
        let server = ServerTls::new(ServerOptions {
            certificate,
            client_certificates: None,
            protocol: Protocol::default(),
        });
        let acceptor = TlsAcceptor::from(server.unwrap().config());
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("https://{}", listener.local_addr().unwrap());
        tokio::spawn(async move {
            let (stream, _) = listener.accept().await.unwrap();
            answer(acceptor.accept(stream).await.unwrap(), PAGE).await;
        });
        let config = Config {
            tls: Some(tls.unwrap()),
            ..Config::new([endpoint])
        };
        assert_eq!(read_page(&config, "/metrics").await.unwrap(), "up 1\n");
    }
}
