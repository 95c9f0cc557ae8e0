//! The settings of a key space.

/// Limits of a key space.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeySpaceOptions {
    /// Unflushed bytes at which [`KeySpace::overlay_full`] returns true, so that no more entries
    /// should be applied.
    pub overlay_bytes_max: usize,
    /// Unflushed bytes at which a flush is due, until [`Flusher::set_flush_bytes`] changes this.
    pub flush_bytes: usize,
    /// Maximum number of superseded rows that one backend commit deletes.
    pub delete_rows_max: usize,
    /// Maximum number of records that one publication drops from the index for a compaction. Each
    /// takes about half a microsecond.
    pub trim_records_max: usize,
}

impl Default for KeySpaceOptions {
    fn default() -> Self {
        Self {
            overlay_bytes_max: 64 << 20,
            // With twice as much, puts were up to 10 % slower.
            flush_bytes: 2 << 20,
            delete_rows_max: 10_000,
            trim_records_max: 128,
        }
    }
}
