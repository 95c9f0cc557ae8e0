//! The hash of a part of the history.

/// A hash of the key space at a revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HashKv {
    /// CRC-32C.
    pub hash: u32,
    /// The latest compaction, on which the hash depends, or -1 if there was none. Only hashes with
    /// the same value here can be compared.
    pub compact_revision: i64,
    /// The main revision for which the hash was computed.
    pub hash_revision: i64,
}

/// The range from one compaction to the next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Span {
    /// The revision of the previous compaction, -1 if there was none.
    pub(crate) previous: i64,
    pub(crate) revision: i64,
}
