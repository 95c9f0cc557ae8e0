//! The socket of a connection, with or without TLS.

use std::io::{self, BufRead as _, ErrorKind, IoSlice, Write};
use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::{Context, Result};
use ferrod_client::tls::{ClientOptions, ClientTls, KeyPair};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, ClientConnection, DigitallySignedStruct, SignatureScheme};
use tokio::io::{AsyncReadExt as _, Interest};
use tokio::net::{TcpSocket, TcpStream};

/// Space for one read, which may have many responses.
const READ_BYTES: usize = 256 << 10;

/// The address at which a member listens on this machine, and how it is called.
#[derive(Debug, Clone)]
pub(crate) struct ServerAddress {
    pub(crate) port: u16,
    /// For a port with TLS.
    pub(crate) tls: Option<Arc<ClientConfig>>,
    /// The loopback address to call from, if not the usual one.
    pub(crate) source: Option<Ipv4Addr>,
    /// The deadline of each call as gRPC writes it, such as `500m`.
    pub(crate) timeout: Option<&'static str>,
}

impl ServerAddress {
    /// A port with TLS. Certificates are not checked, because that costs more than the rest of a
    /// handshake, and would take the processor from the server.
    pub(crate) fn encrypted(port: u16) -> Result<Self> {
        Self::with_certificate(port, None)
    }

    /// The same for a client that shows a certificate.
    pub(crate) fn with_certificate(port: u16, certificate: Option<KeyPair>) -> Result<Self> {
        let client = ClientTls::new(ClientOptions {
            certificate,
            skip_verification: true,
            ..ClientOptions::default()
        })?;
        let mut tls = client.config();
        let mut config = Arc::make_mut(&mut tls).dangerous();
        config.set_certificate_verifier(Arc::new(NoChecks));
        Ok(Self {
            tls: Some(tls),
            ..port.into()
        })
    }
}

impl From<u16> for ServerAddress {
    fn from(port: u16) -> Self {
        Self {
            port,
            tls: None,
            source: None,
            timeout: None,
        }
    }
}

/// A connected socket.
#[derive(Debug)]
pub(super) struct Socket {
    tcp: TcpStream,
    tls: Option<Box<ClientConnection>>,
    /// Encrypted bytes of one read. rustls itself would read 4 KiB at a time.
    records: Vec<u8>,
}

impl Socket {
    pub(super) async fn connect(address: ServerAddress) -> Result<Self> {
        let tcp = TcpSocket::new_v4()?;
        if let Some(source) = address.source {
            tcp.bind((source, 0).into()).context("bind")?;
        }
        let tcp = tcp.connect((Ipv4Addr::LOCALHOST, address.port).into());
        let tcp = tcp.await.context("connect")?;
        tcp.set_nodelay(true)?;
        let name = ServerName::from(std::net::IpAddr::from(Ipv4Addr::LOCALHOST));
        let tls = address
            .tls
            .map(|config| ClientConnection::new(config, name));
        Ok(Self {
            tcp,
            tls: tls.transpose()?.map(Box::new),
            records: Vec::new(),
        })
    }

    /// Writes as much as the server takes now.
    pub(super) fn try_write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.try_flush()?;
        let Some(tls) = &mut self.tls else {
            return self.tcp.try_write(bytes);
        };
        // Before the end of the handshake, only a limited number of bytes is accepted.
        let written = tls.writer().write(bytes)?;
        match self.try_flush() {
            Err(error) if error.kind() != ErrorKind::WouldBlock => Err(error),
            _ if written == 0 => Err(ErrorKind::WouldBlock.into()),
            _ => Ok(written),
        }
    }

    /// Writes what is encrypted already.
    pub(super) fn try_flush(&mut self) -> io::Result<()> {
        if let Some(tls) = &mut self.tls {
            while tls.wants_write() {
                tls.write_tls(&mut Records(&self.tcp))?;
            }
        }
        Ok(())
    }

    /// Whether something that was written must still be sent.
    pub(super) fn has_unsent(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| tls.wants_write())
    }

    /// Waits until more can be read or written, and returns whether it can be read.
    pub(super) async fn ready(&self) -> io::Result<bool> {
        let ready = self.tcp.ready(Interest::READABLE | Interest::WRITABLE);
        Ok(ready.await?.is_readable())
    }

    /// Waits for bytes of the server, and appends them to `input`. Returns 0 at their end.
    ///
    /// Safe to drop while waiting.
    pub(super) async fn read(&mut self, input: &mut Vec<u8>) -> Result<usize> {
        let Some(tls) = &mut self.tls else {
            input.reserve(READ_BYTES);
            return self.tcp.read_buf(input).await.context("read");
        };
        let before = input.len();
        while input.len() == before {
            self.records.clear();
            self.records.reserve(READ_BYTES);
            if self.tcp.read_buf(&mut self.records).await.context("read")? == 0 {
                return Ok(0);
            }
            let mut records = &self.records[..];
            while !records.is_empty() && tls.read_tls(&mut records)? > 0 {
                let mut left = tls.process_new_packets()?.plaintext_bytes_to_read();
                while left > 0 {
                    let chunk = tls.reader().into_first_chunk()?;
                    let len = chunk.len();
                    input.extend_from_slice(chunk);
                    tls.reader().consume(len);
                    left -= len;
                }
            }
            // The handshake has answers.
            while tls.wants_write() && tls.write_tls(&mut Records(&self.tcp)).is_ok() {}
        }
        Ok(input.len() - before)
    }
}

/// Accepts every server, even one without the key of its certificate.
#[derive(Debug)]
struct NoChecks;

impl ServerCertVerifier for NoChecks {
    fn verify_server_cert(
        &self,
        _certificate: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server: &ServerName<'_>,
        _ocsp: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ECDSA_NISTP256_SHA256]
    }
}

/// The encrypted bytes, as rustls writes them.
struct Records<'s>(&'s TcpStream);

impl Write for Records<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    /// Without this, each record would be a system call and a packet.
    fn write_vectored(&mut self, records: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.try_write_vectored(records)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
