//! What the extensions of a certificate allow and demand.

use std::collections::BTreeSet;

use x509_parser::extensions::{ExtendedKeyUsage, ParsedExtension, X509Extension};

use super::{Flaw, MALFORMED, shape};
use crate::constraints::Constraints;
use crate::names::Names;
use crate::policy::Policies;

/// Identifiers of extensions, without tag and length.
const SUBJECT_KEY: &[u8] = &[0x55, 0x1d, 14];
const KEY_USAGE: &[u8] = &[0x55, 0x1d, 15];
const ALTERNATIVE_NAMES: &[u8] = &[0x55, 0x1d, 17];
const BASIC_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 19];
const NAME_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 30];
const CRL_POINTS: &[u8] = &[0x55, 0x1d, 31];
const POLICIES: &[u8] = &[0x55, 0x1d, 32];
const POLICY_MAPPINGS: &[u8] = &[0x55, 0x1d, 33];
const AUTHORITY_KEY: &[u8] = &[0x55, 0x1d, 35];
const POLICY_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 36];
const EXTENDED_KEY_USAGE: &[u8] = &[0x55, 0x1d, 37];
const INHIBIT_ANY_POLICY: &[u8] = &[0x55, 0x1d, 54];
const AUTHORITY_ACCESS: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 1, 1];

/// The nine key usages that have a meaning.
const KNOWN_KEY_USAGES: u16 = 0x1ff;

/// What a certificate is used for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Usage {
    Server,
    Client,
}

/// What the extensions of a certificate say. The default is a certificate without any.
#[derive(Debug, Clone, Default)]
pub(crate) struct Extensions {
    /// Whether its basic constraints say so.
    pub(crate) is_ca: bool,
    /// How many CAs may stand between this one and the certificate of a server or client.
    pub(crate) path_len_max: Option<u32>,
    /// Whether it lists key usages, and signing certificates is not among them.
    pub(crate) forbids_issuing: bool,
    /// What it must not be used for, nor issue certificates for.
    pub(crate) forbidden_usages: Vec<Usage>,
    pub(crate) names: Names,
    /// The alternative names of all kinds, as they are written.
    pub(super) encoded_names: Vec<u8>,
    pub(crate) constraints: Option<Constraints>,
    pub(crate) policies: Policies,
    /// Identifiers of its own key and of its issuer's, or empty. They are only hints.
    pub(crate) key_id: Vec<u8>,
    pub(crate) issuer_key_id: Vec<u8>,
    /// Whether a critical extension is not understood, or only in part.
    pub(crate) has_unknown_demands: bool,
}

impl Extensions {
    pub(super) fn read(list: &[X509Extension<'_>]) -> Result<Extensions, Flaw> {
        let mut extensions = Extensions::default();
        let mut seen = BTreeSet::new();
        for extension in list {
            let id = extension.oid.as_bytes();
            if !seen.insert(id) {
                return Err("an extension occurs twice in it");
            }
            let Some(shape) = shape_of(id) else {
                extensions.has_unknown_demands |= extension.critical;
                continue;
            };
            shape.check(extension.value)?;
            if extension.critical && matches!(id, SUBJECT_KEY | AUTHORITY_KEY | AUTHORITY_ACCESS) {
                return Err("a key identifier or the authority information in it is critical");
            }
            // As in etcd, nothing is fetched from the addresses in these.
            if !matches!(id, CRL_POINTS | AUTHORITY_ACCESS) {
                extensions.add(extension)?;
            }
        }
        Ok(extensions)
    }

    fn add(&mut self, extension: &X509Extension<'_>) -> Result<(), Flaw> {
        match extension.parsed_extension() {
            ParsedExtension::BasicConstraints(basic) => {
                self.is_ca = basic.ca;
                self.path_len_max = basic.path_len_constraint;
            }
            ParsedExtension::KeyUsage(usage) => {
                self.forbids_issuing =
                    usage.flags & KNOWN_KEY_USAGES != 0 && !usage.key_cert_sign();
            }
            ParsedExtension::ExtendedKeyUsage(usages) => self.forbidden_usages = forbidden(usages),
            ParsedExtension::SubjectAlternativeName(names) => {
                self.names = Names::read(&names.general_names)?;
                self.encoded_names = extension.value.to_vec();
                self.has_unknown_demands |= extension.critical && self.names.len() == 0;
            }
            ParsedExtension::NameConstraints(constraints) => {
                let constraints = Constraints::read(constraints)?;
                self.has_unknown_demands |= extension.critical && constraints.has_other_kinds();
                self.constraints = Some(constraints);
            }
            ParsedExtension::CertificatePolicies(policies) => {
                let ids = policies.iter().map(|policy| policy.policy_id.as_bytes());
                self.policies.asserted = ids.map(<[u8]>::to_vec).collect();
                if self.policies.asserted.len() != policies.len() {
                    return Err("a policy occurs twice in it");
                }
            }
            ParsedExtension::PolicyMappings(list) => {
                for mapping in &list.mappings {
                    let above = mapping.issuer_domain_policy.as_bytes().to_vec();
                    let below = mapping.subject_domain_policy.as_bytes().to_vec();
                    self.policies.mappings.push((above, below));
                }
            }
            ParsedExtension::PolicyConstraints(limits) => {
                self.policies.require_after = limits.require_explicit_policy;
                self.policies.no_mapping_after = limits.inhibit_policy_mapping;
            }
            ParsedExtension::InhibitAnyPolicy(limit) => {
                self.policies.no_any_after = Some(limit.skip_certs)
            }
            ParsedExtension::SubjectKeyIdentifier(id) => self.key_id = id.0.to_vec(),
            ParsedExtension::AuthorityKeyIdentifier(authority) => {
                let id = authority.key_identifier.as_ref();
                self.issuer_key_id = id.map(|id| id.0.to_vec()).unwrap_or_default();
            }
            _ => return Err(MALFORMED),
        }
        Ok(())
    }
}

/// `None` for an extension that Go does not know.
fn shape_of(id: &[u8]) -> Option<shape::Shape> {
    Some(match id {
        SUBJECT_KEY => shape::OCTET_STRING,
        KEY_USAGE => shape::BIT_STRING,
        ALTERNATIVE_NAMES => shape::ALTERNATIVE_NAMES,
        BASIC_CONSTRAINTS => shape::BASIC_CONSTRAINTS,
        NAME_CONSTRAINTS => shape::NAME_CONSTRAINTS,
        CRL_POINTS => shape::CRL_POINTS,
        POLICIES => shape::POLICIES,
        POLICY_MAPPINGS => shape::POLICY_MAPPINGS,
        AUTHORITY_KEY => shape::AUTHORITY_KEY,
        POLICY_CONSTRAINTS => shape::POLICY_CONSTRAINTS,
        EXTENDED_KEY_USAGE => shape::EXTENDED_KEY_USAGE,
        INHIBIT_ANY_POLICY => shape::INTEGER,
        AUTHORITY_ACCESS => shape::AUTHORITY_ACCESS,
        _ => return None,
    })
}

/// An empty list forbids nothing, as in Go.
fn forbidden(listed: &ExtendedKeyUsage<'_>) -> Vec<Usage> {
    let has_others = listed.code_signing
        || listed.email_protection
        || listed.time_stamping
        || listed.ocsp_signing
        || !listed.other.is_empty();
    if listed.any || !(listed.server_auth || listed.client_auth || has_others) {
        return Vec::new();
    }
    let usages = [
        (Usage::Server, listed.server_auth),
        (Usage::Client, listed.client_auth),
    ];
    let missing = usages.into_iter().filter(|(_, is_listed)| !is_listed);
    missing.map(|(usage, _)| usage).collect()
}
