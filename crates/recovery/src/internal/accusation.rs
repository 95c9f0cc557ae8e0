//! Whether a member stops when a peer calls it removed, wiped or rolled back.
//!
//! A restore with the same token keeps all IDs, so a member from before it says just that of the restored
//! ones, whichever release it runs.

/// What the accused member knows.
#[derive(Debug, Clone, Copy)]
pub struct Accusation {
    /// Whether its stored member list has itself, but not that peer.
    pub is_by_stranger: bool,
    /// Whether the two may be on different sides of a restore.
    pub may_cross_restore: bool,
    /// The voters that accuse it.
    pub accusers: usize,
    /// All its voters.
    pub voters: usize,
}

impl Accusation {
    /// Across a restore, it takes so many voters that the rest is no majority.
    #[must_use]
    pub fn stops(self) -> bool {
        !self.is_by_stranger && (!self.may_cross_restore || 2 * self.accusers >= self.voters)
    }
}
