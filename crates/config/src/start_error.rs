//! Errors in the flags.

/// An error that keeps the server from starting. Each variant is logged with another message, as in
/// etcd.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StartError {
    /// The flags are invalid. Logged as a warning `failed to verify flags`.
    #[error("{0}")]
    Flags(String),
    /// An error that etcd detects only while it starts. Logged at level fatal as
    /// `failed to start the member`.
    #[error("{0}")]
    Start(String),
    /// A setting is given by a variable and by a flag. Logged at level fatal.
    #[error(
        "conflicting environment variable is shadowed by corresponding command-line flag \
         (either unset environment variable or disable flag))"
    )]
    Conflict {
        /// The variable.
        variable: String,
    },
}
