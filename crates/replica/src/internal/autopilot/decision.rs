//! What the leader decides, in words for the log and the metrics.

use std::fmt;

use ferrod_node::MemberId;
use ferrod_store::{Member, MemberChange};

/// The file limits the learners. Without a limit in the entry, each member would apply its own.
const LEARNERS_MAX: usize = u32::MAX as usize;

/// The result of one round.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// There is nothing to do.
    Settled,
    /// A learner is catching up, so a step may follow soon.
    Waiting,
    /// A guard forbids all steps, or the one that is due.
    Blocked(Blocked),
    /// Take this step, unless the term or the membership has changed since the read barrier.
    Take(Step),
}

/// One change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// What happens.
    pub kind: StepKind,
    /// To whom.
    pub id: MemberId,
    /// Its name, or its id if it has none.
    pub name: String,
}

/// What happens to a member, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StepKind {
    /// It is removed, because an empty process answers in its place.
    RemoveReplaced,
    /// It is removed, because it is silent and not needed.
    RemoveSilent,
    /// It becomes a voter.
    Promote,
    /// It is removed, because the file does not list it.
    RemoveUnlisted,
    /// It becomes a learner with this peer URL.
    Add(String),
    /// It gets this peer URL, at which it is listed and answers.
    UpdateUrl(String),
    /// It becomes the leader.
    HandOver,
}

/// Why the leader takes no step. Each text is the name of a process.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Blocked {
    /// The operator wants none.
    #[error(
        "the members file says paused: true, or has been invalid since the start of the leader"
    )]
    Paused,
    /// A connected member does not follow the file.
    #[error("{0} runs etcd, an older ferrod, or without --members-file: restart it with that flag")]
    Unmanaged(String),
    /// Two clusters would compete for the same processes.
    #[error(
        "{0} belongs to a second cluster with the same members file: decide which data to keep, and move the other data directories away"
    )]
    SecondCluster(String),
    /// An edit has not arrived everywhere.
    #[error("the members file of {0} differs from the leader's: make them equal")]
    FilesDiffer(String),
    /// Too few voters confirm the file.
    #[error("no majority of the voters answers under the names and URLs of the members file")]
    NoMajority,
    /// The step would cost the quorum.
    #[error(
        "without {0}, the connected voters would be no majority: start the members that are down"
    )]
    QuorumAtRisk(String),
    /// Whoever answers at the URL would get all data.
    #[error(
        "{0} is not admitted, because clients must authenticate but peers need not: give all members peer certificates, --peer-trusted-ca-file and --peer-client-cert-auth"
    )]
    UnverifiedPeers(String),
    /// It would only lose its data again.
    #[error(
        "{0} has lost its data repeatedly, and is admitted after a delay: check that its data directory survives a restart"
    )]
    BackingOff(String),
    /// As for an admission, the new URL is not trusted.
    #[error(
        "{0} has another peer URL than the members file says, and peers are not verified: run `ferroctl member update`"
    )]
    UrlDiffers(String),
}

impl Step {
    /// All values of [`Step::label`].
    pub const LABELS: [&str; 7] = [
        "remove-replaced",
        "remove-silent",
        "promote",
        "remove-unlisted",
        "add",
        "hand-over",
        "update-url",
    ];

    /// Its kind, for a metric.
    #[must_use]
    pub fn label(&self) -> &'static str {
        let [replaced, silent, promote, unlisted, add, hand_over, update] = Step::LABELS;
        match self.kind {
            StepKind::RemoveReplaced => replaced,
            StepKind::RemoveSilent => silent,
            StepKind::Promote => promote,
            StepKind::RemoveUnlisted => unlisted,
            StepKind::Add(_) => add,
            StepKind::HandOver => hand_over,
            StepKind::UpdateUrl(_) => update,
        }
    }

    /// What to propose. A hand-over needs no entry.
    #[must_use]
    pub fn change(&self) -> Option<MemberChange> {
        let id = self.id.0;
        match &self.kind {
            StepKind::RemoveReplaced | StepKind::RemoveSilent | StepKind::RemoveUnlisted => {
                Some(MemberChange::Remove(id))
            }
            StepKind::Promote => Some(MemberChange::Promote(id)),
            StepKind::Add(url) => Some(MemberChange::AddLearner(
                Member {
                    id,
                    peer_urls: vec![url.clone()],
                    is_learner: true,
                    ..Member::default()
                },
                LEARNERS_MAX,
            )),
            StepKind::UpdateUrl(url) => Some(MemberChange::Update(Member {
                id,
                peer_urls: vec![url.clone()],
                ..Member::default()
            })),
            StepKind::HandOver => None,
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verb, reason) = match self.kind {
            StepKind::RemoveReplaced => ("remove", "an empty process answers in its place"),
            StepKind::RemoveSilent => (
                "remove",
                "it is silent, and the voters are complete without it",
            ),
            StepKind::Promote => ("promote", "it is ready, and a voter is missing"),
            StepKind::RemoveUnlisted => ("remove", "the members file does not list it"),
            StepKind::Add(_) => ("add", "it is listed, and waits without data"),
            StepKind::UpdateUrl(_) => ("update the URL of", "it answers at the listed one"),
            StepKind::HandOver => ("hand over to", "the leader is unlisted or avoids leading"),
        };
        write!(f, "{verb} {}: {reason}", self.name)
    }
}

impl Blocked {
    /// All values of [`Blocked::label`].
    pub const LABELS: [&str; 9] = [
        "paused",
        "unmanaged-member",
        "second-cluster",
        "files-differ",
        "no-majority",
        "quorum-at-risk",
        "unverified-peers",
        "backing-off",
        "url-differs",
    ];

    /// Its kind, for a metric.
    #[must_use]
    pub fn label(&self) -> &'static str {
        let [
            paused,
            unmanaged,
            second,
            files,
            majority,
            quorum,
            peers,
            delay,
            url,
        ] = Blocked::LABELS;
        match self {
            Blocked::Paused => paused,
            Blocked::Unmanaged(_) => unmanaged,
            Blocked::SecondCluster(_) => second,
            Blocked::FilesDiffer(_) => files,
            Blocked::NoMajority => majority,
            Blocked::QuorumAtRisk(_) => quorum,
            Blocked::UnverifiedPeers(_) => peers,
            Blocked::BackingOff(_) => delay,
            Blocked::UrlDiffers(_) => url,
        }
    }
}
