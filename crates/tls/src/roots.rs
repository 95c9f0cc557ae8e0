//! The trusted CAs.

use std::collections::{BTreeSet, HashSet};

use rustls::DistinguishedName;
use rustls::pki_types::CertificateDer;

use crate::certificate::Certificate;
use crate::flaw::Flaw;

/// Limit for the names of all CAs in a request for a certificate. Java refuses a message of more
/// than 32 KiB.
const NAMES_BYTES_MAX: usize = 30_000;

/// Trusted CA certificates, in the order of their file.
#[derive(Debug, Default)]
pub(crate) struct Roots {
    certificates: Vec<Certificate>,
    encoded: HashSet<Vec<u8>>,
    names: Vec<DistinguishedName>,
}

impl Roots {
    /// When each CA expires, in seconds since 1970.
    pub(crate) fn expiries(&self) -> Vec<i64> {
        self.certificates.iter().map(|ca| ca.not_after).collect()
    }

    /// The CAs of a file. Returns the position of a certificate that cannot be read, and why.
    pub(crate) fn new(list: Vec<CertificateDer<'_>>) -> Result<Roots, (usize, Flaw)> {
        let mut roots = Roots::default();
        for (at, der) in list.iter().enumerate() {
            roots.add(der).map_err(|flaw| (at, flaw))?;
        }
        let subjects = roots.certificates.iter().map(|ca| &ca.subject.encoded);
        let subjects: BTreeSet<_> = subjects.collect();
        // Each name has two bytes for its length.
        if subjects.iter().map(|name| name.len() + 2).sum::<usize>() <= NAMES_BYTES_MAX {
            roots.names = subjects.into_iter().cloned().map(Into::into).collect();
        }
        Ok(roots)
    }

    /// The CAs of the system; `None` if it has none. One that cannot be read is skipped, because
    /// the others are still useful.
    pub(crate) fn of_system(list: Vec<CertificateDer<'_>>) -> Option<Roots> {
        let mut roots = Roots::default();
        let readable = list.iter().filter(|der| roots.add(der).is_ok()).count();
        (readable > 0).then_some(roots)
    }

    pub(crate) fn add(&mut self, der: &[u8]) -> Result<(), Flaw> {
        let certificate = Certificate::read(der)?;
        if certificate.key.is_unreadable() {
            return Err("its public key is damaged or on an unknown curve");
        }
        if self.encoded.insert(der.to_vec()) {
            self.certificates.push(certificate);
        }
        Ok(())
    }

    pub(crate) fn contains(&self, der: &[u8]) -> bool {
        self.encoded.contains(der)
    }

    pub(crate) fn certificates(&self) -> &[Certificate] {
        &self.certificates
    }

    /// The names that a server tells its clients. There are none for the CAs of the system, or if
    /// they are too many: then a client sends any certificate, while with a part of the names it
    /// might send none.
    pub(crate) fn names(&self) -> &[DistinguishedName] {
        &self.names
    }
}
