//! The errors of the v2 API, which clients know by their numbers.

use ferrod_proto::{ApiError, Code};
use http::StatusCode;
use serde::Serialize;

use crate::calls::CallError;

macro_rules! faults {
    ($($variant:ident = $number:literal, $status:ident, $text:literal;)*) => {
        /// What went wrong.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(super) enum V2Fault {
            $(#[doc = $text] $variant = $number,)*
        }

        impl V2Fault {
            fn message(self) -> &'static str {
                match self {
                    $(V2Fault::$variant => $text,)*
                }
            }

            fn status(self) -> StatusCode {
                match self {
                    $(V2Fault::$variant => StatusCode::$status,)*
                }
            }
        }
    };
}

faults! {
    KeyNotFound = 100, NOT_FOUND, "Key not found";
    CompareFailed = 101, PRECONDITION_FAILED, "Compare failed";
    NotAFile = 102, FORBIDDEN, "Not a file";
    NotADirectory = 104, BAD_REQUEST, "Not a directory";
    KeyExists = 105, PRECONDITION_FAILED, "Key already exists";
    RootIsReadOnly = 107, BAD_REQUEST, "Root is read only";
    DirectoryNotEmpty = 108, FORBIDDEN, "Directory not empty";
    Unauthenticated = 110, UNAUTHORIZED, "The request requires user authentication";
    PrevValueRequired = 201, BAD_REQUEST, "PrevValue is Required in POST form";
    TtlNotANumber = 202, BAD_REQUEST, "The given TTL in POST form is not a number";
    IndexNotANumber = 203, BAD_REQUEST, "The given index in POST form is not a number";
    InvalidField = 209, BAD_REQUEST, "Invalid field";
    InvalidForm = 210, BAD_REQUEST, "Invalid POST form";
    ValueOnRefresh = 211, BAD_REQUEST, "Value provided on refresh";
    RefreshWithoutTtl = 212, BAD_REQUEST, "A TTL must be provided on refresh";
    RaftError = 300, INTERNAL_SERVER_ERROR, "Raft Internal Error";
    HistoryCleared = 401, BAD_REQUEST, "The event in requested index is outdated and cleared";
}

/// An error as the client gets it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct V2Error {
    pub(super) fault: V2Fault,
    pub(super) cause: String,
    /// The revision at which this was true; 0 if the request itself is wrong.
    pub(super) index: i64,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ErrorBody<'e> {
    error_code: u16,
    message: &'static str,
    #[serde(skip_serializing_if = "str::is_empty")]
    cause: &'e str,
    index: i64,
}

impl V2Error {
    pub(super) fn new(fault: V2Fault, cause: impl ToString, index: i64) -> V2Error {
        V2Error {
            fault,
            cause: cause.to_string(),
            index,
        }
    }

    pub(super) fn status(&self) -> StatusCode {
        match self.fault {
            // The API has no number for it.
            V2Fault::RaftError if self.cause == ApiError::TooManyRequests.text() => {
                StatusCode::TOO_MANY_REQUESTS
            }
            fault => fault.status(),
        }
    }

    /// The body of the response, a line of JSON.
    pub(super) fn body(&self) -> String {
        let body = ErrorBody {
            error_code: self.fault as u16,
            message: self.fault.message(),
            cause: &self.cause,
            index: self.index,
        };
        super::json_line(&body)
    }
}

impl From<CallError> for V2Error {
    fn from(error: CallError) -> V2Error {
        let fault = match error.code {
            Code::PermissionDenied => {
                return V2Error::new(V2Fault::Unauthenticated, "Insufficient credentials", 0);
            }
            _ if error.is_too_large() => {
                return V2Error::new(V2Fault::InvalidField, ApiError::RequestTooLarge.text(), 0);
            }
            _ if error.is_unauthenticated() => V2Fault::Unauthenticated,
            _ if error.is(ApiError::LeaseTtlTooLarge) => V2Fault::TtlNotANumber,
            Code::InvalidArgument => V2Fault::InvalidField,
            _ => V2Fault::RaftError,
        };
        V2Error::new(fault, error.text, 0)
    }
}
