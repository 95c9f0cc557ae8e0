//! The error type of the crate.

/// Why a member could not start, or had to stop.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The configuration does not fit the data or the cluster.
    #[error("{0}")]
    Start(String),
    /// The members of the new cluster could not be found by a discovery service.
    #[error("failed to join discovery cluster")]
    Discovery(#[source] DiscoveryFailure),
    /// The system, or a part of the member, has reported an error.
    #[error("{doing}")]
    System {
        /// The failed operation.
        doing: String,
        /// The error.
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The member must not continue, because its data may be damaged or cannot be stored any more.
    #[error("{0}")]
    Fatal(String),
}

impl Error {
    pub(crate) fn system(
        doing: impl Into<String>,
        source: impl Into<Box<dyn std::error::Error + Send + Sync>>,
    ) -> Error {
        Error::System {
            doing: doing.into(),
            source: source.into(),
        }
    }
}

impl From<ferrod_datadir::Error> for Error {
    fn from(error: ferrod_datadir::Error) -> Error {
        use ferrod_datadir::Error::{File, InUse, System, Unfit};
        match error {
            InUse(text) | Unfit(text) => Error::Start(text),
            File {
                operation,
                path,
                cause,
            } => Error::system(format!("{operation} {}", path.display()), cause),
            System { doing, source } => Error::System { doing, source },
            other => Error::system("open the data directory", other),
        }
    }
}

/// Why the members could not be found by a discovery service.
pub type DiscoveryFailure = Box<dyn std::error::Error + Send + Sync>;
