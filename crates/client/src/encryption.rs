//! TLS around the connection to a server.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};

use ferrod_tls::{ClientTls, explain};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// An encrypted connection. Its errors say what to change.
pub(crate) struct Encrypted<S> {
    stream: TlsStream<S>,
    failure: Arc<OnceLock<String>>,
}

/// Does the handshake with the server at `host`.
pub(crate) async fn encrypt<S>(
    tls: &ClientTls,
    host: &str,
    stream: S,
) -> Result<Encrypted<S>, Box<dyn std::error::Error + Send + Sync>>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let connector = TlsConnector::from(tls.config());
    let connected = connector.connect(tls.server_name(host)?, stream).await;
    Ok(Encrypted {
        stream: connected.map_err(explain)?,
        failure: Arc::default(),
    })
}

impl<S: AsyncRead + AsyncWrite + Unpin> Encrypted<S> {
    /// A handle to the first error of TLS on this connection. With TLS 1.3 a server refuses a
    /// certificate after the handshake, and HTTP/2 may then report only that the connection ended.
    pub(crate) fn failure(&self) -> Arc<OnceLock<String>> {
        self.failure.clone()
    }

    /// After a failed write, reads the reason that the server may have sent before it closed the
    /// connection.
    fn written<T>(
        &mut self,
        cx: &mut Context<'_>,
        result: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if let Poll::Ready(Err(error)) = &result
            && matches!(
                error.kind(),
                io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset
            )
        {
            // The runtime may not have noticed the end yet. The write is then repeated when it has.
            let mut rest = [0; 1];
            let _noted = ready!(Pin::new(self).poll_read(cx, &mut ReadBuf::new(&mut rest)));
        }
        result
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Encrypted<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.stream).poll_read(cx, buffer);
        read.map_err(|error| {
            let error = explain(error);
            if error.kind() == io::ErrorKind::InvalidData {
                self.failure.get_or_init(|| error.to_string());
            }
            error
        })
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Encrypted<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.stream).poll_write(cx, bytes);
        self.written(cx, result)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.stream).poll_write_vectored(cx, slices);
        self.written(cx, result)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let result = Pin::new(&mut self.stream).poll_flush(cx);
        self.written(cx, result)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let result = Pin::new(&mut self.stream).poll_shutdown(cx);
        self.written(cx, result)
    }
}
