//! Chooses the line for every reader, and for retention.

use std::cmp::Reverse;

use super::{Ancestor, Descent, Line};
use crate::crossing;
use crate::names::{Generation, Moment};
use crate::origin::Began;
use crate::target::Target;

/// What the caller knows about the line that it wants. By default, nothing.
#[derive(Debug, Clone, Default)]
pub struct LineSelector {
    /// Only this generation, without its parents.
    pub generation: Option<u32>,
    /// The line through the turn with this nonce.
    pub branch: Option<u32>,
    /// The line of a running cluster, which remembers these starts of its members.
    pub writers: Vec<u64>,
    /// The turn at which a standby has arrived. `branch` then only says where it began.
    pub followed: Option<Generation>,
}

impl LineSelector {
    /// The line of exactly this turn.
    #[must_use]
    pub fn of(folder: Generation) -> LineSelector {
        LineSelector {
            generation: Some(folder.number),
            branch: Some(folder.nonce),
            ..LineSelector::default()
        }
    }

    /// Whether the operator has named the line.
    #[must_use]
    pub fn is_explicit(&self) -> bool {
        self.generation.is_some() || self.branch.is_some()
    }
}

/// Why no line was chosen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// The reason, and the candidates.
    Uncertain(&'static str, Vec<Generation>),
    /// The past of this head does not have the moment.
    Outside(Option<Generation>),
    /// The named generation or branch does not exist.
    Unknown(String),
}

const SEVERAL: &str = "several clusters with one ID have written to this URL";
const NOT_OWN: &str = "the running cluster has written none of the backups at this URL";

impl Descent {
    /// The head of the line that has the moment. All clusters that may be meant must agree on it.
    pub(crate) fn choose(
        &self,
        selector: &LineSelector,
        target: Target,
    ) -> Result<Generation, Refusal> {
        let candidates = self.candidates(selector)?;
        if let [only] = candidates[..]
            && (target == Target::Newest || self.turns.len() == 1)
        {
            return Ok(only);
        }
        let mut answers = Vec::new();
        for head in &candidates {
            let mut past = self.past(*head);
            past.truncate(selector.generation.map_or(usize::MAX, |_| 1));
            let answer = self.holder(&past, target);
            if answer.is_some() || !self.began_after(&past, target) {
                answers.push(answer);
            }
        }
        let Some(first) = answers.iter().flatten().next() else {
            return Err(Refusal::Outside(candidates.last().copied()));
        };
        let agrees = |other: &Generation| {
            let shared = self.last_shared(&self.line(*first), &self.line(*other));
            other == first || shared.is_some_and(|end| target.is_reached_at(end))
        };
        match answers.iter().all(|it| it.as_ref().is_some_and(agrees)) {
            true => Ok(*first),
            false => Err(Refusal::Uncertain(SEVERAL, candidates)),
        }
    }

    fn candidates(&self, selector: &LineSelector) -> Result<Vec<Generation>, Refusal> {
        let followed = selector.followed.filter(|_| selector.generation.is_none());
        let is_named = selector.is_explicit() && followed.is_none();
        let mut heads = if let Some(followed) = followed.filter(|_| selector.is_explicit()) {
            // Retention removes the folder of that branch.
            let named = self.named(selector).unwrap_or_else(|_| vec![followed]);
            named.into_iter().flat_map(|it| self.heirs(it)).collect()
        } else if is_named {
            self.named(selector)?
        } else if selector.writers.is_empty() {
            self.tips()
        } else if let Some(own) = self.last_turn_of(&selector.writers) {
            return Ok(vec![own]);
        } else {
            let (recorded, unrecorded): (Vec<_>, Vec<_>) = self
                .tips()
                .into_iter()
                .partition(|tip| self.is_recorded(*tip));
            if unrecorded.is_empty() && !recorded.is_empty() {
                return Err(Refusal::Uncertain(NOT_OWN, recorded));
            }
            unrecorded
        };
        // A branch that a restore has continued must not lose its generation to the other one.
        let active = self.active_tips();
        let counts = |head: &Generation| {
            !self.is_retired(*head)
                || is_named && active.iter().any(|tip| self.descends(*tip, *head))
        };
        let is_kept = |head: &Generation| !self.turns[head].is_confirmed();
        if heads.iter().any(counts) {
            heads.retain(counts);
        } else if heads.iter().any(is_kept) {
            // What had replaced them is gone.
            heads.retain(is_kept);
        }
        Ok(heads)
    }

    /// The tips in which the cluster of a turn may live on: its own, or else those restored from it.
    fn heirs(&self, folder: Generation) -> Vec<Generation> {
        let own = self.tip_after(folder).filter(|tip| !self.is_retired(*tip));
        let mut heirs = self.kept_tips();
        heirs.retain(|tip| own.map_or_else(|| self.descends(*tip, folder), |own| own == *tip));
        if heirs.is_empty() { self.tips() } else { heirs }
    }

    fn named(&self, selector: &LineSelector) -> Result<Vec<Generation>, Refusal> {
        let mut heads = self.heads();
        if let Some(number) = selector.generation {
            heads.retain(|head| head.number == number);
            if heads.is_empty() {
                return Err(Refusal::Unknown(format!("generation {number}")));
            }
        }
        if let Some(nonce) = selector.branch {
            let is_named =
                |(it, until): (Generation, _)| it.nonce == nonce && until == Moment::LAST;
            heads.retain(|head| self.line(*head).into_iter().any(is_named));
            if heads.is_empty() {
                return Err(Refusal::Unknown(format!("branch {nonce:08x}")));
            }
        }
        Ok(heads)
    }

    /// The nearest generation that has the moment. A wrong clock makes a generation seem to have
    /// years, so for a time it is the one that fits best.
    fn holder(&self, past: &[Ancestor], target: Target) -> Option<Generation> {
        let fit = |ancestor: &Ancestor| {
            let outline = self.outline(&ancestor.line);
            let distance = match target {
                Target::Newest => 0,
                Target::Revision(revision) => {
                    let revisions = outline.first()?.revision..=outline.last()?.revision;
                    revisions.contains(&revision).then_some(0)?
                }
                Target::Time(time) => crossing::narrowest_millis(&outline, time)?,
            };
            Some((distance, ancestor.is_abandoned, Reverse(ancestor.head)))
        };
        let searched = if target == Target::Newest {
            &past[..1]
        } else {
            past
        };
        searched
            .iter()
            .filter_map(fit)
            .min()
            .map(|(.., head)| head.0)
    }

    /// A cluster that did not exist at a time cannot be the one that is meant.
    fn began_after(&self, past: &[Ancestor], target: Target) -> bool {
        let Target::Time(time) = target else {
            return false;
        };
        let beginnings = || past.iter().map(|it| self.beginning(it.head));
        beginnings().all(|it| it.start.time > time)
            && beginnings().any(|it| it.parent.is_none() && it.how != Began::Forced)
    }

    /// The last moment that a line shares with another branch of its generation.
    #[must_use]
    pub fn fork(&self, head: Generation) -> Option<Moment> {
        let others = self
            .heads()
            .into_iter()
            .filter(|it| *it != head && it.number == head.number);
        let shared = others.filter_map(|it| self.last_shared(&self.line(head), &self.line(it)));
        shared.max()
    }

    /// The last moment that two lines have in common.
    fn last_shared(&self, one: &Line, other: &Line) -> Option<Moment> {
        let shared = one.iter().filter_map(|(folder, until)| {
            Some(self.turns[folder].end().min(*until.min(other.get(folder)?)))
        });
        shared.max()
    }
}
