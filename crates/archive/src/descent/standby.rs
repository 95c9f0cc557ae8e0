//! Which lines a standby may go on with.

use std::cmp::{Ordering, Reverse};

use super::{Ancestor, Descent, Line, LineSelector, Refusal};
use crate::names::Generation;
use crate::origin::Began;

const NOT_FOLLOWED: &str = "no backup at this URL continues the one that was followed";
const RETIRED: &str = "the line that was followed is retired, and no restore has taken its place";

impl Descent {
    /// The tips at which the cluster that was followed may have arrived.
    pub(super) fn for_standby(&self, selector: &LineSelector) -> Result<Vec<Generation>, Refusal> {
        // A branch only says where to begin: its cluster goes on, and retention removes its folder.
        let followed = match selector.branch.map(|_| self.named(selector)) {
            None => selector.followed.clone(),
            Some(Ok(heads)) => heads,
            Some(Err(_)) => selector.followed.last().copied().into_iter().collect(),
        };
        let related = self.tips_that(NOT_FOLLOWED, |tip| self.is_related(tip, &followed))?;
        let active = self.active_tips();
        if active.is_empty() || related.iter().any(|tip| active.contains(tip)) {
            return Ok(related);
        }
        match active[..] {
            [only] if related.iter().any(|tip| self.replaces(only, *tip)) => Ok(active),
            _ => Err(Refusal::Uncertain(RETIRED, active)),
        }
    }

    /// Whether `head` comes after a turn, by descent or in place of its retired line.
    #[must_use]
    pub fn supersedes(&self, head: Generation, folder: Generation) -> bool {
        self.descends(head, folder)
            || self
                .tip_after(folder)
                .is_some_and(|tip| self.replaces(head, tip))
    }

    /// A restore need not descend from the cluster that it replaces. Its source may be a file, or a
    /// moment from before an earlier restore.
    fn replaces(&self, head: Generation, tip: Generation) -> bool {
        let is_later_restore = |it: &Ancestor| {
            it.head.number > tip.number && self.beginning(it.head).how == Began::Restore
        };
        let is_twin = |it: &Ancestor| self.knows_rival(tip, it.head);
        let ancestors = self.ancestors(head);
        self.is_retired(tip)
            && ancestors.iter().any(is_later_restore)
            && !ancestors.iter().any(is_twin)
    }

    /// Whether a generation began with a restore of its parent, or the like.
    fn is_break(&self, folder: Generation) -> bool {
        let beginning = self.beginning(folder);
        beginning.parent.is_some() && !beginning.how.is_same_cluster()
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
    /// writer from before the fork has gone on. Of two restores, either may be the drill.
    pub(super) fn seniority(&self, one: Generation, other: Generation) -> Ordering {
        let pasts = [one, other].map(|head| self.ancestors(head));
        let [ones, others]: [Line; 2] =
            (pasts.each_ref()).map(|past| past.iter().flat_map(|it| it.line.clone()).collect());
        let fork = self.last_shared(&ones, &others).map(|(_, folder)| folder);
        let has_own_break = |past: &[Ancestor], foreign: &Line| {
            past.iter().any(|it| {
                self.is_break(it.head) && foreign.keys().all(|turn| turn.number != it.head.number)
            })
        };
        if has_own_break(&pasts[0], &others) && has_own_break(&pasts[1], &ones) {
            return Ordering::Equal;
        }
        let score = |past: &[Ancestor], own: &Line, foreign: &Line| {
            let breaks = past.iter().filter(|it| self.is_break(it.head));
            let writer = fork.and_then(|fork| self.turns[&fork].writer());
            let mut later = own.keys().filter(|it| !foreign.contains_key(it));
            let has_writer = writer.is_some() && later.any(|it| self.turns[it].writer() == writer);
            let until = fork.map(|fork| own[&fork].index);
            (Reverse(breaks.count()), has_writer, until)
        };
        score(&pasts[0], &ones, &others).cmp(&score(&pasts[1], &others, &ones))
    }
}
