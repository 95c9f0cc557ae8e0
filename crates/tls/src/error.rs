//! Errors of certificate files and settings.

use std::io;
use std::path::{Path, PathBuf};

/// A file or setting that TLS cannot be used with. Each message says what to change.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file cannot be read.
    #[error("open {}: {}", .path.display(), words(.error))]
    Read {
        /// The file.
        path: PathBuf,
        /// The reason.
        error: io::Error,
    },
    /// A file has no certificate in it.
    #[error("{} has no certificate; it needs a PEM block \"BEGIN CERTIFICATE\"", .0.display())]
    NoCertificate(PathBuf),
    /// A certificate in a file cannot be read.
    #[error("certificate {number} in {} is damaged or not an X.509 certificate", .path.display())]
    BadCertificate {
        /// The file.
        path: PathBuf,
        /// Its position in the file, beginning with 1.
        number: usize,
    },
    /// A certificate in a file breaks a rule of X.509.
    #[error("certificate {number} in {} cannot be read: {reason}", .path.display())]
    InvalidCertificate {
        /// The file.
        path: PathBuf,
        /// Its position in the file, beginning with 1.
        number: usize,
        /// The rule that it breaks.
        reason: &'static str,
    },
    /// A file has no private key in it.
    #[error("{} has no private key; it needs a PEM block \"BEGIN PRIVATE KEY\"", .0.display())]
    NoKey(PathBuf),
    /// The private key needs a passphrase.
    #[error(
        "the private key in {path} is encrypted; write a copy without passphrase: openssl pkey -in {path} -out NEW_FILE",
        path = .0.display()
    )]
    EncryptedKey(PathBuf),
    /// The private key is of an unknown type or size.
    #[error(
        "the private key in {} is damaged or not supported; use RSA with 2048 to 8192 bits, ECDSA with P-256, P-384 or P-521, \
         or Ed25519",
        .0.display()
    )]
    UnsupportedKey(PathBuf),
    /// Certificate and private key do not belong together.
    #[error(
        "tls: private key does not match public key: the key in {} belongs to another certificate than the first one in {}",
        .key.display(), .cert.display()
    )]
    KeyMismatch {
        /// The file of the certificate.
        cert: PathBuf,
        /// The file of the key.
        key: PathBuf,
    },
    /// The revocation list cannot be read.
    #[error("{} is not a certificate revocation list in DER or PEM form", .0.display())]
    BadRevocationList(PathBuf),
    /// The system has no trusted CA certificates.
    #[error("this system has no trusted CA certificates; name a file with the CA of the cluster")]
    NoSystemCertificates,
    /// None of the cipher suites can be used with the only allowed version.
    #[error(
        "none of the cipher suites {0:?} is supported; use for example TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 and \
         TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, or allow TLS1.3"
    )]
    NoCipherSuite(Vec<String>),
    /// The name of the server is neither a DNS name nor an IP address.
    #[error("{0:?} is neither a DNS name nor an IP address, so no certificate can be valid for it")]
    ServerName(String),
    /// A file cannot be written.
    #[error("write {}: {}", .path.display(), words(.error))]
    Write {
        /// The file.
        path: PathBuf,
        /// The reason.
        error: io::Error,
    },
    /// A certificate cannot be made.
    #[error("make a certificate: {0}")]
    Make(#[from] rcgen::Error),
    /// rustls refuses the settings.
    #[error(transparent)]
    Settings(#[from] rustls::Error),
}

/// The message of the system, as Go prints it.
fn words(error: &io::Error) -> String {
    let text = error.to_string();
    let text = text.split(" (os error").next().unwrap_or_default();
    text.to_lowercase()
}

/// Reads a whole file.
pub(crate) fn read(path: &Path) -> Result<Vec<u8>, Error> {
    std::fs::read(path).map_err(|error| Error::Read {
        path: path.to_owned(),
        error,
    })
}
