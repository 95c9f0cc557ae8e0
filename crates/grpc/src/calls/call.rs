//! The headers of a call.

use std::time::Duration;

use ferrod_framing::Encoding;
use ferrod_proto::ApiError;
use http::{HeaderMap, HeaderValue};
use tonic::Status;

use super::status;

/// A shorter timeout is over before the headers are read.
const TIMEOUT_MIN: Duration = Duration::from_micros(1);

/// The headers that matter for a call. They are found in one pass, because a search for each would
/// take several percent of a small read.
pub(super) struct CallHeaders<'h> {
    pub(super) all: &'h HeaderMap,
    /// A token in the header that takes precedence.
    pub(super) token: Option<&'h HeaderValue>,
    pub(super) authorization: Option<&'h HeaderValue>,
    /// Whether the call comes from etcd's JSON gateway.
    pub(super) is_from_gateway: bool,
    pub(super) client_version: Option<&'h HeaderValue>,
    encoding: Option<&'h HeaderValue>,
    has_leader: Option<&'h HeaderValue>,
    timeout: Option<&'h HeaderValue>,
    /// The size of all headers, and of what else the call keeps in memory.
    pub(super) bytes: usize,
}

impl CallHeaders<'_> {
    pub(super) fn new(all: &HeaderMap) -> CallHeaders<'_> {
        let mut found = CallHeaders {
            all,
            token: None,
            authorization: None,
            is_from_gateway: false,
            client_version: None,
            encoding: None,
            has_leader: None,
            timeout: None,
            bytes: 0,
        };
        for (name, value) in all {
            let name = name.as_str();
            found.bytes += name.len() + value.len();
            let header = match name {
                "token" => &mut found.token,
                "authorization" => &mut found.authorization,
                "client-api-version" => &mut found.client_version,
                "grpc-encoding" => &mut found.encoding,
                "hasleader" => &mut found.has_leader,
                "grpc-timeout" => &mut found.timeout,
                "grpcgateway-accept" => {
                    found.is_from_gateway = true;
                    continue;
                }
                _ => continue,
            };
            // As in etcd, only the first value counts.
            header.get_or_insert(value);
        }
        found
    }
}

/// Options of a call, from its headers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct CallOptions {
    /// Whether the call must fail if there is no leader.
    pub(crate) has_leader: bool,
    /// The timeout of the client, if it has one.
    pub(crate) timeout: Option<Duration>,
    /// The compression of messages from the client.
    pub(crate) encoding: Encoding,
    /// The memory of the headers, and of the HTTP request for which the call is made, if any.
    pub(crate) held_bytes: u32,
}

impl CallOptions {
    /// Reads the headers.
    ///
    /// # Errors
    /// `InvalidArgument` if `client-api-version` is not UTF-8; `Unimplemented` for an unknown
    /// compression; `Internal` for an invalid timeout, and `DeadlineExceeded` for one that is over.
    pub(super) fn from_headers(headers: &CallHeaders<'_>) -> Result<CallOptions, Status> {
        if let Some(version) = headers.client_version
            && std::str::from_utf8(version.as_bytes()).is_err()
        {
            return Err(status::of(ApiError::InvalidClientApiVersion));
        }
        let encoding = headers.encoding.map_or(Ok(Encoding::Identity), |value| {
            Encoding::from_header(value.as_bytes())
        })?;
        Ok(CallOptions {
            encoding,
            held_bytes: headers.bytes.try_into().unwrap_or(u32::MAX),
            has_leader: headers.has_leader.is_some_and(|value| value == "true"),
            timeout: headers.timeout.map(timeout).transpose()?,
        })
    }
}

fn timeout(value: &HeaderValue) -> Result<Duration, Status> {
    match value.to_str().ok().and_then(parse_timeout) {
        Some(timeout) if timeout < TIMEOUT_MIN => Err(status::deadline_exceeded()),
        Some(timeout) => Ok(timeout),
        None => {
            let value = ferrod_logging::excerpt(value);
            Err(Status::internal(format!(
                "malformed grpc-timeout: {value:?}"
            )))
        }
    }
}

/// Source: gRPC over HTTP/2: at most 8 digits and a unit.
fn parse_timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.is_empty() || digits.len() > 8 || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    let number: u64 = digits.parse().ok()?;
    match unit {
        "H" => Some(Duration::from_secs(number * 3600)),
        "M" => Some(Duration::from_secs(number * 60)),
        "S" => Some(Duration::from_secs(number)),
        "m" => Some(Duration::from_millis(number)),
        "u" => Some(Duration::from_micros(number)),
        "n" => Some(Duration::from_nanos(number)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_have_digits_and_a_unit() {
        assert_eq!(parse_timeout("5S"), Some(Duration::from_secs(5)));
        assert_eq!(
            parse_timeout("4999894u"),
            Some(Duration::from_micros(4_999_894))
        );
        assert_eq!(parse_timeout("2H"), Some(Duration::from_secs(7200)));
        for bad in ["", "S", "5", "5s", "-5S", "123456789S", "5é"] {
            assert_eq!(parse_timeout(bad), None, "{bad:?}");
        }
    }

    #[test]
    fn has_leader_needs_the_exact_value() {
        let has_leader = |headers: &HeaderMap| {
            let options = CallOptions::from_headers(&CallHeaders::new(headers));
            options.unwrap().has_leader
        };
        let mut headers = HeaderMap::new();
        assert!(!has_leader(&headers));
        headers.append("hasleader", HeaderValue::from_static("True"));
        headers.append("hasleader", HeaderValue::from_static("true"));
        assert!(!has_leader(&headers));
        headers.insert("hasleader", HeaderValue::from_static("true"));
        assert!(has_leader(&headers));
    }

    ///
    #[test]
    fn the_client_version_must_be_utf8() {
        let mut headers = HeaderMap::new();
        headers.insert(
            "client-api-version",
            HeaderValue::from_bytes(b"3\xff").unwrap(),
        );
        let status = CallOptions::from_headers(&CallHeaders::new(&headers)).unwrap_err();
        assert_eq!(status.message(), "etcdserver: invalid client api version");
    }
}
