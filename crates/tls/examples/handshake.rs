//! A client greets a server whose certificate is its own CA, as `--auto-tls` makes one. A client
//! that trusts another certificate is refused.

use std::error::Error;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::time::Duration;

use ferrod_tls::{
    ClientOptions, ClientTls, KeyPair, Protocol, ServerOptions, ServerTls, self_signed,
};
use rustls::{ClientConnection, ServerConnection, StreamOwned};

type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

fn certificate(folder: &Path) -> Outcome<KeyPair> {
    Ok(self_signed(
        folder,
        &["localhost".to_owned()],
        Duration::from_secs(3600),
    )?)
}

fn answer(listener: &TcpListener, tls: &ServerTls) -> Outcome<()> {
    // Asked for each connection, so that a renewed certificate is used at once.
    let connection = ServerConnection::new(tls.config())?;
    let mut stream = StreamOwned::new(connection, listener.accept()?.0);
    let mut greeting = [0; 5];
    stream.read_exact(&mut greeting)?;
    Ok(stream.write_all(&greeting)?)
}

fn greet(listener: &TcpListener, trusted: &Path) -> Outcome<[u8; 5]> {
    let tls = ClientTls::new(ClientOptions {
        trusted_ca_file: Some(trusted.to_owned()),
        ..ClientOptions::default()
    })?;
    let connection = ClientConnection::new(tls.config(), tls.server_name("localhost")?)?;
    let mut stream = StreamOwned::new(connection, TcpStream::connect(listener.local_addr()?)?);
    let mut echo = [0; 5];
    stream.write_all(b"hello")?;
    stream.read_exact(&mut echo)?;
    Ok(echo)
}

fn main() -> Outcome<()> {
    let folder = tempfile::tempdir()?;
    let own = certificate(&folder.path().join("own"))?;
    let other = certificate(&folder.path().join("other"))?;
    let tls = ServerTls::new(ServerOptions {
        certificate: own.clone(),
        client_certificates: None,
        protocol: Protocol::default(),
    })?;
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let accepting = listener.try_clone()?;
    std::thread::spawn(move || [answer(&accepting, &tls), answer(&accepting, &tls)]);

    assert_eq!(&greet(&listener, &own.cert)?, b"hello");
    let refused = greet(&listener, &other.cert)
        .err()
        .ok_or("it was accepted")?;
    println!("with another CA: {refused}");
    Ok(())
}
