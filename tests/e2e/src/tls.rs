//! Members that speak TLS with clients and with each other: certificates of all origins, their
//! renewal under load, and strangers.

mod forged;
mod members;
mod server_names;
mod sets;
mod silent;

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use ferrod_client::tls::{ClientOptions, ClientTls, KeyPair};
use ferrod_client::{Client, Config, KeyRange};
use ferrod_harness::certificates::{Certificates, connect, issue, new_ca, replace, replace_pair};
use ferrod_harness::{Load, Program, Setup, block_on};
use ferrod_tls::sets::{Ca, Files, Purpose};

pub use forged::forged_certificates;
pub use members::{between_members, made_by_members};
pub use server_names::server_names;
pub use sets::{Options, run};
pub use silent::silent_clients;

/// A member that serves clients over TLS.
fn setup(binary: &Path, folder: &Path, files: &Files) -> Result<Setup> {
    let server = &files.server;
    let program = Program::new(binary)
        .clients_over_tls()
        .flag(format!("--cert-file={}", server.cert.display()))
        .flag(format!("--key-file={}", server.key.display()))
        .flag(format!("--trusted-ca-file={}", files.ca.display()));
    Setup::new(program, folder)
}

/// Certificate, CA and revocation list are replaced while clients write, some on one connection and
/// some on a new one each time. No request fails, and at the end the old certificate is refused.
///
/// # Errors
/// When one fails.
pub fn renewal(ferrod: &Path) -> Result<()> {
    let Certificates { folder, ca, files } = Certificates::new()?;
    let crl_file = folder.path().join("crl.der");
    let revoke = |ca: &Ca, serials: &[u64]| -> Result<()> {
        let list = ca.revoke(serials).map_err(|error| anyhow!(error))?;
        replace(&crl_file, &list)
    };
    revoke(&ca, &[])?;
    let setup = setup(ferrod, folder.path(), &files)?;
    let setup = setup.flag(format!("--client-crl-file={}", crl_file.display()));
    let member = setup.start()?;
    let endpoint = setup.endpoint();
    // Clients read this file again for each new connection.
    let current = folder.path().join("current");
    std::fs::create_dir(&current)?;
    let pair = issue(&ca, Purpose::Client, 3, &current, "client")?;
    let trusted = current.join("ca.pem");
    std::fs::write(&trusted, ca.pem())?;
    block_on(async {
        let load = start_load(&endpoint, &trusted, &pair).await?;
        load.progress(50).await?;
        let next = new_ca("etcd-ca-2")?;
        let both = ca.pem() + &next.pem();
        for file in [&trusted, &files.ca] {
            replace(file, both.as_bytes())?;
        }
        load.progress(50).await?;
        replace_pair(&next, Purpose::Server, 4, folder.path(), "server")?;
        load.progress(50).await?;
        replace_pair(&next, Purpose::Client, 5, &current, "client")?;
        load.progress(50).await?;
        revoke(&next, &[3])?;
        for file in [&trusted, &files.ca] {
            replace(file, next.pem().as_bytes())?;
        }
        load.progress(50).await?;
        stop_load(load).await?;
        let old = connect(&endpoint, &trusted, Some(files.client.clone())).await?;
        let old = old.with_call_timeout(Some(Duration::from_secs(2)));
        ensure!(
            old.put("key", "value").await.is_err(),
            "the old CA is still trusted"
        );
        anyhow::Ok(())
    })
    .with_context(|| setup.log_tail(5))?;
    member.stop()?;
    Ok(())
}

/// One address can be listed with TLS and without.
///
/// # Errors
/// When a client is refused.
pub fn both_on_one_address(ferrod: &Path) -> Result<()> {
    let Certificates { folder, files, .. } = Certificates::new()?;
    let setup = setup(ferrod, folder.path(), &files)?;
    let secure = setup.endpoint();
    let plain = secure.replace("https", "http");
    let setup = setup.flag(format!("--listen-client-urls={secure},{plain}"));
    let member = setup.start()?;
    block_on(async {
        let certificate = Some(files.client.clone());
        let encrypted = connect(&secure, &files.ca, certificate).await?;
        encrypted.put("key", "value").await?;
        let open = Client::connect(Config::new([&plain])).await?;
        let found = open.get(KeyRange::single("key")).await?;
        ensure!(found.count == 1, "{found:?}");
        ferrod_harness::pages::get(&plain, "/health")
            .await?
            .is(200, r#"{"health":"true","reason":""}"#)
    })?;
    member.stop()?;
    Ok(())
}

/// Starts two clients that keep their connection, and two that make one for each write.
async fn start_load(endpoint: &str, ca: &Path, pair: &KeyPair) -> Result<Load> {
    let mut load = Load::default();
    for number in 0..4 {
        let first = connect(endpoint, ca, Some(pair.clone())).await?;
        let needed = (first, endpoint.to_owned(), ca.to_owned(), pair.clone());
        load.add_writer(number, Duration::ZERO, move |put| {
            let (mut client, endpoint, ca, pair) = needed.clone();
            async move {
                if number >= 2 {
                    client = reconnect(&endpoint, &ca, &pair).await?;
                }
                Ok(client.put_request(put).await?)
            }
        });
    }
    Ok(load)
}

/// Ends these clients, none of whose writes may have failed.
async fn stop_load(load: Load) -> Result<()> {
    let errors = load.errors();
    ensure!(
        load.finish().await?.unanswered() == 0,
        "puts have failed: {errors:?}"
    );
    Ok(())
}

/// A new client. The files may change between the reading of the certificate and that of its key.
async fn reconnect(endpoint: &str, ca: &Path, pair: &KeyPair) -> Result<Client> {
    loop {
        match connect(endpoint, ca, Some(pair.clone())).await {
            Err(error) if error.to_string().contains("does not match") => {}
            connected => return connected,
        }
    }
}

/// Runs an example of the client, which gets the endpoint, the CA and a certificate.
///
/// # Errors
/// Those of the example.
pub fn example(
    ferrod: &Path,
    run: impl AsyncFnOnce(&str, &Path, KeyPair) -> Result<(), ferrod_client::Error>,
) -> Result<()> {
    let Certificates { folder, files, .. } = Certificates::new()?;
    let setup = setup(ferrod, folder.path(), &files)?;
    let member = setup.start()?;
    block_on(async { Ok(run(&setup.endpoint(), &files.ca, files.client).await?) })?;
    member.stop()?;
    Ok(())
}

fn write_once(setup: &Setup, files: &Files) -> Result<()> {
    block_on(async {
        let client = connect(&setup.endpoint(), &files.ca, Some(files.client.clone())).await?;
        client.put("key", "value").await?;
        anyhow::Ok(())
    })
}

/// Certificates that cannot be used keep a member from starting, with a message that says what to
/// change.
///
/// # Errors
/// When one is accepted, or the message is missing.
pub fn unusable_files(ferrod: &Path) -> Result<()> {
    let certificates = Certificates::new()?;
    let (folder, files) = (certificates.folder.path(), &certificates.files);
    let noise = folder.join("noise.pem");
    std::fs::write(&noise, "no certificate")?;
    let path = |path: &PathBuf| path.display().to_string();
    for (flag, reason) in [
        (
            format!("--key-file={}", path(&files.client.key)),
            "private key does not match public key",
        ),
        (
            "--cert-file=/none".to_owned(),
            "open /none: no such file or directory",
        ),
        (
            format!("--trusted-ca-file={}", path(&noise)),
            "has no certificate",
        ),
        (
            format!("--client-crl-file={}", path(&noise)),
            "is not a certificate revocation list",
        ),
        (
            "--cipher-suites=TLS_BAD".to_owned(),
            "unexpected TLS cipher suite",
        ),
    ] {
        let setup = setup(ferrod, folder, files)?.flag(&flag);
        let ended = setup.command().output()?;
        let log = String::from_utf8_lossy(&ended.stderr);
        ensure!(!ended.status.success(), "{flag}: it starts");
        ensure!(log.contains(reason), "{flag}: {log}");
    }
    Ok(())
}

/// Pages are served over HTTPS on the port that also serves gRPC, to HTTP/1.1 clients too.
///
/// # Errors
/// When one is missing.
pub fn pages(ferrod: &Path) -> Result<()> {
    let certificates = Certificates::new()?;
    let (folder, files) = (certificates.folder.path(), &certificates.files);
    let setup = setup(ferrod, folder, files)?;
    let member = setup.start()?;
    write_once(&setup, files)?;
    for (path, part) in [
        ("/health", "\"health\":\"true\""),
        ("/version", "\"etcdserver\""),
        ("/metrics", "ferrod_server_tls_reload_failures 0"),
    ] {
        let page = page(setup.client_port(), path, &files.ca, Some(&files.client))?;
        ensure!(page.contains(part), "{path}: {page}");
    }
    member.stop()?;
    Ok(())
}

/// Requests a page over HTTPS and HTTP/1.1.
fn page(port: u16, path: &str, ca: &Path, certificate: Option<&KeyPair>) -> Result<String> {
    let tls = ClientTls::new(ClientOptions {
        trusted_ca_file: Some(ca.to_owned()),
        certificate: certificate.cloned(),
        ..ClientOptions::default()
    })?;
    let mut config = (*tls.config()).clone();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    let name = tls.server_name("localhost")?;
    let connection = rustls::ClientConnection::new(Arc::new(config), name)?;
    let stream = TcpStream::connect(("127.0.0.1", port))?;
    let mut stream = rustls::StreamOwned::new(connection, stream);
    let host = "any-name.example";
    write!(
        stream,
        "GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n"
    )?;
    let mut page = String::new();
    stream.read_to_string(&mut page)?;
    ensure!(page.starts_with("HTTP/1.1 200 "), "{path}: {page}");
    Ok(page)
}
