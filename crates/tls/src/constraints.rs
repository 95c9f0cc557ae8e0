//! Name constraints: the names for which a CA and those below it may issue certificates.
//!
//! Source: RFC 5280, section 4.2.1.10, as Go applies it. Only alternative names are compared, never
//! a subject, and a domain contains its subdomains for mail addresses and URIs too.

use std::net::IpAddr;

use x509_parser::extensions::{GeneralName, GeneralSubtree, NameConstraints};

use crate::flaw::Flaw;
use crate::names::{Names, check_ascii, ip_address, is_domain, is_named_host, split_mail};

const BAD_CONSTRAINT: Flaw = "a name constraint in it is malformed";

/// The name constraints of one CA.
#[derive(Debug, Clone)]
pub(crate) struct Constraints {
    /// If there are some of a kind, each name of that kind must be inside of one.
    permitted: Subtrees,
    excluded: Subtrees,
}

#[derive(Debug, Clone, Default)]
struct Subtrees {
    dns: Vec<String>,
    networks: Vec<Network>,
    /// Domains, and whole addresses.
    mail: Vec<String>,
    uri_hosts: Vec<String>,
    /// Whether there are constraints for subjects or other kinds of names, which Go skips.
    has_other_kinds: bool,
}

#[derive(Debug, Clone, Copy)]
struct Network {
    /// It may have bits that the mask lacks.
    address: IpAddr,
    mask: u128,
}

impl Constraints {
    pub(crate) fn read(parsed: &NameConstraints<'_>) -> Result<Constraints, Flaw> {
        let permitted = parsed.permitted_subtrees.as_deref().unwrap_or_default();
        let excluded = parsed.excluded_subtrees.as_deref().unwrap_or_default();
        if permitted.is_empty() && excluded.is_empty() {
            return Err(BAD_CONSTRAINT);
        }
        Ok(Constraints {
            permitted: Subtrees::read(permitted)?,
            excluded: Subtrees::read(excluded)?,
        })
    }

    pub(crate) fn has_other_kinds(&self) -> bool {
        self.permitted.has_other_kinds || self.excluded.has_other_kinds
    }

    /// How many comparisons one name can cost.
    pub(crate) fn len(&self) -> usize {
        self.permitted.len() + self.excluded.len()
    }

    /// Whether a certificate below this CA may have these names. A malformed name is never allowed,
    /// even if its kind has no constraints.
    pub(crate) fn allow(&self, names: &Names) -> bool {
        let Constraints {
            permitted,
            excluded,
        } = self;
        let allows_dns =
            |name: &String| is_domain(name) && allows_domain(name, &permitted.dns, &excluded.dns);
        let allows_uri = |host: &String| {
            is_named_host(host) && allows_domain(host, &permitted.uri_hosts, &excluded.uri_hosts)
        };
        names.dns.iter().all(allows_dns)
            && names.uri_hosts.iter().all(allows_uri)
            && names.mail.iter().all(|mail| self.allow_mail(mail))
            && names.addresses.iter().all(|ip| self.allow_address(*ip))
    }

    fn allow_mail(&self, address: &str) -> bool {
        let Some((user, domain)) = split_mail(address) else {
            return false;
        };
        let fits = |limit: &String, fits_domain: fn(&str, &str) -> bool| match limit.split_once('@')
        {
            Some(whole) => whole.0 == user && whole.1.eq_ignore_ascii_case(domain),
            None => fits_domain(domain, limit),
        };
        let (permitted, excluded) = (&self.permitted.mail, &self.excluded.mail);
        (permitted.is_empty() || permitted.iter().any(|limit| fits(limit, is_inside)))
            && !excluded.iter().any(|limit| fits(limit, overlaps))
    }

    fn allow_address(&self, ip: IpAddr) -> bool {
        let (permitted, excluded) = (&self.permitted.networks, &self.excluded.networks);
        if permitted.is_empty() && excluded.is_empty() {
            return true;
        }
        // Go may miss the addresses of a network that are below the one with which it is written,
        // and any IPv6 network behind a mapped one.
        let is_hidden = ip.is_ipv6() && permitted.iter().any(|network| is_mapped(network.address));
        let permits = |network: &Network| network.contains(ip) && network.address <= ip;
        !is_mapped(ip)
            && !is_hidden
            && (permitted.is_empty() || permitted.iter().any(permits))
            && !excluded.iter().any(|network| network.contains(ip))
    }
}

impl Subtrees {
    fn read(list: &[GeneralSubtree<'_>]) -> Result<Subtrees, Flaw> {
        let domain = |text: &str| {
            let is_valid = text != "." && is_domain(text.strip_prefix('.').unwrap_or(text));
            is_valid.then(|| text.to_owned()).ok_or(BAD_CONSTRAINT)
        };
        let mut subtrees = Subtrees::default();
        for GeneralSubtree { base } in list {
            check_ascii(base)?;
            match *base {
                GeneralName::DNSName(text) => subtrees.dns.push(domain(text)?),
                GeneralName::IPAddress(bytes) => subtrees
                    .networks
                    .push(Network::read(bytes).ok_or(BAD_CONSTRAINT)?),
                GeneralName::RFC822Name(text) if text.contains('@') => {
                    split_mail(text).ok_or(BAD_CONSTRAINT)?;
                    subtrees.mail.push(text.to_owned());
                }
                GeneralName::RFC822Name(text) => subtrees.mail.push(domain(text)?),
                GeneralName::URI(text) if text.parse::<IpAddr>().is_ok() => {
                    return Err(BAD_CONSTRAINT);
                }
                GeneralName::URI(text) => subtrees.uri_hosts.push(domain(text)?),
                _ => subtrees.has_other_kinds = true,
            }
        }
        Ok(subtrees)
    }

    fn len(&self) -> usize {
        self.dns.len() + self.networks.len() + self.mail.len() + self.uri_hosts.len()
    }
}

impl Network {
    /// Reads an address and a mask, which must have all of its ones in front.
    fn read(bytes: &[u8]) -> Option<Network> {
        let (address, mask) = bytes.split_at(bytes.len() / 2);
        let (address, mask) = (ip_address(address)?, bits(ip_address(mask)?));
        let is_prefix = mask.leading_ones() == mask.count_ones();
        is_prefix.then_some(Network { address, mask })
    }

    fn contains(&self, ip: IpAddr) -> bool {
        ip.is_ipv4() == self.address.is_ipv4() && (bits(ip) ^ bits(self.address)) & self.mask == 0
    }
}

/// The bits of an address, beginning at the highest.
fn bits(ip: IpAddr) -> u128 {
    match ip {
        IpAddr::V4(ip) => u128::from(ip.to_bits()) << 96,
        IpAddr::V6(ip) => ip.to_bits(),
    }
}

/// Whether this is an IPv4 address in the form of IPv6. It names the same host, and would escape
/// the constraints for IPv4.
fn is_mapped(ip: IpAddr) -> bool {
    ip != ip.to_canonical()
}

fn allows_domain(name: &str, permitted: &[String], excluded: &[String]) -> bool {
    (permitted.is_empty() || permitted.iter().any(|domain| is_inside(name, domain)))
        && !excluded.iter().any(|domain| overlaps(name, domain))
}

/// Whether a name is the domain or inside of it. A domain with a dot in front does not contain
/// itself, and the empty one contains all names.
fn is_inside(name: &str, domain: &str) -> bool {
    let at = name.len().checked_sub(domain.len());
    at.and_then(|at| name.split_at_checked(at))
        .is_some_and(|(head, tail)| {
            let is_at_label = head.is_empty() || head.ends_with('.') || domain.starts_with('.');
            domain.is_empty() || (is_at_label && tail.eq_ignore_ascii_case(domain))
        })
}

/// Whether a name is inside of the domain, or has a wildcard that may stand for the domain.
fn overlaps(name: &str, domain: &str) -> bool {
    let have_one_parent = || match (name.split_once('.'), domain.split_once('.')) {
        (Some((_, one)), Some((_, other))) => one.eq_ignore_ascii_case(other),
        _ => false,
    };
    is_inside(name, domain) || (name.starts_with('*') && have_one_parent())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn domains_limit_names() {
        for (name, domain, expected) in [
            ("a.example.com", "example.com", (true, true)),
            ("example.com", "EXAMPLE.com", (true, true)),
            ("badexample.com", "example.com", (false, false)),
            ("example.com", ".example.com", (false, false)),
            ("a.example.com", ".example.com", (true, true)),
            ("anything", "", (true, true)),
            ("*.example.com", "example.com", (true, true)),
            ("*.com", "example.com", (false, true)),
            ("*.org", "example.com", (false, false)),
        ] {
            let found = (is_inside(name, domain), overlaps(name, domain));
            assert_eq!(found, expected, "{name} in {domain}");
        }
    }

    #[test]
    fn networks_limit_addresses() {
        let network = Network::read(&[10, 1, 0, 0, 255, 255, 0, 0]).unwrap();
        let contains = |ip: &str| network.contains(ip.parse().unwrap());
        assert!(contains("10.1.2.3") && !contains("10.2.2.3") && !contains("a01::"));
        assert!(Network::read(&[10, 1, 2]).is_none());
        assert!(Network::read(&[10, 1, 0, 0, 255, 0, 255, 0]).is_none());
    }
}
