//! Requests over plain HTTP/2 with any headers and bodies, whose responses are read only on demand.

use std::io::Write as _;

use anyhow::{Context, Result};
use bytes::Bytes;
use flate2::write::GzEncoder;
use h2::SendStream;
use h2::client::{ResponseFuture, SendRequest};
use http::{HeaderMap, Request};
use tokio::net::TcpStream;

/// The content type of gRPC calls.
pub const GRPC: (&str, &str) = ("content-type", "application/grpc");

/// One connection to a member.
pub struct Connection {
    sender: SendRequest<Bytes>,
    url: String,
}

/// A whole response.
#[derive(Debug)]
pub struct Answer {
    /// The HTTP status.
    pub status: u16,
    /// With the trailers.
    pub headers: HeaderMap,
    /// All data.
    pub body: Vec<u8>,
}

impl Connection {
    /// Connects to a URL such as `http://127.0.0.1:2379`. Of each response, 1 KiB arrives before it is
    /// read.
    pub async fn open(url: &str) -> Result<Connection> {
        Connection::with_window(url, 1 << 10).await
    }

    /// As [`Connection::open`], for long responses that are read.
    pub async fn open_wide(url: &str) -> Result<Connection> {
        Connection::with_window(url, 4 << 20).await
    }

    async fn with_window(url: &str, bytes: u32) -> Result<Connection> {
        let address = url.strip_prefix("http://").context("an http URL")?;
        let socket = TcpStream::connect(address).await?;
        socket.set_nodelay(true)?;
        let mut settings = h2::client::Builder::new();
        settings
            .initial_window_size(bytes)
            .initial_connection_window_size(1 << 30);
        let (sender, connection) = settings.handshake(socket).await?;
        tokio::spawn(connection);
        let url = url.to_owned();
        Ok(Connection { sender, url })
    }

    /// Sends the headers of a request.
    pub async fn begin(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
    ) -> Result<(ResponseFuture, SendStream<Bytes>)> {
        let mut request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.url));
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let mut sender = self.sender.clone().ready().await?;
        Ok(sender.send_request(request.body(())?, false)?)
    }

    /// Sends a whole request.
    pub async fn send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: impl Into<Bytes>,
    ) -> Result<ResponseFuture> {
        let (response, mut stream) = self.begin(method, path, headers).await?;
        stream.send_data(body.into(), true)?;
        Ok(response)
    }

    /// Makes a gRPC call with one encoded message.
    pub async fn call(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        message: &[u8],
    ) -> Result<Answer> {
        let headers = [&[GRPC], headers].concat();
        Answer::read(
            self.send("POST", path, &headers, framed(0, message))
                .await?,
        )
        .await
    }
}

impl Answer {
    /// Reads a response to its end.
    pub async fn read(response: ResponseFuture) -> Result<Answer> {
        let (head, mut stream) = response.await?.into_parts();
        let mut answer = Answer {
            status: head.status.as_u16(),
            headers: head.headers,
            body: Vec::new(),
        };
        // After a complete response, the server may reset a request that it has not read.
        while !stream.is_end_stream()
            && let Some(data) = stream.data().await
        {
            let data = data?;
            stream.flow_control().release_capacity(data.len())?;
            answer.body.extend_from_slice(&data);
        }
        if !stream.is_end_stream() {
            answer
                .headers
                .extend(stream.trailers().await?.unwrap_or_default());
        }
        Ok(answer)
    }

    /// The value of a header or a trailer; empty if there is none.
    pub fn header(&self, name: &str) -> &str {
        let value = self.headers.get(name);
        value
            .and_then(|value| value.to_str().ok())
            .unwrap_or_default()
    }
}

/// A message behind gRPC's prefix.
pub fn framed(format: u8, message: &[u8]) -> Vec<u8> {
    [
        &[format][..],
        &(message.len() as u32).to_be_bytes(),
        message,
    ]
    .concat()
}

/// A message behind its prefix, compressed by gzip.
pub fn compressed(message: &[u8]) -> Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(message)?;
    Ok(framed(1, &encoder.finish()?))
}
