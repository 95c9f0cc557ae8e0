//! What a failed attempt means.

use std::error::Error as StdError;
use std::io;
use std::time::Duration;

use object_store::client::HttpError;

use crate::error::{Cause, Error};
use crate::secrets::Secrets;

/// S3's codes for failures that pass, but may come with status 200, 400 or 409.
const TRANSIENT_CODES: [&str; 7] = [
    "InternalError",
    "SlowDown",
    "RequestTimeout",
    "OperationAborted",
    "IncompleteBody",
    "BadDigest",
    "XAmzContentSHA256Mismatch",
];

/// The codes of S3 and Azure for a file in cold storage.
const ARCHIVED_CODES: [&str; 2] = ["InvalidObjectState", "BlobArchived"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FailureKind {
    /// No bytes have moved for too long.
    Stalled,
    /// There was no connection, or it broke.
    Disconnected,
    /// The server asks for another try.
    Busy,
    Denied,
    Missing,
    /// The object ends before the requested range.
    TooShort,
    Refused,
}

pub(super) struct FailedAttempt {
    pub(super) kind: FailureKind,
    /// May contain secrets.
    reason: String,
}

impl FailedAttempt {
    pub(super) fn stalled(after: Duration) -> FailedAttempt {
        FailedAttempt {
            kind: FailureKind::Stalled,
            reason: format!("no answer for {} s", after.as_secs()),
        }
    }

    pub(super) fn of(error: &object_store::Error) -> FailedAttempt {
        let sources =
            || std::iter::successors(Some(error as &(dyn StdError + 'static)), |e| source(*e));
        // The outer errors repeat the inner ones, but not the innermost of a connection.
        let reason = match sources().find_map(|error| error.downcast_ref()) {
            Some(of_tls) => ferrod_tls::describe(of_tls),
            None => sources().last().unwrap_or(error).to_string(),
        };
        // The library's type with the status is private.
        let status = reason.split_once("status code: ");
        let status = status.and_then(|(_, rest)| rest.get(..3)?.parse::<u16>().ok());
        let kind = match status {
            _ if matches!(error, object_store::Error::NotFound { .. }) => FailureKind::Missing,
            _ if sources().any(|error| error.is::<HttpError>()) => FailureKind::Disconnected,
            Some(401 | 403) => FailureKind::Denied,
            Some(416) => FailureKind::TooShort,
            Some(501 | 505 | 507) => FailureKind::Refused,
            Some(408 | 429 | 500..) => FailureKind::Busy,
            None if reason.contains("Permission denied") => FailureKind::Denied,
            None if reason.starts_with("Wanted range") => FailureKind::TooShort,
            _ if TRANSIENT_CODES.iter().any(|code| reason.contains(code)) => FailureKind::Busy,
            _ => FailureKind::Refused,
        };
        FailedAttempt { kind, reason }
    }

    pub(super) fn explain(&self, verb: &str, name: &str, secrets: &Secrets) -> Error {
        if ARCHIVED_CODES.iter().any(|code| self.reason.contains(code)) {
            return Error::file(
                name,
                "is archived, and cannot be read until it is brought back",
            );
        }
        let (cause, verdict) = match self.kind {
            FailureKind::Missing if verb == "read" => return Error::file(name, "is missing"),
            FailureKind::TooShort => return Error::file(name, "is cut off"),
            FailureKind::Stalled | FailureKind::Disconnected => {
                (Cause::Unreachable, "the bucket cannot be reached")
            }
            FailureKind::Denied => (
                Cause::Denied,
                "access is denied, check the credentials and the clock",
            ),
            FailureKind::Busy | FailureKind::Missing | FailureKind::Refused => {
                (Cause::Refused, "the bucket refuses")
            }
        };
        let name = if name.is_empty() { "the backups" } else { name };
        let reason = secrets.remove_from(&self.reason);
        Error::Bucket {
            cause,
            text: format!("{verb} {name}: {verdict}: {reason}"),
        }
    }
}

/// `source` of an [`io::Error`] skips the error that it wraps.
fn source<'e>(error: &'e (dyn StdError + 'static)) -> Option<&'e (dyn StdError + 'static)> {
    match error.downcast_ref().and_then(io::Error::get_ref) {
        Some(wrapped) => Some(wrapped),
        None => error.source(),
    }
}
