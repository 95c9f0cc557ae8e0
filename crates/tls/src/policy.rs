//! Certificate policies: a CA may demand that one policy leads through all certificates below it.
//!
//! Source: RFC 5280, section 6.1. etcd asks for no policy in particular, so all that matters is
//! whether some policy is left at the end. For that the lowest level of the RFC's tree is enough,
//! and the work is linear in the size of the chain.

use std::collections::BTreeSet;

/// The identifier of `anyPolicy`.
const ANY: &[u8] = &[0x55, 0x1d, 32, 0];

/// What one certificate says about policies. Identifiers are without tag and length.
#[derive(Debug, Clone, Default)]
pub(crate) struct Policies {
    pub(crate) asserted: BTreeSet<Vec<u8>>,
    /// A policy of the issuer, and what the certificates below call it.
    pub(crate) mappings: Vec<(Vec<u8>, Vec<u8>)>,
    /// After how many further certificates a policy is required.
    pub(crate) require_after: Option<u32>,
    /// After how many further certificates mappings end.
    pub(crate) no_mapping_after: Option<u32>,
    /// After how many further certificates `anyPolicy` stands for nothing.
    pub(crate) no_any_after: Option<u32>,
}

/// The policies that lead from a trusted CA down to the current certificate.
pub(crate) struct PolicyPath<'a> {
    /// `None` after a certificate without policies.
    valid: Option<BTreeSet<&'a [u8]>>,
    require_after: u32,
    no_mapping_after: u32,
    no_any_after: u32,
}

impl<'a> PolicyPath<'a> {
    /// The state below a trusted CA, whose own policies and constraints do not count, as in Go.
    pub(crate) fn new() -> PolicyPath<'a> {
        PolicyPath {
            valid: Some(BTreeSet::from([ANY])),
            require_after: u32::MAX,
            no_mapping_after: u32::MAX,
            no_any_after: u32::MAX,
        }
    }

    /// Goes down through an intermediate CA. `None` if it maps `anyPolicy`, which is forbidden.
    ///
    /// A CA that has its issuer's name only changes keys, and is not counted.
    pub(crate) fn through(mut self, ca: &'a Policies, is_self_issued: bool) -> Option<Self> {
        self.narrow(ca, self.no_any_after > 0 || is_self_issued);
        if let Some(valid) = &mut self.valid {
            let mut renamed = Vec::new();
            for (above, below) in ca.mappings.iter().filter(|_| self.no_mapping_after > 0) {
                if above == ANY || below == ANY {
                    return None;
                }
                if valid.contains(&above[..]) || valid.contains(ANY) {
                    renamed.push(&below[..]);
                }
            }
            for (above, _) in &ca.mappings {
                valid.remove(&above[..]);
            }
            valid.extend(renamed);
        }
        for (left, limit) in [
            (&mut self.require_after, ca.require_after),
            (&mut self.no_mapping_after, ca.no_mapping_after),
            (&mut self.no_any_after, ca.no_any_after),
        ] {
            let counted = left.saturating_sub(u32::from(!is_self_issued));
            *left = counted.min(limit.unwrap_or(u32::MAX));
        }
        Some(self)
    }

    /// Whether the certificate of a server or client may end the chain.
    pub(crate) fn admits(mut self, leaf: &'a Policies) -> bool {
        self.narrow(leaf, self.no_any_after > 0);
        let is_required = self.require_after <= 1 || leaf.require_after == Some(0);
        !is_required || self.valid.is_some_and(|valid| !valid.is_empty())
    }

    /// Keeps the policies that a certificate asserts too.
    fn narrow(&mut self, certificate: &'a Policies, any_counts: bool) {
        let asserted = &certificate.asserted;
        let above = self.valid.take().filter(|_| !asserted.is_empty());
        self.valid = above.map(|above| {
            let named = asserted.iter().map(Vec::as_slice).filter(|id| *id != ANY);
            let mut valid: BTreeSet<_> = named
                .filter(|id| above.contains(id) || above.contains(ANY))
                .collect();
            if any_counts && asserted.contains(ANY) {
                valid.extend(above);
            }
            valid
        });
    }
}
