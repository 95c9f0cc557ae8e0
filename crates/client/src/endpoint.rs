//! The address of a member.

use std::path::{Path, PathBuf};

use http::Uri;

use crate::Error;

/// The address of a member, for clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    text: String,
    address: EndpointAddress,
    wants_tls: Option<bool>,
}

/// The address in an endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum EndpointAddress {
    /// A host and port, as an `http` URI without a path.
    Tcp(Uri),
    /// The file of a unix socket.
    Unix(PathBuf),
}

impl Endpoint {
    /// Accepts `host:port`, `http://host:port` (a path is ignored), `unix:path`, `unix://path` and
    /// `unix:///path`, and with TLS `https` and `unixs` instead of `http` and `unix`. Upper and
    /// lower case are equal in the scheme.
    ///
    /// # Errors
    /// [`Error::Endpoint`] for text that is not an address.
    pub fn parse(text: &str) -> Result<Endpoint, Error> {
        let refuse = |reason| Error::Endpoint {
            endpoint: text.to_owned(),
            reason,
        };
        let (scheme, rest) = split_scheme(text);
        let address = match scheme {
            Some("unix" | "unixs") => unix(rest).ok_or_else(|| refuse("names no socket"))?,
            _ => tcp(rest).ok_or_else(|| refuse("is not an address"))?,
        };
        let wants_tls = match scheme {
            Some("https" | "unixs") => Some(true),
            Some("http") => Some(false),
            _ => None,
        };
        Ok(Endpoint {
            text: text.to_owned(),
            address,
            wants_tls,
        })
    }

    /// The endpoint as it was given.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    pub(crate) fn address(&self) -> &EndpointAddress {
        &self.address
    }

    /// Whether the scheme demands or excludes TLS; `None` if it leaves this open.
    pub fn wants_tls(&self) -> Option<bool> {
        self.wants_tls
    }
}

/// Splits the text into a known scheme, in lower case, and the rest.
fn split_scheme(text: &str) -> (Option<&'static str>, &str) {
    const FORMS: [(&str, &str); 4] = [
        ("http", "http://"),
        ("https", "https://"),
        ("unix", "unix:"),
        ("unixs", "unixs:"),
    ];
    let after = |prefix: &str| {
        let (head, rest) = text.split_at_checked(prefix.len())?;
        head.eq_ignore_ascii_case(prefix).then_some(rest)
    };
    FORMS
        .iter()
        .find_map(|(scheme, prefix)| Some((Some(*scheme), after(prefix)?)))
        .unwrap_or((None, text))
}

fn tcp(address: &str) -> Option<EndpointAddress> {
    let authority = address.split(['/', '?', '#']).next()?;
    let uri: Uri = format!("http://{authority}").parse().ok()?;
    Some(EndpointAddress::Tcp(uri))
}

/// `//path` is a relative path, as in etcd's own client, and `///path` an absolute one.
fn unix(path: &str) -> Option<EndpointAddress> {
    let path = path.strip_prefix("//").unwrap_or(path);
    let is_file = Path::new(path).file_name().is_some();
    is_file.then(|| EndpointAddress::Unix(path.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forms() {
        for (text, uri) in [
            ("127.0.0.1:2379", "http://127.0.0.1:2379"),
            ("http://a:1/some/path", "http://a:1"),
            ("HTTP://a:1", "http://a:1"),
            ("HTTPS://a:1/path", "http://a:1"),
            ("[::1]:2379", "http://[::1]:2379"),
            ("localhost", "http://localhost"),
        ] {
            let expected = EndpointAddress::Tcp(uri.parse().unwrap());
            assert_eq!(Endpoint::parse(text).unwrap().address(), &expected);
        }
        for (text, path) in [
            ("unix:/run/etcd.sock", "/run/etcd.sock"),
            ("unix:///run/etcd.sock", "/run/etcd.sock"),
            ("Unix://etcd.sock", "etcd.sock"),
            ("unix:etcd.sock", "etcd.sock"),
            ("unixs://localhost:1", "localhost:1"),
        ] {
            let expected = EndpointAddress::Unix(path.into());
            assert_eq!(Endpoint::parse(text).unwrap().address(), &expected);
        }
    }

    #[test]
    fn schemes_decide_about_tls() {
        for (text, expected) in [
            ("https://a:1", Some(true)),
            ("unixs:s", Some(true)),
            ("http://a:1", Some(false)),
            ("a:1", None),
            ("unix:s", None),
        ] {
            assert_eq!(Endpoint::parse(text).unwrap().wants_tls(), expected);
        }
    }

    #[test]
    fn refusals() {
        for text in ["a b:1", "", "unix:", "unix://"] {
            assert!(
                matches!(Endpoint::parse(text), Err(Error::Endpoint { .. })),
                "{text}"
            );
        }
    }
}
