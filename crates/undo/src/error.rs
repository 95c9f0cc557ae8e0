//! Errors of an undo.

use std::io;

use bytes::Bytes;

/// An error that ends the making or the writing of a plan.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// Revisions begin with 1.
    #[error("{0} is not a revision: the first one is 1")]
    NoRevision(i64),
    /// The history of the cluster no longer has this revision.
    #[error("revision {0} has been compacted")]
    Compacted(i64),
    /// The cluster has not reached this revision.
    #[error("the cluster has not reached revision {0}")]
    Future(i64),
    /// The revision of the present was compacted before all keys were read.
    #[error("the history was compacted while the keys were compared")]
    Overtaken,
    /// The user may not read all of the range that begins with this key.
    #[error("permission denied: the user may not read all keys from \"{}\" on", .0.escape_ascii())]
    MayNotRead(Bytes),
    /// The user may not write this key.
    #[error("permission denied: the user may not write \"{}\"", .0.escape_ascii())]
    MayNotWrite(Bytes),
    /// The cluster returned another error, or could not be reached.
    #[error(transparent)]
    Call(#[from] ferrod_client::Error),
    /// The temporary file failed.
    #[error("cannot keep the plan in a temporary file: {0}")]
    Spool(#[source] io::Error),
    /// An implementation of [`Past`](crate::Past) failed.
    #[error(transparent)]
    Past(Box<dyn std::error::Error + Send + Sync>),
    /// A page had keys that were out of order, or not asked for.
    #[error("the key \"{}\" was read out of order", .0.escape_ascii())]
    OutOfOrder(Bytes),
    /// The present shows that the cluster never had this past.
    #[error("this is not the past of these keys: \"{}\" already existed at revision {revision}, but is missing or different there", .key.escape_ascii())]
    OtherHistory {
        /// The first key that shows it.
        key: Bytes,
        /// The revision of the past.
        revision: i64,
    },
}
