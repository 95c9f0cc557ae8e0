//! The certificate that the members show each other.

use std::path::{Path, PathBuf};

use anyhow::Result;
use ferrod_client::tls::KeyPair;
use ferrod_harness::Program;
use ferrod_harness::certificates::{issue, new_ca, replace, replace_pair};
use ferrod_tls::sets::{Ca, Purpose};

const NAME: &str = "peer";

/// The files that all members use, and their CA.
pub(crate) struct PeerCertificates {
    folder: PathBuf,
    ca: Ca,
    pair: KeyPair,
    renewals: u64,
}

impl PeerCertificates {
    /// Writes the first files, and adds the flags for them.
    pub(crate) fn new(folder: &Path, program: Program) -> Result<(PeerCertificates, Program)> {
        std::fs::create_dir_all(folder)?;
        let ca = new_ca("ca-0")?;
        let certificates = PeerCertificates {
            folder: folder.to_owned(),
            pair: issue(&ca, Purpose::Both, 1, folder, NAME)?,
            ca,
            renewals: 0,
        };
        replace(&certificates.ca_file(), certificates.ca.pem().as_bytes())?;
        let pair = &certificates.pair;
        let program = program
            .peers_over_tls()
            .flag("--peer-client-cert-auth")
            .flag(format!(
                "--peer-trusted-ca-file={}",
                certificates.ca_file().display()
            ))
            .flag(format!("--peer-cert-file={}", pair.cert.display()))
            .flag(format!("--peer-key-file={}", pair.key.display()));
        Ok((certificates, program))
    }

    /// Moves to a new CA: trusts both, replaces the certificate, and stops trusting the old one.
    pub(super) fn renew(&mut self) -> Result<()> {
        self.renewals += 1;
        let next = new_ca(&format!("ca-{}", self.renewals))?;
        replace(&self.ca_file(), (self.ca.pem() + &next.pem()).as_bytes())?;
        replace_pair(&next, Purpose::Both, 1, &self.folder, NAME)?;
        replace(&self.ca_file(), next.pem().as_bytes())?;
        self.ca = next;
        Ok(())
    }

    /// The flags with which ferroctl calls a peer port.
    pub(crate) fn ferroctl_flags(&self) -> [String; 3] {
        [
            format!("--cacert={}", self.ca_file().display()),
            format!("--cert={}", self.pair.cert.display()),
            format!("--key={}", self.pair.key.display()),
        ]
    }

    fn ca_file(&self) -> PathBuf {
        self.folder.join("ca.pem")
    }
}
