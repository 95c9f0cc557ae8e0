//! Mutants: bugs on purpose, so that a simulation can prove that it finds them.
//!
//! Feature `mutants` compiles them in, and no shipped program has it. Without the feature
//! [`mutated`] is a constant, and the compiler removes the code that depends on it.

/// A bug on purpose. Each is one switch in the crate that it breaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutant {
    /// The node acknowledges entries before their sync has returned.
    AckBeforeFsync,
    /// A vote is not written to the log.
    VoteNotPersisted,
    /// Each entry is applied twice.
    EntryAppliedTwice,
    /// A read uses the read index of an earlier read.
    ReadIndexReused,
    /// A read that arrives during a request for a read index uses its result.
    ReadJoinsLate,
    /// A former leader continues to revoke leases in later terms.
    LeaseRevokedByDeposedLeader,
    /// A renewal leaves the lease's checkpoint in the log, and the next leader goes by it.
    LeaseCheckpointKept,
    /// A compaction drops the tombstone that a read at its revision needs.
    TombstoneDropped,
    /// A change of the members is applied before the entries in front of it.
    ConfChangeAppliedEarly,
    /// A message is sent before the data on which it relies are durable.
    MessageBeforePersist,
    /// After a restart the commit index is not raised to the applied index.
    CommitNotRaised,
    /// A read uses a read transaction of the backend that is older than the view.
    ReadTxnReused,
    /// Watchers miss the changes that an installed snapshot has skipped.
    WatchGapAfterInstall,
    /// A member that lost its log votes before it has recovered.
    RecoveringMemberVotes,
    /// The recovery of a member that lost its log ends immediately.
    RecoveryEndsAtOnce,
    /// A member that lost its log accepts earlier terms than the one in which it may have voted.
    RecoveryWithoutTermFloor,
    /// A removed member still counts for the quorum.
    RemovedMemberCounts,
    /// A leader accepts proposals that were forwarded to it in an earlier term.
    LateForwardAccepted,
    /// A leader answers reads without a round although there is another voter.
    ReadWithoutQuorum,
    /// A removal takes effect before a majority would remember it.
    RemovalForgotten,
}

impl Mutant {
    /// All mutants, in the order in which a simulation tests them.
    pub const ALL: [Mutant; 20] = [
        Mutant::AckBeforeFsync,
        Mutant::VoteNotPersisted,
        Mutant::EntryAppliedTwice,
        Mutant::ReadIndexReused,
        Mutant::ReadJoinsLate,
        Mutant::LeaseRevokedByDeposedLeader,
        Mutant::LeaseCheckpointKept,
        Mutant::TombstoneDropped,
        Mutant::ConfChangeAppliedEarly,
        Mutant::MessageBeforePersist,
        Mutant::CommitNotRaised,
        Mutant::ReadTxnReused,
        Mutant::WatchGapAfterInstall,
        Mutant::RecoveringMemberVotes,
        Mutant::RecoveryEndsAtOnce,
        Mutant::RecoveryWithoutTermFloor,
        Mutant::RemovedMemberCounts,
        Mutant::LateForwardAccepted,
        Mutant::ReadWithoutQuorum,
        Mutant::RemovalForgotten,
    ];
}

/// Declares further mutants, which cannot be variants of [`Mutant`] because programs may match it.
/// The feature `mutants` of the calling crate compiles them in.
#[doc(hidden)]
#[macro_export]
macro_rules! mutants {
    ($(#[$doc:meta])* pub enum $name:ident { $($(#[$about:meta])* $mutant:ident,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum $name {
            $($(#[$about])* $mutant,)*
        }

        #[cfg(feature = "mutants")]
        thread_local! {
            static ACTIVE: std::cell::Cell<Option<$name>> = const { std::cell::Cell::new(None) };
        }

        impl $name {
            /// All of them.
            pub const ALL: [$name; [$($name::$mutant),*].len()] = [$($name::$mutant),*];

            /// Switches one mutant on for this thread, and the one before it off.
            #[cfg(feature = "mutants")]
            pub fn activate(mutant: Option<$name>) {
                ACTIVE.set(mutant);
            }

            pub(crate) fn is_on(self) -> bool {
                #[cfg(feature = "mutants")]
                if ACTIVE.get() == Some(self) {
                    return true;
                }
                false
            }
        }
    };
}

#[cfg(feature = "mutants")]
mod switch {
    use std::cell::Cell;

    use super::Mutant;

    thread_local! {
        static ACTIVE: Cell<Option<Mutant>> = const { Cell::new(None) };
    }

    /// Switches one mutant on for this thread, and the one before it off; `None` switches off
    /// without a successor.
    pub fn activate(mutant: Option<Mutant>) {
        ACTIVE.set(mutant);
    }

    /// Whether this mutant is switched on for this thread.
    pub fn mutated(mutant: Mutant) -> bool {
        ACTIVE.get() == Some(mutant)
    }
}

#[cfg(feature = "mutants")]
pub use switch::{activate, mutated};

/// Whether this mutant is switched on: never, without feature `mutants`.
#[cfg(not(feature = "mutants"))]
#[inline(always)]
pub const fn mutated(_mutant: Mutant) -> bool {
    false
}
