//! What a token stands for.

/// The result of looking up a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FoundToken {
    /// It belongs to this user. A signed token also contains the auth revision at which it was
    /// signed.
    User(String, Option<u64>),
    /// It is unknown, but may become known when this log index is applied.
    Unknown(u64),
    /// It is malformed, not signed by us, or has expired.
    Invalid,
}
