//! The alternative names of a certificate: DNS names, IP addresses, mail addresses and URIs.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use x509_parser::extensions::GeneralName;

use crate::flaw::Flaw;

const NOT_ASCII: Flaw = "an alternative name or a name constraint in it is not ASCII";

/// The alternative names of the four kinds that Go knows.
#[derive(Debug, Clone, Default)]
pub(crate) struct Names {
    /// They may begin with a wildcard.
    pub(crate) dns: Vec<String>,
    pub(crate) addresses: Vec<IpAddr>,
    pub(crate) mail: Vec<String>,
    /// The host of each URI, without its port; empty if it has none.
    pub(crate) uri_hosts: Vec<String>,
}

impl Names {
    pub(crate) fn read(list: &[GeneralName<'_>]) -> Result<Names, Flaw> {
        let mut names = Names::default();
        for name in list {
            check_ascii(name)?;
            match name {
                GeneralName::DNSName(name) => names.dns.push((*name).to_owned()),
                GeneralName::RFC822Name(address) => names.mail.push((*address).to_owned()),
                GeneralName::IPAddress(bytes) => {
                    let address =
                        ip_address(bytes).ok_or("an IP address in it has a wrong length")?;
                    names.addresses.push(address);
                }
                GeneralName::URI(uri) => {
                    let host = uri_host(uri).ok_or("a URI in it is malformed")?;
                    names.uri_hosts.push(host.to_owned());
                }
                _ => {}
            }
        }
        Ok(names)
    }

    pub(crate) fn len(&self) -> usize {
        self.dns.len() + self.addresses.len() + self.mail.len() + self.uri_hosts.len()
    }
}

/// Refuses a mail address, DNS name or URI with other characters than those of ASCII.
pub(crate) fn check_ascii(name: &GeneralName<'_>) -> Result<(), Flaw> {
    let is_ascii = match name {
        GeneralName::RFC822Name(text) | GeneralName::DNSName(text) | GeneralName::URI(text) => {
            text.is_ascii()
        }
        GeneralName::Invalid(tag, _) => !matches!(tag.0, 1 | 2 | 6),
        _ => true,
    };
    is_ascii.then_some(()).ok_or(NOT_ASCII)
}

pub(crate) fn ip_address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
        .ok()
}

/// Whether a name can be compared with name constraints: it is empty, or has only labels of visible
/// characters. A dot at its end would be a second spelling of the same name.
pub(crate) fn is_domain(name: &str) -> bool {
    let is_label = |label: &str| !label.is_empty() && label.bytes().all(|b| b.is_ascii_graphic());
    name.is_empty() || name.split('.').all(is_label)
}

/// Whether the host of a URI is a DNS name, as name constraints need it.
pub(crate) fn is_named_host(host: &str) -> bool {
    is_domain(host)
        && !host.is_empty()
        && !host.starts_with('[')
        && host.parse::<Ipv4Addr>().is_err()
}

/// The user and the domain of a mail address. `None` if it is malformed, or if the user has quotes
/// or escapes, which allow several spellings.
pub(crate) fn split_mail(address: &str) -> Option<(&str, &str)> {
    let (user, domain) = address.split_once('@')?;
    let is_word = |word: &str| !word.is_empty() && has_only(word, "!#$%&'*+-/=?^_`{|}~");
    (user.split('.').all(is_word) && is_domain(domain)).then_some((user, domain))
}

/// The host of a URI; empty if it has none. `None` if Go's `net/url` would refuse the URI.
///
/// The crate `url` follows the rules of browsers, which mend what Go refuses and rewrite hosts.
fn uri_host(uri: &str) -> Option<&str> {
    let (uri_without_fragment, fragment) = uri.split_once('#').unwrap_or((uri, ""));
    let head = uri_without_fragment.split('?').next()?;
    let scheme = head.split_once(':').filter(|(scheme, _)| is_scheme(scheme));
    let rest = scheme.map_or(head, |(_, rest)| rest);
    if uri.bytes().any(|byte| byte.is_ascii_control()) || !has_whole_escapes(fragment) {
        return None;
    }
    if scheme.is_some() && !rest.starts_with('/') {
        return Some("");
    }
    if rest.split('/').next()?.contains(':') || !has_whole_escapes(rest) {
        return None;
    }
    let Some(authority) = rest.strip_prefix("//") else {
        return Some("");
    };
    let authority = authority.split('/').next()?;
    let (user, place) = authority.rsplit_once('@').unwrap_or(("", authority));
    let (host, port) = match place.rsplit_once(':') {
        Some(parts) if !place.ends_with(']') => parts,
        _ => (place, ""),
    };
    let is_host = match host.strip_prefix('[') {
        Some(literal) => literal.strip_suffix(']')?.parse::<Ipv6Addr>().is_ok(),
        None => has_only(host, "-._~!$&'()*+,;=<>\""),
    };
    let is_port = port.bytes().all(|byte| byte.is_ascii_digit());
    let is_user = has_only(user, "-._~!$&'()*+,;=:%@");
    (is_host && is_port && is_user && is_domain(place)).then_some(host)
}

fn is_scheme(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphabetic()) && has_only(text, "+-.")
}

/// Whether there are only letters, digits and these signs.
fn has_only(text: &str, signs: &str) -> bool {
    text.chars()
        .all(|c| c.is_ascii_alphanumeric() || signs.contains(c))
}

fn has_whole_escapes(text: &str) -> bool {
    let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    text.split('%').skip(1).all(is_escape)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_of_uris() {
        for (uri, host) in [
            ("spiffe://example.org/ns/a", Some("example.org")),
            ("https://a:b@example.org:2379/?q=%#x", Some("example.org")),
            ("https://example.org@other.org", Some("other.org")),
            ("https://[::1]:2379", Some("[::1]")),
            ("urn:uuid:1%", Some("")),
            ("spiffe://example.org./a", None),
            ("https://example.org:port", None),
            ("https://exa%6dple.org", None),
            ("https://example.org\\@other.org", None),
            ("https://example.org/%", None),
            (":a", None),
        ] {
            assert_eq!(uri_host(uri), host, "{uri}");
        }
    }
}
