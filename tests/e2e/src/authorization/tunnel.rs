//! A plain port in front of a member that speaks TLS, so that any client can use it with a
//! certificate.

use std::sync::Arc;

use anyhow::{Context, Result};
use ferrod_client::tls::ClientTls;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;

/// Forwards the connections of a new port to `port`, where they get the certificate of `tls`.
/// Returns the endpoint.
pub(super) async fn open(port: u16, tls: ClientTls) -> Result<String> {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
    let endpoint = format!("http://{}", listener.local_addr()?);
    let tls = Arc::new(tls);
    tokio::spawn(async move {
        while let Ok((plain, _)) = listener.accept().await {
            tokio::spawn(forward(plain, port, tls.clone()));
        }
    });
    Ok(endpoint)
}

async fn forward(mut plain: TcpStream, port: u16, tls: Arc<ClientTls>) -> Result<()> {
    let server = TcpStream::connect(("127.0.0.1", port)).await?;
    let name = tls.server_name("127.0.0.1")?;
    let connected = TlsConnector::from(tls.config()).connect(name, server).await;
    let mut encrypted = connected.context("connect with a certificate")?;
    // One side has closed the connection.
    let _closed = tokio::io::copy_bidirectional(&mut plain, &mut encrypted).await;
    Ok(())
}
