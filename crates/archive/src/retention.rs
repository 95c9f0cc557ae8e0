//! Removes the files that no kept moment needs: those of a cluster's own unbroken line, and of the
//! lines before it that an operator has retired.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use jiff::SignedDuration;

use crate::archive::Archive;
use crate::descent::{Ancestor, Descent, LineSelector};
use crate::error::Error;
use crate::names::{self, File, Generation, Object};
use crate::target::Target;
use crate::turn::Turn;

/// What is kept: all from the oldest full backup on that one of both limits demands.
///
/// So neither a wrong clock nor many full backups in a short time can remove the past.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retention {
    /// The number of full backups. The newest one is always kept, and so is the one before the first
    /// of a generation.
    pub full_backups: usize,
    /// How far the moments reach back from the newest full backup.
    pub age: Duration,
}

impl Retention {
    /// The oldest full backup to keep, among these, the newest first. `None` if all are kept.
    fn oldest_kept(self, full: &[File]) -> Option<File> {
        let age = SignedDuration::try_from(self.age).unwrap_or(SignedDuration::MAX);
        let newest = full.first()?;
        // A cluster that was set back too far must not remove the later moments at once.
        let is_young =
            (full.get(1)).is_some_and(|it| it.generation.number != newest.generation.number);
        let count = self.full_backups.max(if is_young { 2 } else { 1 });
        let mut beyond_count = full.iter().copied().skip(count - 1);
        beyond_count.find(|file| newest.end.time.duration_since(file.end.time) >= age)
    }

    /// A shorter interval must not cut the time for which the files of a turn were meant to be kept.
    fn for_turn(self, turn: &Turn) -> Retention {
        let intervals = u32::try_from(self.full_backups.saturating_sub(1)).unwrap_or(u32::MAX);
        let origin = turn.origin.iter();
        let promised = origin.map(|it| it.age.min(it.interval.saturating_mul(intervals)));
        Retention {
            age: promised.fold(self.age, Duration::max),
            ..self
        }
    }
}

/// What is removed of one turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Expired {
    /// The turn.
    pub folder: Generation,
    /// The files that end before this index.
    pub before: u64,
    /// Also its records, because nothing older is left that they would connect.
    pub(crate) is_whole: bool,
}

impl Descent {
    /// What the cluster of this turn may remove, the oldest first.
    #[must_use]
    pub fn expired(&self, own: Generation, retention: Retention) -> Vec<Expired> {
        let Ok(head) = self.choose(&LineSelector::of(own), Target::Newest) else {
            return Vec::new();
        };
        let past = self.past(head);
        let mut full: Vec<_> = past
            .iter()
            .flat_map(|it| self.full_backups(it.head))
            .collect();
        full.sort_by_key(|file| Reverse((file.generation.number, file.end)));
        full.dedup();
        let spared = self.spared(head, &past);
        let mut folders: Vec<_> = past.iter().flat_map(|it| it.line.keys().copied()).collect();
        folders.sort_by_key(|it| (self.rank(*it), *it));
        folders.dedup();
        let (mut expired, mut is_whole) = (Vec::new(), true);
        for folder in folders {
            let turn = &self.turns[&folder];
            let kept = retention.for_turn(turn).oldest_kept(&full);
            // The log file that ends at the full backup lets the next leader recognise the line.
            let before = match kept.filter(|_| !spared.contains(&folder)) {
                Some(kept) if folder.number < kept.generation.number => u64::MAX,
                Some(kept) if folder.number == kept.generation.number => kept.end.index,
                _ => 0,
            };
            is_whole &= turn.end().index < before && folder != own && folder != head;
            if is_whole
                || turn.has_files() && turn.follows().map_or(0, |it| it.moment.index) < before
            {
                expired.push(Expired {
                    folder,
                    before,
                    is_whole,
                });
            }
        }
        expired
    }

    /// The turns in the past of `head` that another cluster may need.
    fn spared(&self, head: Generation, past: &[Ancestor]) -> BTreeSet<Generation> {
        let mut spared = BTreeSet::new();
        for tip in self.kept_tips().into_iter().filter(|tip| *tip != head) {
            let own = self
                .ancestors(tip)
                .into_iter()
                .filter(|it| it.breaks.is_empty());
            spared.extend(own.flat_map(|it| it.line.into_keys()));
        }
        let shared = past
            .iter()
            .filter(|it| it.line.keys().any(|it| spared.contains(it)));
        let nearest = shared.map(|it| it.breaks.len().max(1)).min();
        let beyond = past
            .iter()
            .filter(|it| nearest.is_some_and(|count| it.breaks.len() >= count));
        spared.extend(beyond.flat_map(|it| it.line.keys()));
        spared
    }
}

impl Archive {
    /// Removes the files of a cluster that no kept moment needs, and returns their number. If several
    /// clusters have written with this id, nothing is removed.
    ///
    /// # Errors
    /// Those of the requests.
    pub fn remove_expired(&self, cluster: u64, retention: Retention) -> Result<u64, Error> {
        let descent = self.descent(cluster)?;
        let head = descent.choose(&LineSelector::default(), Target::Newest);
        head.map_or(Ok(0), |head| {
            self.remove_ancestors(&descent, head, retention)
        })
    }

    /// The same for the cluster that writes this turn.
    #[doc(hidden)]
    pub fn remove_ancestors(
        &self,
        descent: &Descent,
        own: Generation,
        retention: Retention,
    ) -> Result<u64, Error> {
        let (expired, mut removed) = (descent.expired(own, retention), 0);
        // In this order, no window is ever listed that lacks its log.
        for kind in ["full", names::INDEX, "log"] {
            for &Expired { folder, before, .. } in &expired {
                let is_expired = move |object: &_| match Object::of(object) {
                    Some(Object::File(File { end, .. }) | Object::Index(end)) => end.index < before,
                    _ => false,
                };
                removed += self
                    .bucket
                    .remove(&format!("{folder}/{kind}"), is_expired)?;
            }
        }
        for turn in expired.iter().filter(|it| it.is_whole) {
            let is_record = |it: &_| {
                matches!(
                    Object::of(it),
                    Some(Object::Begin | Object::Retired(_) | Object::Confirmed(_))
                )
            };
            removed += self.bucket.remove(&turn.folder.to_string(), is_record)?;
        }
        Ok(removed)
    }
}
