//! For the other crates of ferrod. It may change in any release.

use std::path::Path;
use std::sync::Arc;

use rustls::ClientConfig;

use crate::files::{RevokedSerials, parse_certificates, unreadable};
use crate::roots::Roots;
use crate::verify::{Allowed, Trust};
use crate::{Error, Protocol};

/// Trusted CAs from several sources. The default has none.
#[derive(Debug, Default)]
pub struct TrustedCas(Roots);

impl TrustedCas {
    /// Those of the system, if it has any.
    #[must_use]
    pub fn of_system() -> TrustedCas {
        TrustedCas(crate::files::roots(None).unwrap_or_default())
    }

    /// Adds a bundle in PEM form. As with the CAs of the system, a certificate that cannot be read
    /// is skipped.
    ///
    /// # Errors
    /// If none can be read. The error names `origin`.
    pub fn add(&mut self, pem: &[u8], origin: &Path) -> Result<(), Error> {
        let certificates = parse_certificates(pem, origin)?;
        let added = certificates.iter().map(|der| self.0.add(der));
        let flaws: Vec<_> = added.filter_map(Result::err).collect();
        match flaws.first() {
            Some(flaw) if flaws.len() == certificates.len() => Err(unreadable(origin, 1, flaw)),
            _ => Ok(()),
        }
    }

    /// A client without a certificate that trusts them.
    ///
    /// # Errors
    /// Those of rustls.
    pub fn client_config(self) -> Result<ClientConfig, Error> {
        let (provider, versions) = Protocol::default().settings()?;
        let trust = Trust {
            algorithms: provider.signature_verification_algorithms,
            roots: self.0,
            revoked: RevokedSerials::default(),
            allowed: Allowed::default(),
        };
        Ok(ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&versions)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(trust))
            .with_no_client_auth())
    }
}
