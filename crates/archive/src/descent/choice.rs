//! Chooses the line for every reader, and for retention.

use std::cmp::{Ordering, Reverse};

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
    /// The line of the cluster that a standby has followed through these turns, the oldest first.
    pub followed: Vec<Generation>,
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
const NOT_FOLLOWED: &str = "no backup at this URL continues the one that was followed";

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
            other == first || shared.is_some_and(|(end, _)| target.is_reached_at(end))
        };
        match answers.iter().all(|it| it.as_ref().is_some_and(agrees)) {
            true => Ok(*first),
            false => Err(Refusal::Uncertain(SEVERAL, candidates)),
        }
    }

    fn candidates(&self, selector: &LineSelector) -> Result<Vec<Generation>, Refusal> {
        let mut heads = match selector.is_explicit() {
            true => self.named(selector)?,
            false => self.tips(),
        };
        let mut keep = |reason, fits: &dyn Fn(Generation) -> bool| {
            if !heads.is_empty() && !heads.iter().any(|head| fits(*head)) {
                return Err(Refusal::Uncertain(reason, heads.clone()));
            }
            heads.retain(|head| fits(*head));
            Ok(())
        };
        if !selector.is_explicit() && !selector.writers.is_empty() {
            if let Some(own) = self.last_turn_of(&selector.writers) {
                return Ok(vec![own]);
            }
            keep(NOT_OWN, &|head| self.turns[&head].origin.is_none())?;
        }
        let is_following = !selector.followed.is_empty();
        if !selector.is_explicit() && is_following {
            keep(NOT_FOLLOWED, &|head| {
                self.is_related(head, &selector.followed)
            })?;
        }
        // A branch that a restore has continued must not lose its generation to the other one.
        let active = self.active_tips();
        let counts = |head: &Generation| {
            !self.is_retired(*head)
                || selector.is_explicit() && active.iter().any(|tip| self.descends(*tip, *head))
        };
        if heads.iter().any(counts) {
            heads.retain(counts);
        }
        let is_original = |head: &&Generation| {
            let mut others = heads.iter().filter(|other| other != head);
            is_following && others.all(|other| self.seniority(**head, *other).is_gt())
        };
        let original = heads.iter().find(is_original).copied();
        Ok(original.map_or(heads, |head| vec![head]))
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
        shared.map(|(end, _)| end).max()
    }

    /// The last moment that two lines have in common, and its turn.
    fn last_shared(&self, one: &Line, other: &Line) -> Option<(Moment, Generation)> {
        let shared = one.iter().filter_map(|(folder, until)| {
            let until = *until.min(other.get(folder)?);
            Some((self.turns[folder].end().min(until), *folder))
        });
        shared.max_by_key(|(end, folder)| (folder.number, end.index, self.rank(*folder)))
    }

    /// A parent counts even if its files are gone.
    fn is_related(&self, head: Generation, followed: &[Generation]) -> bool {
        self.past(head).iter().any(|ancestor| {
            let parent = self.beginning(ancestor.head).parent;
            let follows = ancestor
                .line
                .keys()
                .filter_map(|it| self.turns[it].follows());
            let named = follows.chain(parent).map(|it| it.folder);
            (named.chain(ancestor.line.keys().copied())).any(|it| followed.contains(&it))
        })
    }

    /// Which of two branches is the original: the one that no restore has begun, or on which the
    /// writer from before the fork has gone on.
    fn seniority(&self, one: Generation, other: Generation) -> Ordering {
        let pasts = [one, other].map(|head| self.ancestors(head));
        let [ones, others]: [Line; 2] =
            (pasts.each_ref()).map(|past| past.iter().flat_map(|it| it.line.clone()).collect());
        let fork = self.last_shared(&ones, &others).map(|(_, folder)| folder);
        let score = |past: &[Ancestor], own: &Line, foreign: &Line| {
            let beginnings = past.iter().map(|it| self.beginning(it.head));
            let breaks = beginnings.filter(|it| it.parent.is_some() && !it.how.is_same_cluster());
            let writer = fork.and_then(|fork| self.turns[&fork].writer());
            let mut later = own.keys().filter(|it| !foreign.contains_key(it));
            let has_writer = writer.is_some() && later.any(|it| self.turns[it].writer() == writer);
            let until = fork.map(|fork| own[&fork].index);
            (Reverse(breaks.count()), has_writer, until)
        };
        score(&pasts[0], &ones, &others).cmp(&score(&pasts[1], &others, &ones))
    }
}
