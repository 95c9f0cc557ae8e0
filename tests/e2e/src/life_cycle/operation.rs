//! The operations of an operator, and which sequences of them are possible.

use std::collections::{BTreeSet, VecDeque};
use std::fmt;
use std::str::FromStr;

use clap::ValueEnum;

/// The largest cluster.
const MEMBERS_MAX: usize = 4;

/// Something that an operator does, or that happens to one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Operation {
    /// Saves a backup, which later restores use.
    Backup,
    /// Gives up the cluster, and restores the backup on a single member.
    RestoreOnOne,
    /// Gives up the cluster, and restores the backup on three members.
    RestoreOnAll,
    /// The same, but one of them first starts with other data, and must be refused.
    RestoreUnequally,
    /// Gives up the cluster, lets three members of etcd serve the backup, and migrates them.
    Migrate,
    /// Gives up the cluster, lets three members of the last release serve the backup, and upgrades
    /// them one by one. Half of the time a flag then holds the level.
    Upgrade,
    /// The members restart one by one, and ship their log to a bucket. So do all later clusters.
    BucketOn,
    /// The members restart one by one without the bucket.
    BucketOff,
    /// Gives up the cluster, and restores one of its moments from the bucket on three members.
    RestoreFromBucket,
    /// Makes trial restores from the bucket.
    VerifyBucket,
    /// Keys change, and are set back from the history or from the bucket.
    Undo,
    /// Adds a voter.
    AddVoter,
    /// Adds a learner, and promotes it.
    AddLearner,
    /// A member is converted to etcd and back, with a kill in each conversion. While it leads, keys
    /// are set back, and the bucket is verified.
    EtcdInPlace,
    /// An etcd joins, leads in the same way, and is removed.
    EtcdJoins,
    /// Removes a member that runs.
    Remove,
    /// A member loses its directory, and is replaced.
    Replace,
    /// All members but one are lost.
    ForceNewCluster,
    /// A bit flips in the log of a member.
    DamageLog,
    /// The database of a member is overwritten.
    DamageDatabase,
    /// The database of a member disappears, and its log stays.
    LoseDatabase,
    /// A member starts on a full disk, and later gets space.
    FullDisk,
    /// All connections between members are reset.
    ResetConnections,
    /// The members get certificates of a new CA while they run.
    NewCertificates,
    /// A member is killed, and started again.
    Kill,
    /// All members are killed, and started again.
    KillAll,
    /// A member shuts down, and is started again.
    Restart,
    /// Compacts the history.
    Compact,
    /// Defragments a member.
    Defragment,
    /// A large value comes and goes, and the file of a member shrinks by itself.
    Shrink,
    /// Enables authentication.
    AuthOn,
    /// Disables authentication.
    AuthOff,
}

/// An operation, with a number that chooses its member and the writes after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Step {
    pub(super) operation: Operation,
    pub(super) choice: u8,
}

/// How the operator changes members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// By `member add` and `member remove`, as with etcd.
    Commands,
    /// By editing the members file.
    MembersFile,
}

impl Mode {
    /// The file admits no etcd, and adds each voter as a learner anyway.
    pub(super) fn allows(self, operation: Operation) -> bool {
        use Operation as O;
        self == Mode::Commands
            || !matches!(operation, O::AddLearner | O::EtcdInPlace | O::EtcdJoins)
    }
}

/// What decides which operations are possible.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Shape {
    pub(super) members: usize,
    has_auth: bool,
    backup_has_auth: bool,
    has_bucket: bool,
}

/// Two operations, of which the second has followed the first at once.
pub(super) type Pair = (Operation, Operation);

impl Operation {
    pub(super) fn all() -> impl Iterator<Item = Operation> {
        Operation::value_variants().iter().copied()
    }

    /// Whether other clients write and watch meanwhile. They do not if acknowledged writes may be
    /// lost, if their way of logging in changes, or if the model must know the state at a moment.
    /// An upgrade has its own, from the time when the old release serves, and so have a shrink, once
    /// its large value is written, and a conversion.
    pub(super) fn has_bystanders(self) -> bool {
        use Operation as O;
        !matches!(
            self,
            O::Backup
                | O::RestoreOnOne
                | O::RestoreOnAll
                | O::RestoreUnequally
                | O::Migrate
                | O::Upgrade
                | O::RestoreFromBucket
                | O::Undo
                | O::EtcdInPlace
                | O::EtcdJoins
                | O::ForceNewCluster
                | O::Shrink
                | O::AuthOn
                | O::AuthOff
        )
    }

    /// Whether the continuous backup may need a new generation: the cluster is another one, no member
    /// has shipped for a while, or the member that is to ship may have begun with a snapshot.
    pub(super) fn may_break_the_log(self) -> bool {
        use Operation as O;
        matches!(
            self,
            O::RestoreOnOne
                | O::RestoreOnAll
                | O::RestoreUnequally
                | O::RestoreFromBucket
                | O::Migrate
                | O::Upgrade
                | O::ForceNewCluster
                | O::BucketOn
                | O::BucketOff
                | O::EtcdInPlace
        )
    }
}

impl Shape {
    pub(super) const FIRST: Shape = Shape {
        members: 3,
        has_auth: false,
        backup_has_auth: false,
        has_bucket: false,
    };

    /// The shape after an operation; `None` if that is not possible.
    fn after(self, operation: Operation) -> Option<Shape> {
        use Operation as O;
        let with = |members| Shape { members, ..self };
        let restored = |members| Shape {
            has_auth: self.backup_has_auth,
            ..with(members)
        };
        match operation {
            O::Backup => Some(Shape {
                backup_has_auth: self.has_auth,
                ..self
            }),
            O::RestoreOnOne => Some(restored(1)),
            O::RestoreOnAll | O::RestoreUnequally | O::Migrate | O::Upgrade => Some(restored(3)),
            O::BucketOn | O::BucketOff => {
                let has_bucket = operation == O::BucketOn;
                (has_bucket != self.has_bucket).then_some(Shape { has_bucket, ..self })
            }
            O::RestoreFromBucket => self.has_bucket.then(|| with(3)),
            O::VerifyBucket => self.has_bucket.then_some(self),
            O::AddVoter | O::AddLearner => {
                (self.members < MEMBERS_MAX).then(|| with(self.members + 1))
            }
            O::Remove => (self.members > 1).then(|| with(self.members - 1)),
            O::ForceNewCluster => Some(with(1)),
            // The others must be a majority.
            O::Replace | O::DamageLog | O::DamageDatabase | O::LoseDatabase => {
                (self.members >= 3).then_some(self)
            }
            O::Kill | O::KillAll | O::Restart | O::Compact | O::Defragment => Some(self),
            O::FullDisk | O::NewCertificates | O::Shrink | O::Undo => Some(self),
            O::EtcdInPlace | O::EtcdJoins => Some(self),
            O::ResetConnections => (self.members > 1).then_some(self),
            O::AuthOn => (!self.has_auth).then_some(Shape {
                has_auth: true,
                ..self
            }),
            O::AuthOff => self.has_auth.then_some(Shape {
                has_auth: false,
                ..self
            }),
        }
    }

    fn successors(self, operations: &[Operation]) -> impl Iterator<Item = (Operation, Shape)> {
        operations
            .iter()
            .filter_map(move |operation| Some((*operation, self.after(*operation)?)))
    }
}

/// Whether a new cluster can go through these steps.
pub(super) fn is_possible(steps: &[Step]) -> bool {
    let mut operations = steps.iter().map(|step| step.operation);
    operations.try_fold(Shape::FIRST, Shape::after).is_some()
}

/// All pairs that some sequence of these operations contains.
pub(super) fn possible_pairs(operations: &[Operation]) -> BTreeSet<Pair> {
    let (mut seen, mut unseen, mut pairs) = (BTreeSet::new(), vec![Shape::FIRST], BTreeSet::new());
    while let Some(shape) = unseen.pop() {
        if !seen.insert(shape) {
            continue;
        }
        for (first, next) in shape.successors(operations) {
            pairs.extend(
                next.successors(operations)
                    .map(|(second, _)| (first, second)),
            );
            unseen.push(next);
        }
    }
    pairs
}

/// Draws a sequence that prefers pairs which are not covered, and adds its pairs to them.
pub(super) fn plan(
    operations: &[Operation],
    seed: u64,
    count: usize,
    covered: &mut BTreeSet<Pair>,
) -> Vec<Step> {
    let mut rng = fastrand::Rng::with_seed(seed);
    let (mut shape, mut steps) = (Shape::FIRST, Vec::<Step>::new());
    for _ in 0..count {
        let last = steps.last().map(|step| step.operation);
        let mut candidates: Vec<_> = shape.successors(operations).collect();
        rng.shuffle(&mut candidates);
        let distance = |(operation, after): &(Operation, Shape)| match last {
            Some(last) if !covered.contains(&(last, *operation)) => 0,
            _ => steps_to_new_pair(operations, (*operation, *after), covered),
        };
        let Some((operation, after)) = candidates.into_iter().min_by_key(distance) else {
            break;
        };
        covered.extend(last.map(|last| (last, operation)));
        steps.push(Step {
            operation,
            choice: rng.u8(..),
        });
        shape = after;
    }
    steps
}

/// The fewest steps after an operation that end with a pair which is not covered.
fn steps_to_new_pair(
    operations: &[Operation],
    from: (Operation, Shape),
    covered: &BTreeSet<Pair>,
) -> usize {
    let (mut seen, mut queue) = (BTreeSet::from([from]), VecDeque::from([(from, 1)]));
    while let Some(((last, shape), steps)) = queue.pop_front() {
        for next in shape.successors(operations) {
            if !covered.contains(&(last, next.0)) {
                return steps;
            }
            if seen.insert(next) {
                queue.push_back((next, steps + 1));
            }
        }
    }
    usize::MAX
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.operation, self.choice)
    }
}

impl FromStr for Step {
    type Err = String;

    fn from_str(text: &str) -> Result<Step, String> {
        let (operation, choice) = text.split_once(':').ok_or("a step is OPERATION:NUMBER")?;
        Ok(Step {
            operation: <Operation as ValueEnum>::from_str(operation, false)?,
            choice: choice
                .parse()
                .map_err(|error| format!("{choice}: {error}"))?,
        })
    }
}
