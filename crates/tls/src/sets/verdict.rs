//! The decision about a chain without a handshake, for tests with many chains or damaged ones.

use std::time::Duration;

use rustls::pki_types::{CertificateDer, UnixTime};

use crate::certificate::Usage;
use crate::files::RevokedSerials;
use crate::roots::Roots;
use crate::verify::Trust;
use crate::{Allowed, Distrust, provider};

/// Certificates in DER that one side shows, and what the other side expects.
#[derive(Debug, Clone, Default)]
pub struct Presentation {
    /// The certificates in the CA file.
    pub trusted: Vec<Vec<u8>>,
    /// The certificate of a server or client, and those that it sends along.
    pub shown: Vec<Vec<u8>>,
    /// The host that a client wants; `None` if a client shows the certificates.
    pub server: Option<String>,
    /// Further conditions.
    pub allowed: Allowed,
    /// The time, in seconds since 1970.
    pub now: u64,
}

impl Presentation {
    /// Decides as a handshake does, and returns the common name.
    ///
    /// # Errors
    /// Why the certificate is refused, or why the CA file is.
    pub fn verdict(&self) -> Result<String, Distrust> {
        let roots = Roots::new(self.trusted.iter().cloned().map(Into::into).collect());
        let trust = Trust {
            algorithms: provider::new().signature_verification_algorithms,
            roots: roots.map_err(|(_, reason)| Distrust::Invalid { reason })?,
            revoked: RevokedSerials::default(),
            allowed: self.allowed.clone(),
        };
        let shown: Vec<CertificateDer<'_>> = self.shown.iter().map(|der| der[..].into()).collect();
        let (leaf, others) = shown.split_first().ok_or(Distrust::Malformed)?;
        let host = self.server.as_deref();
        let usage = host.map_or(Usage::Client, |_| Usage::Server);
        let now = UnixTime::since_unix_epoch(Duration::from_secs(self.now));
        let leaf = trust.check(leaf, others, usage, host, now)?;
        Ok(leaf.subject.common_name.unwrap_or_default())
    }
}
