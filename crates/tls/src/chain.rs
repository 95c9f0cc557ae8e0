//! Decides whether a certificate leads to a trusted CA.
//!
//! The rules are those of Go's `crypto/x509`, so that a certificate that works with etcd works
//! here, and none that etcd refuses. `webpki`, which rustls uses otherwise, refuses some that are
//! common: certificates of version 1, which `openssl x509 -req` makes; CAs that serve themselves,
//! which `openssl req -x509` makes; and the extended key usage `any`. `cargo xtask e2e chains`
//! compares the verdicts with Go's, and `docs/tls.md` lists what is refused only here.
//!
//! The search climbs from issuer to issuer. Names, usages and policies are compared only in a chain
//! that has reached a trusted CA, so a stranger cannot cause that work.

use crate::certificate::{Certificate, Usage};
use crate::distrust::Distrust;
use crate::policy::PolicyPath;
use crate::roots::Roots;
use crate::signature::Unverified;

/// Limit of issuers that are tried for one certificate, as in Go. A chain needs two or three;
/// without a limit, a hostile client could send CAs that issue each other.
const ISSUERS_MAX: usize = 100;
/// Limit of comparisons between a name and a name constraint for one certificate.
const COMPARISONS_MAX: usize = 250_000;

/// The certificates and the options with which a chain is searched.
pub(crate) struct Search<'a> {
    pub(crate) roots: &'a Roots,
    /// Further certificates that the other side has sent.
    pub(crate) intermediates: &'a [Certificate],
    pub(crate) usage: Usage,
    /// Seconds since 1970.
    pub(crate) now: i64,
}

/// The work that is left for one search.
struct Budget {
    issuers: usize,
    comparisons: usize,
}

/// Where a certificate that may be an issuer comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    Trusted,
    Shown,
}

impl Search<'_> {
    /// Checks the certificate of a server or client, encoded as `der`.
    ///
    /// A certificate that is itself in the list of trusted CAs needs no issuer.
    pub(crate) fn verify(&self, der: &[u8], leaf: &Certificate) -> Result<(), Distrust> {
        self.check_one(leaf)?;
        self.check_usage(leaf)?;
        if self.roots.contains(der) {
            return Ok(());
        }
        let mut budget = Budget {
            issuers: ISSUERS_MAX,
            comparisons: COMPARISONS_MAX,
        };
        self.climb(&[leaf], &mut budget)
    }

    /// Searches for an issuer of the last certificate in the chain, and so on until a trusted CA is
    /// found.
    fn climb(&self, chain: &[&Certificate], budget: &mut Budget) -> Result<(), Distrust> {
        let child = chain[chain.len() - 1];
        let trusted = issuers(child, self.roots.certificates()).map(|ca| (ca, Source::Trusted));
        let shown = issuers(child, self.intermediates).map(|ca| (ca, Source::Shown));
        let mut reason = unknown_authority(child);
        for (issuer, source) in trusted.chain(shown) {
            if let Err(limit) = spend(&mut budget.issuers, 1) {
                return Err(std::cmp::max_by_key(limit, reason, weight));
            }
            if chain.iter().any(|known| known.is_same_party(issuer)) {
                continue;
            }
            let longer = [chain, &[issuer]].concat();
            let checked = self
                .check_issuer(issuer, source, chain)
                .and_then(|()| match source {
                    Source::Trusted => self.check_whole(&longer, budget),
                    Source::Shown => self.climb(&longer, budget),
                });
            match checked {
                Ok(()) => return Ok(()),
                Err(distrust) => reason = std::cmp::max_by_key(reason, distrust, weight),
            }
        }
        Err(reason)
    }

    /// The signature comes first: the faults of a CA that has not signed are not the cause.
    fn check_issuer(
        &self,
        issuer: &Certificate,
        source: Source,
        chain: &[&Certificate],
    ) -> Result<(), Distrust> {
        let between = chain.len() - 1;
        check_signature(chain[between], issuer, source)?;
        self.check_one(issuer)?;
        let (name, extensions) = (|| issuer.subject.label(), &issuer.extensions);
        // A certificate of an old version cannot say that it is a CA. The operator says so by
        // putting it into the CA file; any other may be that of an ordinary user.
        let is_old_root = source == Source::Trusted && !issuer.is_version_3;
        if !extensions.is_ca && !is_old_root {
            return Err(Distrust::NotCa { issuer: name() });
        }
        if extensions.forbids_issuing {
            return Err(Distrust::KeyUsage { issuer: name() });
        }
        if extensions
            .path_len_max
            .is_some_and(|max| between > max as usize)
        {
            return Err(Distrust::PathLength { issuer: name() });
        }
        Ok(())
    }

    /// The conditions that hold for every certificate of the chain.
    fn check_one(&self, certificate: &Certificate) -> Result<(), Distrust> {
        let subject = || certificate.subject.label();
        if certificate.extensions.has_unknown_demands {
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
        Ok(())
    }

    fn check_usage(&self, certificate: &Certificate) -> Result<(), Distrust> {
        if !certificate
            .extensions
            .forbidden_usages
            .contains(&self.usage)
        {
            return Ok(());
        }
        let role = match self.usage {
            Usage::Server => "server",
            Usage::Client => "client",
        };
        let subject = certificate.subject.label();
        Err(Distrust::Usage { subject, role })
    }

    /// Checks what the CAs demand of those below them, in a chain from the leaf to a trusted CA.
    fn check_whole(&self, chain: &[&Certificate], budget: &mut Budget) -> Result<(), Distrust> {
        for (at, ca) in chain.iter().enumerate().skip(1) {
            self.check_usage(ca)?;
            let Some(constraints) = &ca.extensions.constraints else {
                continue;
            };
            for names in chain[..at].iter().map(|below| &below.extensions.names) {
                spend(
                    &mut budget.comparisons,
                    names.len().saturating_mul(constraints.len() + 1),
                )?;
                if !constraints.allow(names) {
                    let issuer = ca.subject.label();
                    return Err(Distrust::Constraint { issuer });
                }
            }
        }
        check_policies(chain[0], &chain[1..chain.len() - 1])
    }
}

/// The certificates with the name of the child's issuer, those with the right key identifier first.
fn issuers<'a>(child: &Certificate, all: &'a [Certificate]) -> std::vec::IntoIter<&'a Certificate> {
    let mut named: Vec<_> = all.iter().filter(|ca| ca.subject == child.issuer).collect();
    let wanted = &child.extensions.issuer_key_id;
    named.sort_by_key(|ca| {
        let id = &ca.extensions.key_id;
        (id != wanted, id.is_empty() == wanted.is_empty())
    });
    named.into_iter()
}

fn check_signature(
    child: &Certificate,
    issuer: &Certificate,
    source: Source,
) -> Result<(), Distrust> {
    let verified = issuer
        .key
        .verify(child.signature_kind, &child.signed, &child.signature);
    verified.map_err(|cause| match (cause, source) {
        (Unverified::Wrong, Source::Trusted) => Distrust::BadSignature {
            subject: child.subject.label(),
            issuer: issuer.subject.label(),
        },
        (Unverified::Wrong, Source::Shown) => unknown_authority(child),
        (Unverified::Signature(algorithm), _) => Distrust::UnsupportedSignature {
            subject: child.subject.label(),
            algorithm,
        },
        (Unverified::Key, _) => Distrust::UnsupportedKey {
            subject: issuer.subject.label(),
        },
    })
}

fn check_policies(leaf: &Certificate, intermediates: &[&Certificate]) -> Result<(), Distrust> {
    let path = intermediates
        .iter()
        .try_rfold(PolicyPath::new(), |path, ca| {
            path.through(&ca.extensions.policies, ca.subject == ca.issuer)
        });
    if path.is_some_and(|path| path.admits(&leaf.extensions.policies)) {
        return Ok(());
    }
    let subject = leaf.subject.label();
    Err(Distrust::Policy { subject })
}

fn unknown_authority(certificate: &Certificate) -> Distrust {
    Distrust::UnknownAuthority {
        subject: certificate.subject.label(),
        issuer: certificate.issuer.label(),
    }
}

/// If all issuers fail, the one that came closest gives the reason.
fn weight(reason: &Distrust) -> u8 {
    match reason {
        Distrust::UnknownAuthority { .. } => 0,
        Distrust::BadSignature { .. } => 1,
        // A CA file often keeps an expired CA beside its successor.
        Distrust::Expired { .. } | Distrust::UnsupportedKey { .. } => 2,
        Distrust::TooComplex => 3,
        _ => 4,
    }
}

fn spend(left: &mut usize, work: usize) -> Result<(), Distrust> {
    *left = left.checked_sub(work).ok_or(Distrust::TooComplex)?;
    Ok(())
}
