//! Headers of HTTP requests as gRPC metadata.

use std::time::Duration;

use http::{HeaderMap, HeaderName, HeaderValue};

use crate::excerpt::excerpt;

const PREFIX: &str = "grpc-metadata-";
const TIMEOUT: &str = "grpc-timeout";

/// What the headers of a request say about its call.
#[derive(Debug, Default)]
pub struct Metadata {
    /// The metadata of the call, such as `authorization` and `hasleader`.
    pub headers: HeaderMap,
    /// Limit of the duration of the call.
    pub timeout: Option<Duration>,
}

/// The header `Grpc-Timeout` is not a number with a unit.
#[derive(Debug, thiserror::Error)]
#[error("invalid grpc-timeout: {0}")]
pub struct InvalidTimeout(String);

impl Metadata {
    /// Takes the token from `Authorization`, the timeout from `Grpc-Timeout`, and everything after
    /// `Grpc-Metadata-`.
    ///
    /// # Errors
    /// If the timeout is invalid.
    pub fn from_headers(headers: &HeaderMap) -> Result<Metadata, InvalidTimeout> {
        let mut metadata = Metadata::default();
        for (name, value) in headers {
            if name == http::header::AUTHORIZATION {
                metadata.headers.append(name, value.clone());
            } else if name == TIMEOUT && !value.is_empty() {
                metadata.timeout = Some(timeout(value)?);
                // gRPC allows no sign, and only 8 digits.
                if value.len() <= 9 && !value.as_bytes().starts_with(b"+") {
                    metadata.headers.insert(TIMEOUT, value.clone());
                }
            } else if let Some(rest) = name.as_str().strip_prefix(PREFIX)
                // gRPC uses these itself.
                && !rest.starts_with("grpc-")
                && let Ok(name) = HeaderName::try_from(rest)
            {
                metadata.headers.append(name, value.clone());
            }
        }
        Ok(metadata)
    }
}

/// Parses digits with a unit, such as `5S`.
fn timeout(value: &HeaderValue) -> Result<Duration, InvalidTimeout> {
    let parse = || {
        let text = value.to_str().ok()?;
        let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
        let number: u32 = digits.parse().ok()?;
        let unit = match unit {
            "H" => Duration::from_secs(3600),
            "M" => Duration::from_secs(60),
            "S" => Duration::from_secs(1),
            "m" => Duration::from_millis(1),
            "u" => Duration::from_micros(1),
            "n" => Duration::from_nanos(1),
            _ => return None,
        };
        Some(unit * number)
    };
    let invalid = || InvalidTimeout(excerpt(&String::from_utf8_lossy(value.as_bytes())));
    parse().ok_or_else(invalid)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(all: &[(&'static str, &'static str)]) -> HeaderMap {
        let header = |&(name, value)| {
            (
                HeaderName::from_static(name),
                HeaderValue::from_static(value),
            )
        };
        all.iter().map(header).collect()
    }

    #[test]
    fn only_metadata_is_passed_on() {
        let request = headers(&[
            ("authorization", "Bearer t"),
            ("content-type", "application/json"),
            ("grpc-encoding", "gzip"),
            ("grpc-metadata-grpc-encoding", "gzip"),
            ("grpc-metadata-hasleader", "true"),
            ("grpc-timeout", "250m"),
        ]);
        let metadata = Metadata::from_headers(&request).unwrap();
        let wanted = headers(&[
            ("authorization", "Bearer t"),
            ("hasleader", "true"),
            ("grpc-timeout", "250m"),
        ]);
        assert_eq!(metadata.headers, wanted);
        assert_eq!(metadata.timeout, Some(Duration::from_millis(250)));
    }

    #[test]
    fn an_invalid_timeout_is_named() {
        for text in ["S", "5", "5s", "-5S", "99999999999S"] {
            let request = headers(&[("grpc-timeout", text)]);
            let error = Metadata::from_headers(&request).unwrap_err();
            assert_eq!(error.to_string(), format!("invalid grpc-timeout: {text}"));
        }
    }
}
