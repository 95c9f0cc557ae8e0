//! The token of a client, and the errors that ask for a new one.

use ferrod_proto::ApiError;
use parking_lot::Mutex;
use tonic::metadata::{Ascii, MetadataValue};

/// The token that travels with each call.
#[derive(Clone, Default)]
pub(crate) struct Token {
    /// Number of tokens before this one.
    pub(crate) number: u64,
    /// `None` without credentials, and on a cluster without authentication.
    pub(crate) text: Option<MetadataValue<Ascii>>,
}

/// The current token, and its replacement.
#[derive(Default)]
pub(crate) struct Login {
    pub(crate) current: Mutex<Token>,
    /// Held while a new token is requested, so that many calls with the same old token cause one
    /// request.
    pub(crate) renewal: tokio::sync::Mutex<()>,
}

/// The error, if it means that the token is missing, expired or outdated. The server has then not
/// executed the request.
pub(crate) fn token_refusal(text: &str) -> Option<ApiError> {
    // The reason of a refused watch is a whole status.
    let text = text.rsplit_once(" desc = ").map_or(text, |(_, text)| text);
    ApiError::from_text(text).filter(|error| {
        matches!(
            error,
            ApiError::InvalidAuthToken | ApiError::AuthOldRevision | ApiError::UserNameIsEmpty
        )
    })
}
