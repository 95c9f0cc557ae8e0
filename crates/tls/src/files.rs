//! Reads certificates, keys and revocation lists from files, and notices when these change.

use std::collections::HashSet;
use std::fs::Metadata;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use x509_parser::prelude::{CertificateRevocationList, FromDer, SubjectPublicKeyInfo};

use crate::certificate::{Certificate, MALFORMED, serial};
use crate::error::read;
use crate::flaw::Flaw;
use crate::roots::Roots;
use crate::{Error, pem};

/// The files of a certificate and its private key, both PEM.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyPair {
    /// The certificate, followed by the CA certificates between it and a trusted one.
    pub cert: PathBuf,
    /// The private key. It may be in the same file.
    pub key: PathBuf,
}

impl KeyPair {
    /// The common name of the certificate; `None` if it has none.
    ///
    /// # Errors
    /// If the file cannot be read, or has no certificate.
    pub fn common_name(&self) -> Result<Option<String>, Error> {
        let certificates = certificates(&self.cert)?;
        let leaf = Certificate::read(&certificates[0]);
        Ok(leaf.ok().and_then(|leaf| leaf.subject.common_name))
    }

    /// Reads both files and checks that they belong together.
    pub(crate) fn load(&self, provider: &CryptoProvider) -> Result<Arc<CertifiedKey>, Error> {
        let certificates = certificates(&self.cert)?;
        let key = private_key(&self.key)?;
        let unsupported = |_| Error::UnsupportedKey(self.key.clone());
        let key = provider.key_provider.load_private_key(key);
        let key = key.map_err(unsupported)?;
        let leaf = Certificate::read(&certificates[0]);
        let leaf = leaf.map_err(|flaw| unreadable(&self.cert, 1, flaw))?;
        let fits = |public: &[u8]| {
            let parsed = SubjectPublicKeyInfo::from_der(public);
            parsed.is_ok_and(|(_, info)| info.subject_public_key.data == leaf.key.bytes)
        };
        if key.public_key().is_some_and(|public| !fits(&public)) {
            let KeyPair { cert, key } = self.clone();
            return Err(Error::KeyMismatch { cert, key });
        }
        Ok(Arc::new(CertifiedKey::new(certificates, key)))
    }
}

pub(crate) fn unreadable(path: &Path, number: usize, flaw: Flaw) -> Error {
    let path = path.to_owned();
    match flaw {
        MALFORMED => Error::BadCertificate { path, number },
        reason => Error::InvalidCertificate {
            path,
            number,
            reason,
        },
    }
}

/// Reads the certificates of a file. There is at least one. Other text and other PEM blocks are
/// skipped.
fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    parse_certificates(&read(path)?, path)
}

pub(crate) fn parse_certificates(
    text: &[u8],
    path: &Path,
) -> Result<Vec<CertificateDer<'static>>, Error> {
    let text = pem::tidy(text);
    let mut certificates = Vec::new();
    for certificate in CertificateDer::pem_slice_iter(&text) {
        let number = certificates.len() + 1;
        certificates.push(certificate.map_err(|_| Error::BadCertificate {
            path: path.to_owned(),
            number,
        })?);
    }
    if certificates.is_empty() {
        return Err(Error::NoCertificate(path.to_owned()));
    }
    Ok(certificates)
}

/// Reads the first private key of a file. Its content tells its format, whatever its label says.
fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, Error> {
    let text = pem::tidy(&read(path)?);
    // Both forms: `BEGIN ENCRYPTED PRIVATE KEY`, and the older `Proc-Type: 4,ENCRYPTED`.
    let is_encrypted = text.windows(9).any(|word| word == b"ENCRYPTED");
    let labelled = PrivateKeyDer::from_pem_slice(&text).map_err(|_| match is_encrypted {
        true => Error::EncryptedKey(path.to_owned()),
        false => Error::NoKey(path.to_owned()),
    })?;
    let key = PrivateKeyDer::try_from(labelled.secret_der().to_vec());
    key.map_err(|_| Error::UnsupportedKey(path.to_owned()))
}

/// Reads the trusted CAs from a file, or those of the system.
pub(crate) fn roots(path: Option<&Path>) -> Result<Roots, Error> {
    let Some(path) = path else {
        let found = rustls_native_certs::load_native_certs().certs;
        return Roots::of_system(found).ok_or(Error::NoSystemCertificates);
    };
    Roots::new(certificates(path)?).map_err(|(at, flaw)| unreadable(path, at + 1, flaw))
}

/// Serial numbers of revoked certificates.
#[derive(Debug, Default)]
pub(crate) struct RevokedSerials(HashSet<Vec<u8>>);

impl RevokedSerials {
    /// Reads revocation lists, one in DER form or any number in PEM form. Lists past their next
    /// update still count, as in etcd.
    pub(crate) fn load(path: &Path) -> Result<RevokedSerials, Error> {
        let bytes = read(path)?;
        let mut lists: Vec<_> = CertificateRevocationListDer::pem_slice_iter(&pem::tidy(&bytes))
            .collect::<Result<_, _>>()
            .map_err(|_| Error::BadRevocationList(path.to_owned()))?;
        if lists.is_empty() {
            lists.push(bytes.into());
        }
        let mut revoked = RevokedSerials::default();
        for list in &lists {
            let added = revoked.add(list);
            added.ok_or_else(|| Error::BadRevocationList(path.to_owned()))?;
        }
        Ok(revoked)
    }

    fn add(&mut self, list: &[u8]) -> Option<()> {
        let (_, list) = CertificateRevocationList::from_der(list).ok()?;
        let entries = list.iter_revoked_certificates();
        self.0
            .extend(entries.map(|entry| serial(entry.raw_serial())));
        Some(())
    }

    /// Whether a certificate with this serial number is revoked. As in etcd, the issuer is not
    /// compared.
    pub(crate) fn contains(&self, certificate: &Certificate) -> bool {
        self.0.contains(&certificate.serial)
    }
}

/// Tells one version of a file from another without reading it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stamp {
    len: u64,
    modified: Option<SystemTime>,
    inode: Inode,
}

impl Stamp {
    /// The stamps of some files; `None` for a file that cannot be found.
    pub(crate) fn of(paths: &[PathBuf]) -> Vec<Option<Stamp>> {
        paths.iter().map(|path| Stamp::read(path)).collect()
    }

    fn read(path: &Path) -> Option<Stamp> {
        let file = std::fs::metadata(path).ok()?;
        Some(Stamp {
            len: file.len(),
            modified: file.modified().ok(),
            inode: inode(&file),
        })
    }
}

/// The number of an inode, and the time of its last change.
type Inode = (u64, i64, i64);

#[cfg(unix)]
fn inode(file: &Metadata) -> Inode {
    use std::os::unix::fs::MetadataExt as _;
    (file.ino(), file.ctime(), file.ctime_nsec())
}

/// Windows has no inodes. There a changed file differs in length or time.
#[cfg(not(unix))]
fn inode(_: &Metadata) -> Inode {
    (0, 0, 0)
}
