//! Decides whether a certificate leads to a trusted CA.
//!
//! The rules are those of Go's `crypto/x509`, so that a certificate that works with etcd works
//! here. `webpki`, which rustls uses otherwise, refuses some of them without a gain in safety:
//! certificates of version 1, which `openssl x509 -req` makes; CAs that serve themselves, which
//! `openssl req -x509` makes; and the extended key usage `any`. In one point these rules are
//! stricter: a CA that has expired is not trusted any more. Only the search for the chain is here;
//! the crypto provider verifies signatures.

use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm};

use crate::certificate::{Certificate, Usage, common_name};
use crate::policy::PolicyPath;

/// Limit of signatures that are verified for one certificate. A chain needs two or three; without a
/// limit, a hostile client could send CAs that issue each other.
const SIGNATURES_MAX: usize = 100;
/// Limit of certificates in a chain.
const LENGTH_MAX: usize = 10;

/// Trusted CA certificates, in the order of their file.
#[derive(Debug, Clone, Default)]
pub(crate) struct Roots(Vec<Root>);

#[derive(Debug, Clone)]
struct Root {
    subject: Vec<u8>,
    der: CertificateDer<'static>,
}

/// Why a certificate is not trusted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Distrust {
    /// It cannot be read.
    #[error("the certificate is malformed")]
    Malformed,
    /// It expired at this time, in seconds since 1970.
    #[error("the certificate {subject:?} has expired; it must be renewed")]
    Expired {
        /// The common name.
        subject: String,
        /// Last second of its validity.
        not_after: i64,
    },
    /// It is valid only from this time on, in seconds since 1970.
    #[error("the certificate {subject:?} is not valid yet; compare the clocks of both machines")]
    NotYetValid {
        /// The common name.
        subject: String,
        /// First second of its validity.
        not_before: i64,
    },
    /// No trusted CA has issued it.
    #[error(
        "the certificate {subject:?} is signed by {issuer:?}, which is not among the trusted CAs"
    )]
    UnknownAuthority {
        /// The common name.
        subject: String,
        /// The common name of its issuer.
        issuer: String,
    },
    /// Its signature does not fit the key of the CA with the name of its issuer.
    #[error(
        "the certificate {subject:?} names the trusted CA {issuer:?} as its issuer, but another key has signed it; \
         the trusted CA file may be from an older or another cluster"
    )]
    BadSignature {
        /// The common name.
        subject: String,
        /// The common name of its issuer.
        issuer: String,
    },
    /// It, or a CA above it, must not be used for this purpose.
    #[error(
        "the certificate {subject:?} has extended key usages, but not the one for a TLS {role}"
    )]
    Usage {
        /// The common name.
        subject: String,
        /// `server` or `client`.
        role: &'static str,
    },
    /// It has been issued by a certificate that is not a CA.
    #[error("the certificate {issuer:?} has issued another one, but it is not a CA")]
    NotCa {
        /// The common name of the issuer.
        issuer: String,
    },
    /// It contradicts the limits that a CA has set.
    #[error("the CA {issuer:?} must not issue certificates for such names")]
    Constraint {
        /// The common name of the issuer.
        issuer: String,
    },
    /// A CA requires a certificate policy, and none leads through the whole chain.
    #[error("the chain of the certificate {subject:?} lacks a certificate policy that it requires")]
    Policy {
        /// The common name.
        subject: String,
    },
    /// It contains a critical extension that is not supported.
    #[error("the certificate {subject:?} has a critical extension that is not supported")]
    CriticalExtension {
        /// The common name.
        subject: String,
    },
    /// It is valid for other hosts.
    #[error("the certificate is valid for {names}, not for {host}")]
    Host {
        /// The host that was wanted.
        host: String,
        /// The names of the certificate.
        names: String,
    },
    /// It is on the revocation list.
    #[error("the certificate {subject:?} is revoked")]
    Revoked {
        /// The common name.
        subject: String,
    },
    /// Its common name or its names are not among those that are allowed.
    #[error("client certificate authentication failed: the certificate {subject:?} is not allowed")]
    NotAllowed {
        /// The common name.
        subject: String,
    },
}

impl Roots {
    /// Returns the position of a certificate that cannot be read.
    pub(crate) fn new(certificates: Vec<CertificateDer<'static>>) -> Result<Roots, usize> {
        let mut roots: Vec<Root> = Vec::new();
        for (at, der) in certificates.into_iter().enumerate() {
            let subject = Certificate::read(&der).ok_or(at)?.subject.to_vec();
            if roots.iter().all(|known| known.der != der) {
                roots.push(Root { subject, der });
            }
        }
        Ok(Roots(roots))
    }

    fn contains(&self, der: &CertificateDer<'_>) -> bool {
        self.0.iter().any(|root| root.der == *der)
    }

    fn named<'a>(&'a self, subject: &'a [u8]) -> impl Iterator<Item = Certificate<'a>> {
        let named = self.0.iter().filter(move |root| root.subject == subject);
        named.filter_map(|root| Certificate::read(&root.der))
    }
}

/// The certificates and the options with which a chain is searched.
pub(crate) struct Search<'a> {
    pub(crate) roots: &'a Roots,
    /// Further certificates that the other side has sent.
    pub(crate) intermediates: Vec<Certificate<'a>>,
    pub(crate) algorithms: &'a [&'static dyn SignatureVerificationAlgorithm],
    pub(crate) usage: Usage,
    /// Seconds since 1970.
    pub(crate) now: i64,
}

impl Search<'_> {
    /// Checks the certificate of a server or client, encoded as `der`.
    ///
    /// A certificate that is itself in the list of trusted CAs needs no issuer.
    pub(crate) fn verify(
        &self,
        der: &CertificateDer<'_>,
        leaf: &Certificate<'_>,
    ) -> Result<(), Distrust> {
        self.check_one(leaf)?;
        if self.roots.contains(der) {
            return Ok(());
        }
        let mut signatures = SIGNATURES_MAX;
        self.climb(&[leaf], &mut signatures)
    }

    /// The conditions that hold for every certificate of the chain.
    fn check_one(&self, certificate: &Certificate<'_>) -> Result<(), Distrust> {
        let subject = || name_of(certificate.subject);
        if certificate.has_unknown_demands {
            return Err(Distrust::CriticalExtension { subject: subject() });
        }
        if self.now < certificate.not_before {
            return Err(Distrust::NotYetValid {
                subject: subject(),
                not_before: certificate.not_before,
            });
        }
        if self.now > certificate.not_after {
            return Err(Distrust::Expired {
                subject: subject(),
                not_after: certificate.not_after,
            });
        }
        if !certificate.allows(self.usage) {
            let role = match self.usage {
                Usage::Server => "server",
                Usage::Client => "client",
            };
            return Err(Distrust::Usage {
                subject: subject(),
                role,
            });
        }
        Ok(())
    }

    /// Searches for an issuer of the last certificate in the chain, and so on until a trusted CA is
    /// found.
    fn climb(&self, chain: &[&Certificate<'_>], signatures: &mut usize) -> Result<(), Distrust> {
        let child = chain[chain.len() - 1];
        let (subject, issuer) = (name_of(child.subject), name_of(child.issuer));
        let mut reason = Distrust::UnknownAuthority { subject, issuer };
        for root in self.roots.named(child.issuer) {
            let checked = self.check_issuer(&root, root.is_ca_if_trusted(), chain, signatures);
            match checked.and_then(|()| check_policies(chain)) {
                Ok(()) => return Ok(()),
                Err(distrust) => reason = distrust,
            }
        }
        if chain.len() == LENGTH_MAX {
            return Err(reason);
        }
        for issuer in &self.intermediates {
            let is_new = chain.iter().all(|known| known.signed != issuer.signed);
            if issuer.subject != child.issuer || !is_new {
                continue;
            }
            let checked = self.check_issuer(issuer, issuer.is_ca(), chain, signatures);
            let checked = checked.and_then(|()| {
                let longer = [chain, &[issuer]].concat();
                self.climb(&longer, signatures)
            });
            match checked {
                Ok(()) => return Ok(()),
                Err(distrust) => reason = distrust,
            }
        }
        Err(reason)
    }

    fn check_issuer(
        &self,
        issuer: &Certificate<'_>,
        is_ca: bool,
        chain: &[&Certificate<'_>],
        signatures: &mut usize,
    ) -> Result<(), Distrust> {
        let name = || name_of(issuer.subject);
        self.check_one(issuer)?;
        if !is_ca {
            return Err(Distrust::NotCa { issuer: name() });
        }
        let between = chain.len() - 1;
        let is_short = issuer.path_len_max().is_none_or(|max| between <= max);
        if !is_short || !chain.iter().all(|below| issuer.permits_names_of(below)) {
            return Err(Distrust::Constraint { issuer: name() });
        }
        let child = chain[between];
        let bad_signature = || Distrust::BadSignature {
            subject: name_of(child.subject),
            issuer: name(),
        };
        *signatures = signatures.checked_sub(1).ok_or_else(bad_signature)?;
        self.has_signed(issuer, child)
            .then_some(())
            .ok_or_else(bad_signature)
    }

    fn has_signed(&self, issuer: &Certificate<'_>, child: &Certificate<'_>) -> bool {
        let fitting = self.algorithms.iter().filter(|algorithm| {
            algorithm.signature_alg_id().as_ref() == child.signature_algorithm
                && algorithm.public_key_alg_id().as_ref() == issuer.key_algorithm
        });
        let mut verified = fitting
            .map(|algorithm| algorithm.verify_signature(issuer.key, child.signed, child.signature));
        verified.any(|verified| verified.is_ok())
    }
}

/// Checks the policies of a chain that begins at the leaf and ends below a trusted CA.
fn check_policies(chain: &[&Certificate<'_>]) -> Result<(), Distrust> {
    let leaf = chain[0];
    let path = chain[1..].iter().try_rfold(PolicyPath::new(), |path, ca| {
        path.through(&ca.policies, ca.subject == ca.issuer)
    });
    if path.is_some_and(|path| path.admits(&leaf.policies)) {
        return Ok(());
    }
    let subject = name_of(leaf.subject);
    Err(Distrust::Policy { subject })
}

/// The common name, or a placeholder for messages.
pub(crate) fn name_of(name: &[u8]) -> String {
    common_name(name).unwrap_or_else(|| "(no common name)".to_owned())
}
