//! Certificates for members and clients, and clients that use them.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use ferrod_client::tls::{ClientOptions, ClientTls, KeyPair};
use ferrod_client::{Client, Config};
use ferrod_tls::sets::{Ca, Files, Purpose};

/// A folder with a CA, a server and a client.
pub struct Certificates {
    /// Has all files.
    pub folder: tempfile::TempDir,
    /// Issues further certificates.
    pub ca: Ca,
    /// The paths in the folder.
    pub files: Files,
}

impl Certificates {
    /// Issues all three.
    pub fn new() -> Result<Certificates> {
        let folder = tempfile::tempdir()?;
        let ca = new_ca("etcd-ca")?;
        let path = folder.path().join("ca.pem");
        std::fs::write(&path, ca.pem())?;
        let files = Files {
            ca: path,
            server: issue(&ca, Purpose::Server, 1, folder.path(), "server")?,
            client: issue(&ca, Purpose::Client, 2, folder.path(), "client")?,
        };
        Ok(Certificates { folder, ca, files })
    }
}

/// A CA with this common name.
pub fn new_ca(name: &str) -> Result<Ca> {
    Ca::new(name).map_err(|error| anyhow!(error))
}

/// Issues a certificate, and writes it with its key into the folder.
pub fn issue(ca: &Ca, purpose: Purpose, serial: u64, folder: &Path, name: &str) -> Result<KeyPair> {
    let issued = ca.issue(name, purpose, |params| {
        params.serial_number = Some(serial.into())
    });
    let written = issued.and_then(|issued| issued.write(folder, name));
    written.map_err(|error| anyhow!(error))
}

/// A client that trusts this CA.
pub async fn connect(endpoint: &str, ca: &Path, certificate: Option<KeyPair>) -> Result<Client> {
    let tls = ClientTls::new(ClientOptions {
        trusted_ca_file: Some(ca.to_owned()),
        certificate,
        ..ClientOptions::default()
    })?;
    let config = Config {
        tls: Some(tls),
        call_timeout: Some(Duration::from_secs(30)),
        ..Config::new([endpoint])
    };
    Ok(Client::connect(config).await?)
}

/// Replaces a file in one step, as operators should: a half-written one would be refused.
pub fn replace(path: &Path, content: &[u8]) -> Result<()> {
    let new = path.with_extension("new");
    std::fs::write(&new, content)?;
    Ok(std::fs::rename(new, path)?)
}

/// Two files cannot change in one step. In between the server keeps the old ones, because the new
/// key fits no certificate.
pub fn replace_pair(
    ca: &Ca,
    purpose: Purpose,
    serial: u64,
    folder: &Path,
    name: &str,
) -> Result<()> {
    let new = folder.join("new");
    std::fs::create_dir_all(&new)?;
    let KeyPair { cert, key } = issue(ca, purpose, serial, &new, name)?;
    for file in [key, cert] {
        let name = file.file_name().context("a file has a name")?;
        std::fs::rename(&file, folder.join(name))?;
    }
    Ok(())
}
