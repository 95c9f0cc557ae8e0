//! The parts of an X.509 certificate that decide whether it is trusted.

use std::net::IpAddr;

use crate::der::{
    BIT_STRING, BOOLEAN, DerReader, INTEGER, OCTET_STRING, OID, SEQUENCE, SET, Value, constructed,
    primitive,
};
use crate::host::is_domain;
use crate::policy::Policies;

/// Object identifiers, without tag and length.
mod oid {
    pub(super) const COMMON_NAME: &[u8] = &[0x55, 4, 3];
    pub(super) const KEY_USAGE: &[u8] = &[0x55, 0x1d, 15];
    pub(super) const ALTERNATIVE_NAMES: &[u8] = &[0x55, 0x1d, 17];
    pub(super) const BASIC_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 19];
    pub(super) const NAME_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 30];
    pub(super) const POLICIES: &[u8] = &[0x55, 0x1d, 32];
    pub(super) const POLICY_MAPPINGS: &[u8] = &[0x55, 0x1d, 33];
    pub(super) const POLICY_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 36];
    pub(super) const INHIBIT_ANY_POLICY: &[u8] = &[0x55, 0x1d, 54];
    pub(super) const EXTENDED_KEY_USAGE: &[u8] = &[0x55, 0x1d, 37];
    pub(super) const ANY_EXTENDED_KEY_USAGE: &[u8] = &[0x55, 0x1d, 37, 0];
    pub(super) const SERVER_AUTHENTICATION: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 1];
    pub(super) const CLIENT_AUTHENTICATION: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 2];
}

/// Kinds of alternative names, by their tag numbers.
const DNS_NAME: u8 = 2;
const IP_ADDRESS: u8 = 7;
const DIRECTORY_NAME: u8 = 4;

/// Bit of the key usage that allows signing certificates, in its first byte.
const SIGNS_CERTIFICATES: u8 = 0x04;

/// The parts of an X.509 certificate that decide whether it is trusted. It borrows from the encoded
/// certificate.
#[derive(Debug, Clone)]
pub(crate) struct Certificate<'a> {
    /// The part that is signed.
    pub(crate) signed: &'a [u8],
    /// Algorithm of the signature, as the crypto provider names it.
    pub(crate) signature_algorithm: &'a [u8],
    pub(crate) signature: &'a [u8],
    /// The serial number without leading zeros.
    pub(crate) serial: &'a [u8],
    pub(crate) issuer: &'a [u8],
    pub(crate) subject: &'a [u8],
    /// First and last second of its validity, since 1970.
    pub(crate) not_before: i64,
    pub(crate) not_after: i64,
    pub(crate) key_algorithm: &'a [u8],
    pub(crate) key: &'a [u8],
    is_version_3: bool,
    /// Whether it is a CA, and how many CAs may follow. `None` if the certificate does not say.
    basic_constraints: Option<(bool, Option<usize>)>,
    key_usage: Option<&'a [u8]>,
    extended_key_usage: Option<&'a [u8]>,
    names: Option<&'a [u8]>,
    name_constraints: Option<&'a [u8]>,
    pub(crate) policies: Policies,
    /// Whether there is a critical extension that is not listed here.
    pub(crate) has_unknown_demands: bool,
}

/// What a certificate is used for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Usage {
    Server,
    Client,
}

/// An alternative name: the number of its kind, and its content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Name<'a> {
    kind: u8,
    content: &'a [u8],
}

impl<'a> Certificate<'a> {
    /// Reads a certificate. `None` if it is malformed.
    pub(crate) fn read(der: &'a [u8]) -> Option<Certificate<'a>> {
        let mut outer = DerReader::new(der);
        let mut parts = outer.inside(SEQUENCE)?;
        let signed = parts.value(SEQUENCE)?;
        let signature_algorithm = parts.content(SEQUENCE)?;
        let signature = parts.bits()?;
        let mut fields = DerReader::new(signed.content);
        let version = match fields.optional(constructed(0)) {
            Some(version) => *DerReader::new(version).content(INTEGER)?.first()?,
            None => 0,
        };
        let serial = without_zeros(fields.content(INTEGER)?);
        let same_algorithm = fields.content(SEQUENCE)? == signature_algorithm;
        let issuer = fields.value(SEQUENCE)?.whole;
        let mut validity = fields.inside(SEQUENCE)?;
        let (not_before, not_after) = (validity.time()?, validity.time()?);
        let subject = fields.value(SEQUENCE)?.whole;
        let mut key_parts = fields.inside(SEQUENCE)?;
        let (key_algorithm, key) = (key_parts.content(SEQUENCE)?, key_parts.bits()?);
        let mut certificate = Certificate {
            signed: signed.whole,
            signature_algorithm,
            signature,
            serial,
            issuer,
            subject,
            not_before,
            not_after,
            key_algorithm,
            key,
            is_version_3: version == 2,
            basic_constraints: None,
            key_usage: None,
            extended_key_usage: None,
            names: None,
            name_constraints: None,
            policies: Policies::default(),
            has_unknown_demands: false,
        };
        // Two identifiers that are not needed here.
        fields.optional(primitive(1));
        fields.optional(primitive(2));
        if let Some(extensions) = fields.optional(constructed(3)) {
            // Go does not read the extensions of older versions, so they could be read in two ways.
            certificate.is_version_3.then_some(())?;
            certificate.read_extensions(extensions)?;
        }
        let is_whole = outer.is_empty() && parts.is_empty() && fields.is_empty();
        (is_whole && same_algorithm).then_some(certificate)
    }

    fn read_extensions(&mut self, extensions: &'a [u8]) -> Option<()> {
        let mut extensions = DerReader::new(extensions).inside(SEQUENCE)?;
        let mut seen = std::collections::BTreeSet::new();
        while !extensions.is_empty() {
            let mut extension = extensions.inside(SEQUENCE)?;
            let id = extension.content(OID)?;
            seen.insert(id).then_some(())?;
            let is_critical = extension
                .optional(BOOLEAN)
                .is_some_and(|value| value != [0]);
            let value = extension.content(OCTET_STRING)?;
            let mut value = DerReader::new(value);
            let place = match id {
                oid::BASIC_CONSTRAINTS => {
                    if self.basic_constraints.is_some() {
                        return None;
                    }
                    self.basic_constraints = Some(basic_constraints(value.inside(SEQUENCE)?)?);
                    continue;
                }
                oid::KEY_USAGE => {
                    let usage = value.content(BIT_STRING)?.get(1..)?;
                    if self.key_usage.replace(usage).is_some() {
                        return None;
                    }
                    continue;
                }
                oid::EXTENDED_KEY_USAGE => &mut self.extended_key_usage,
                oid::ALTERNATIVE_NAMES => &mut self.names,
                oid::NAME_CONSTRAINTS => &mut self.name_constraints,
                oid::POLICIES
                | oid::POLICY_MAPPINGS
                | oid::POLICY_CONSTRAINTS
                | oid::INHIBIT_ANY_POLICY => {
                    read_policies(id, value, &mut self.policies)?;
                    continue;
                }
                _ => {
                    self.has_unknown_demands |= is_critical;
                    continue;
                }
            };
            // An extension that occurs twice could be read in two ways.
            if place.replace(value.content(SEQUENCE)?).is_some() {
                return None;
            }
        }
        Some(())
    }

    /// Whether the certificate says that it may issue others.
    pub(crate) fn is_ca(&self) -> bool {
        let is_ca = self.basic_constraints.is_some_and(|(is_ca, _)| is_ca);
        let signs = |usage: &[u8]| {
            usage
                .first()
                .is_some_and(|bits| bits & SIGNS_CERTIFICATES != 0)
        };
        is_ca && self.key_usage.is_none_or(signs)
    }

    /// Whether the certificate may issue others if it is in the CA file. One of an old version
    /// cannot say so, and the operator's choice stands for it.
    pub(crate) fn is_ca_if_trusted(&self) -> bool {
        self.is_ca() || !self.is_version_3
    }

    /// How many CAs may stand between this one and the certificate of a server or client.
    pub(crate) fn path_len_max(&self) -> Option<usize> {
        self.basic_constraints?.1
    }

    /// Whether the certificate may be used for this, or may issue certificates for it.
    pub(crate) fn allows(&self, usage: Usage) -> bool {
        let Some(listed) = self.extended_key_usage else {
            return true;
        };
        let wanted = match usage {
            Usage::Server => oid::SERVER_AUTHENTICATION,
            Usage::Client => oid::CLIENT_AUTHENTICATION,
        };
        let mut listed = DerReader::new(listed);
        std::iter::from_fn(|| listed.content(OID))
            .any(|usage| usage == wanted || usage == oid::ANY_EXTENDED_KEY_USAGE)
    }

    /// The common name of the subject; the last one if there are several.
    pub(crate) fn common_name(&self) -> Option<String> {
        common_name(self.subject)
    }

    fn names(&self) -> impl Iterator<Item = Name<'a>> + use<'a> {
        let mut names = DerReader::new(self.names.unwrap_or_default());
        std::iter::from_fn(move || names.any()).map(|name| Name {
            kind: name.tag & 0x1f,
            content: name.content,
        })
    }

    /// The DNS names, which may begin with a wildcard.
    pub(crate) fn dns_names(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        let names = self.names().filter(|name| name.kind == DNS_NAME);
        names.filter_map(|name| std::str::from_utf8(name.content).ok())
    }

    /// The IP addresses.
    pub(crate) fn ip_addresses(&self) -> impl Iterator<Item = IpAddr> + use<'a> {
        let names = self.names().filter(|name| name.kind == IP_ADDRESS);
        names.filter_map(|name| ip_address(name.content))
    }

    /// Whether the limits that this CA sets for names allow the names of a certificate below it.
    ///
    /// A name of a kind that is limited, but that this code cannot compare, is not allowed.
    pub(crate) fn permits_names_of(&self, below: &Certificate<'_>) -> bool {
        let Some(constraints) = self.name_constraints else {
            return true;
        };
        let mut constraints = DerReader::new(constraints);
        let permitted = subtrees(constraints.optional(constructed(0)));
        let excluded = subtrees(constraints.optional(constructed(1)));
        let (Some(permitted), Some(excluded), true) = (permitted, excluded, constraints.is_empty())
        else {
            return false;
        };
        // Every certificate has a directory name, its subject.
        if permitted
            .iter()
            .chain(&excluded)
            .any(|name| name.kind == DIRECTORY_NAME)
        {
            return false;
        }
        below.names().all(|name| {
            if name.kind == DNS_NAME && !std::str::from_utf8(name.content).is_ok_and(is_domain) {
                return false;
            }
            let same_kind = |limit: &&Name<'_>| limit.kind == name.kind;
            let mut allowed = permitted.iter().filter(same_kind).peekable();
            let mut denied = excluded.iter().filter(same_kind);
            let is_allowed = allowed.peek().is_none()
                || allowed.any(|limit| is_within(name, *limit) == Some(true));
            is_allowed && denied.all(|limit| is_within(name, *limit) == Some(false))
        })
    }
}

fn without_zeros(mut number: &[u8]) -> &[u8] {
    while let [0, rest @ ..] = number {
        number = rest;
    }
    number
}

/// The serial number of a revoked certificate, in the form of [`Certificate::serial`].
pub(crate) fn serial(reader: &mut DerReader<'_>) -> Option<Vec<u8>> {
    reader
        .content(INTEGER)
        .map(|serial| without_zeros(serial).to_vec())
}

fn read_policies(id: &[u8], mut value: DerReader<'_>, policies: &mut Policies) -> Option<()> {
    let count = |number: &[u8]| match number {
        [count @ 0..0x80] => Some(u32::from(*count)),
        [0..0x80, ..] => Some(u32::MAX),
        _ => None,
    };
    if id == oid::INHIBIT_ANY_POLICY {
        policies.no_any_after = Some(count(value.content(INTEGER)?)?);
        return Some(());
    }
    let mut list = value.inside(SEQUENCE)?;
    if id == oid::POLICY_CONSTRAINTS {
        if let Some(number) = list.optional(primitive(0)) {
            policies.require_after = Some(count(number)?);
        }
        if let Some(number) = list.optional(primitive(1)) {
            policies.no_mapping_after = Some(count(number)?);
        }
        return list.is_empty().then_some(());
    }
    while !list.is_empty() {
        let mut item = list.inside(SEQUENCE)?;
        let policy = item.content(OID)?.to_vec();
        if id == oid::POLICIES {
            policies.asserted.insert(policy).then_some(())?;
        } else {
            policies
                .mappings
                .push((policy, item.content(OID)?.to_vec()));
        }
    }
    Some(())
}

fn basic_constraints(mut fields: DerReader<'_>) -> Option<(bool, Option<usize>)> {
    let is_ca = fields.optional(BOOLEAN).is_some_and(|value| value != [0]);
    let path_len = match fields.optional(INTEGER) {
        Some([len]) => Some(usize::from(*len)),
        // Longer than any chain.
        Some(_) | None => None,
    };
    fields.is_empty().then_some((is_ca, path_len))
}

/// The common name in an encoded distinguished name; the last one if there are several.
pub(crate) fn common_name(name: &[u8]) -> Option<String> {
    let mut sets = DerReader::new(name).inside(SEQUENCE)?;
    let mut found = None;
    while let Some(mut set) = sets.inside(SET) {
        while let Some(mut attribute) = set.inside(SEQUENCE) {
            if attribute.content(OID)? == oid::COMMON_NAME {
                found = Some(text(attribute.any()?)?);
            }
        }
    }
    found
}

/// Decodes a string of one of the types that names use.
fn text(value: Value<'_>) -> Option<String> {
    /// UTF-16 with the high byte first.
    const BMP_STRING: u8 = 0x1e;
    if value.tag != BMP_STRING {
        return String::from_utf8(value.content.to_vec()).ok();
    }
    let (pairs, []) = value.content.as_chunks::<2>() else {
        return None;
    };
    let units: Vec<u16> = pairs.iter().map(|pair| u16::from_be_bytes(*pair)).collect();
    String::from_utf16(&units).ok()
}

fn ip_address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
        .ok()
}

/// Reads the limits for names. `None` if they are malformed.
fn subtrees(list: Option<&[u8]>) -> Option<Vec<Name<'_>>> {
    let mut list = DerReader::new(list.unwrap_or_default());
    let mut limits = Vec::new();
    while !list.is_empty() {
        let mut subtree = list.inside(SEQUENCE)?;
        let base = subtree.any()?;
        // A minimum or maximum depth must not occur.
        if !subtree.is_empty() {
            return None;
        }
        limits.push(Name {
            kind: base.tag & 0x1f,
            content: base.content,
        });
    }
    Some(limits)
}

/// Returns whether a name is inside a limit of the same kind. Returns `None` if this cannot be
/// decided.
fn is_within(name: Name<'_>, limit: Name<'_>) -> Option<bool> {
    match name.kind {
        DNS_NAME => is_subdomain(name.content, limit.content),
        IP_ADDRESS => {
            let (network, mask) = limit.content.split_at(limit.content.len() / 2);
            if network.len() != mask.len() {
                return None;
            }
            let is_equal = |at: usize| (network[at] ^ name.content[at]) & mask[at] == 0;
            let same_family = network.len() == name.content.len();
            Some(same_family && (0..network.len()).all(is_equal))
        }
        _ => None,
    }
}

/// Whether a DNS name is the domain or inside of it. A domain with a dot in front does not contain
/// itself.
fn is_subdomain(name: &[u8], domain: &[u8]) -> Option<bool> {
    let (name, domain) = (name.to_ascii_lowercase(), domain.to_ascii_lowercase());
    let ends_with = |long: &[u8], short: &[u8]| {
        let head = long.strip_suffix(short);
        head.is_some_and(|head| {
            head.is_empty() || head.ends_with(b".") || short.is_empty() || short.starts_with(b".")
        })
    };
    if let Some(parent) = name.strip_prefix(b"*.") {
        let bare = domain.strip_prefix(b".").unwrap_or(&domain);
        if ends_with(parent, bare) {
            return Some(true);
        }
        // The wildcard may stand for a name inside of the domain.
        return (!ends_with(bare, parent)).then_some(false);
    }
    Some(ends_with(&name, &domain) && !(domain.starts_with(b".") && name == domain))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn domains_limit_names() {
        for (name, domain, expected) in [
            ("a.example.com", "example.com", Some(true)),
            ("example.com", "EXAMPLE.com", Some(true)),
            ("badexample.com", "example.com", Some(false)),
            ("example.com", ".example.com", Some(false)),
            ("a.example.com", ".example.com", Some(true)),
            ("anything", "", Some(true)),
            ("*.example.com", "example.com", Some(true)),
            ("*.com", "example.com", None),
            ("*.org", "example.com", Some(false)),
        ] {
            let found = is_subdomain(name.as_bytes(), domain.as_bytes());
            assert_eq!(found, expected, "{name} in {domain}");
        }
    }

    #[test]
    fn networks_limit_addresses() {
        let name = |content| Name {
            kind: IP_ADDRESS,
            content,
        };
        let network = name(&[10, 1, 0, 0, 255, 255, 0, 0][..]);
        assert_eq!(is_within(name(&[10, 1, 2, 3]), network), Some(true));
        assert_eq!(is_within(name(&[10, 2, 2, 3]), network), Some(false));
        assert_eq!(is_within(name(&[0; 16]), network), Some(false));
        assert_eq!(is_within(name(&[10, 1, 2, 3]), name(&[10, 1, 2])), None);
    }

    #[test]
    fn malformed_certificates_are_refused() {
        for bytes in [&[][..], &[0x30, 0], &[0x30, 2, 0x30, 0], &[0x30, 0x80]] {
            assert!(Certificate::read(bytes).is_none());
        }
    }
}
