//! Matches the names in a certificate with the host that a client wants.

use std::net::IpAddr;

use crate::names::Names;

/// The host that a certificate must be valid for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Host<'a> {
    Ip(IpAddr),
    Dns(&'a str),
}

impl<'a> Host<'a> {
    /// An IP address, also in brackets, or else a DNS name.
    pub(crate) fn parse(text: &'a str) -> Host<'a> {
        let bare = text
            .strip_prefix('[')
            .and_then(|text| text.strip_suffix(']'));
        match bare.unwrap_or(text).parse() {
            Ok(ip) => Host::Ip(ip),
            Err(_) => Host::Dns(text),
        }
    }

    /// Whether one of the alternative names is this host. The common name does not count, as in Go.
    ///
    /// An address is compared only with addresses, and not with DNS names that look like one.
    pub(crate) fn is_named_by(&self, names: &Names) -> bool {
        match self {
            Host::Ip(wanted) => names
                .addresses
                .iter()
                .any(|ip| ip.to_canonical() == wanted.to_canonical()),
            Host::Dns(wanted) => names.dns.iter().any(|pattern| matches(pattern, wanted)),
        }
    }
}

/// Whether a DNS name fits the pattern in a certificate. A wildcard stands for exactly the first
/// label.
///
/// The wanted name may end with a dot. If either is no proper host name, as a pattern with such a
/// dot is not, both must be spelled alike.
fn matches(pattern: &str, name: &str) -> bool {
    let bare = name.strip_suffix('.').unwrap_or(name);
    let parent = pattern.strip_prefix("*.");
    if !is_host_name(bare) || !is_host_name(parent.unwrap_or(pattern)) {
        return !bare.is_empty() && name.eq_ignore_ascii_case(pattern);
    }
    match parent {
        Some(parent) => bare
            .split_once('.')
            .is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(parent)),
        None => bare.eq_ignore_ascii_case(pattern),
    }
}

fn is_host_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    name.split('.')
        .all(|label| !label.is_empty() && !label.starts_with('-') && label.bytes().all(is_allowed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcards_stand_for_one_label() {
        for (pattern, name, expected) in [
            ("etcd-0.etcd", "ETCD-0.etcd", true),
            ("etcd-0.etcd.", "etcd-0.etcd", false),
            ("etcd-0.etcd.", "etcd-0.etcd.", true),
            ("*.etcd.", "etcd-0.etcd.", false),
            ("*.etcd", "a b.etcd", false),
            ("*.etcd", "etcd-0.etcd.", true),
            ("*.etcd", "a.b.etcd", false),
            ("*.etcd", "etcd", false),
            ("*.etcd", ".etcd", false),
            ("e*.etcd", "etcd-0.etcd", false),
            ("*", "etcd", false),
            ("", "", false),
        ] {
            assert_eq!(matches(pattern, name), expected, "{pattern} {name}");
        }
    }

    #[test]
    fn addresses_and_names() {
        assert_eq!(Host::parse("[::1]"), Host::Ip("::1".parse().unwrap()));
        assert_eq!(
            Host::parse("10.0.0.1"),
            Host::Ip("10.0.0.1".parse().unwrap())
        );
        assert_eq!(Host::parse("localhost"), Host::Dns("localhost"));
    }
}
