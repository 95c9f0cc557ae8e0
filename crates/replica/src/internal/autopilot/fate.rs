//! What goes into the decision at a start, and what comes out. Each `String` of the input says what is wrong
//! with the directory, and what to do.

use std::time::Duration;

use ferrod_node::MemberId;

/// What a process has found in its directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Directory {
    /// Nothing, and its flags tell it to found a cluster.
    Empty(Objector),
    /// Only one of its two volumes.
    Half(String),
    /// Data that are damaged beyond recovery, or of a second cluster.
    Unusable(String),
    /// The data of a member.
    Opened {
        /// Whether a peer has ended its last run by calling it removed.
        was_removed: bool,
        /// Whether that member runs elsewhere.
        owner: Owner,
    },
}

/// A member of a cluster that runs, or has run, in the place of the one to be founded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Objector {
    /// There is none, or it now answers as empty or as a member of the new cluster.
    None,
    /// The flags name it, so it can be asked again.
    Initial(String),
    /// It has only called.
    Caller(String),
}

/// The member to which a directory belongs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Owner {
    /// It is this process, which may have moved.
    Here,
    /// It has answered elsewhere, so this is a copy.
    Elsewhere(String),
    /// This process has the URL of another member, so it has a copy or one half of a swap.
    Silent {
        /// The owner's.
        name: String,
        /// The time, if the voters that answer are a majority with this process.
        majority_at: Option<Duration>,
    },
}

/// What a process does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fate {
    /// It starts raft.
    Run,
    /// It keeps its data, but neither votes nor serves, and asks again.
    Hold(Hold),
    /// It exits, and changes nothing.
    Refuse(String),
    /// It renames its data, and waits like an empty process.
    SetAside {
        /// The confirmed leader of the cluster that goes on without it.
        leader: MemberId,
    },
}

/// Why a process waits. But for the first, each text is the name of a process.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Hold {
    /// Its directory is not fit for a start.
    #[error("{0}")]
    Directory(String),
    /// The word of one peer is not enough to set data aside.
    #[error(
        "this member was removed, and keeps its data until a leader with --members-file confirms that"
    )]
    Unconfirmed,
    /// Setting data aside is an automatic change.
    #[error(
        "the cluster goes on without these data, which are set aside when it has a leader and the members file is valid and not paused"
    )]
    Paused,
    /// One id must not vote from two processes.
    #[error(
        "waiting for the owner of this data directory, {0}, since it may be a copy: start the other members, or start this one on its own directory. If the owner is gone for good, start this member with the owner's --name"
    )]
    Owner(String),
    /// It would pass for the cluster.
    #[error(
        "the data are those of a single member at another URL than the listed one, and {0} may have the real ones: if ferrod once ran here unconfigured, stop it and move its data directory away. Otherwise start the other members empty, or list only this one"
    )]
    Stray(String),
    /// It would go on serving beside the real cluster.
    #[error(
        "{0} belongs to a cluster with more voters, which serves with the same members file: decide which data to keep, and restart the members with the other data on empty directories"
    )]
    Outnumbered(String),
    /// An operator has given it up.
    #[error(
        "{0} has been recovered without this member, which keeps its data until that cluster has a leader"
    )]
    Recovered(String),
    /// It was removed, but its data may still be needed.
    #[error(
        "{0} reports that this member was removed: it keeps its data until a leader confirms that"
    )]
    Removed(String),
    /// It is about to be removed.
    #[error("{0} is recovering the cluster")]
    Recovery(String),
    /// One id must not vote from two disks.
    #[error("the data directory is that of {0}: mount the right one, or wait for a leader")]
    Misplaced(String),
    /// It would serve old data alone.
    #[error(
        "the data are an older copy, as those of {0} show: start the other members, which replace this one. If you have restored it on purpose, empty the others"
    )]
    Outdated(String),
    /// That one is about to notice.
    #[error(
        "{0} serves alone from an older copy of its data: stop it, unless it does so by itself"
    )]
    OutdatedLeader(String),
    /// Only a person can choose between two histories.
    #[error(
        "{0} belongs to a second cluster with the same members file: decide which data to keep, and restart the members with the other data on empty directories"
    )]
    Rival(String),
}

impl Hold {
    /// Whether it also stops a member that is running.
    #[must_use]
    pub fn ends_run(&self) -> bool {
        matches!(
            self,
            Hold::Outdated(_) | Hold::Recovered(_) | Hold::Outnumbered(_) | Hold::Paused
        )
    }
}
