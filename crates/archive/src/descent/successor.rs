//! What a member that ships, or a standby, must know about the other turns.

use super::{Descent, LineSelector};
use crate::crossing::is_well_after;
use crate::names::{Generation, Moment};
use crate::origin::{Beginning, Position};
use crate::target::Target;

impl Descent {
    /// The last turn of the cluster that remembers these starts of its members. A member that writes
    /// format 1 leaves no name, so its turn counts if it continues one of them.
    #[must_use]
    pub fn last_turn_of(&self, writers: &[u64]) -> Option<Generation> {
        let own = self.turns.keys().filter(|it| self.is_by(**it, writers));
        let last = *own.max_by_key(|it| (self.rank(**it), !self.continued.contains(it)))?;
        let mut tips = self.tips().into_iter();
        let later = tips.rfind(|tip| {
            (self.turns[tip].origin.is_none() || self.is_by(*tip, writers))
                && self.continues(*tip, last)
        });
        Some(later.unwrap_or(last))
    }

    /// Whether a turn has a higher generation than another, or a longer log.
    #[must_use]
    pub fn is_ahead(&self, folder: Generation, other: Generation) -> bool {
        let reach = |it: Generation| (it.number, self.log_end(it).moment.index);
        reach(folder) > reach(other)
    }

    /// Whether the file `begin` of a turn could be read.
    #[must_use]
    pub fn is_recorded(&self, folder: Generation) -> bool {
        self.turns
            .get(&folder)
            .is_some_and(|it| it.origin.is_some())
    }

    /// Whether one of these has written a turn.
    #[must_use]
    pub fn is_by(&self, folder: Generation, writers: &[u64]) -> bool {
        let writer = self.turns.get(&folder).and_then(|turn| turn.writer());
        writer.is_some_and(|writer| writers.contains(&writer))
    }

    /// What the successor of a turn should record as absorbed, so that nobody compares it again.
    #[must_use]
    pub fn unrecorded_overlaps(&self, head: Generation) -> Vec<Position> {
        let origin = self.turns.get(&head).and_then(|turn| turn.origin.as_ref());
        let ends = self.absorbed_by(head).map(|it| self.log_end(it));
        ends.filter(|end| origin.is_none_or(|origin| !origin.absorbs.contains(end)))
            .collect()
    }

    /// The ends of generations that a former leader of the same cluster began for the same cause. Its
    /// first files were still on their way when the generation of `head` began.
    #[must_use]
    pub fn false_starts(&self, head: Generation, writers: &[u64]) -> Vec<Position> {
        let own = self.beginning(head);
        let cause = |it: Beginning| (it.how, it.parent.map(|parent| parent.folder));
        let mut tips = self.active_tips();
        tips.retain(|tip| {
            let theirs = self.beginning(*tip);
            theirs != own
                && cause(theirs) == cause(own)
                && self.is_by(*tip, writers)
                && !self.is_ahead(*tip, head)
                && !is_well_after(self.log_end(*tip).moment.time, own.start.time)
        });
        tips.into_iter().map(|tip| self.log_end(tip)).collect()
    }

    /// The last moment of a line that is known to be no later than a state with this revision.
    #[must_use]
    pub fn position_at(&self, head: Generation, revision: i64) -> Position {
        let outline = self.outline(&self.line(head));
        let before = outline.iter().rfind(|it| it.revision <= revision);
        let moment = Moment {
            revision: revision.min(self.log_end(head).moment.revision),
            ..*before.unwrap_or(&Moment::FIRST)
        };
        Position {
            folder: head,
            moment,
        }
    }

    /// The tips that a restore from this turn retires: that of its cluster, and those that began only
    /// after it had ended, as an empty start or an earlier attempt does.
    #[must_use]
    pub fn replaced_with(&self, source: Generation) -> Vec<Position> {
        let Some(own) = self.tip_after(source) else {
            return Vec::new();
        };
        let (ended, shared) = (self.turns[&own].last_seen(), self.ancestors(own));
        let is_later = |tip: Generation| {
            let mut apart = self.ancestors(tip);
            apart.retain(|it| shared.iter().all(|own| own.head.number != it.head.number));
            let began_later = |head: Generation| {
                head.number > own.number && !is_well_after(ended, self.beginning(head).start.time)
            };
            !apart.is_empty()
                && apart.iter().all(|it| began_later(it.head))
                && !self.knows_rival(own, tip)
        };
        let tips = self.active_tips().into_iter();
        let replaced = tips.filter(|tip| *tip == own || is_later(*tip));
        replaced.map(|tip| self.log_end(tip)).collect()
    }

    /// Whether a turn has recorded that another cluster writes the line of `tip`.
    #[must_use]
    pub fn knows_rival(&self, folder: Generation, tip: Generation) -> bool {
        let rivals = self
            .turns
            .get(&folder)
            .map_or(&[][..], |turn| turn.rivals());
        rivals.iter().any(|rival| {
            let number = rival.folder.number;
            number == tip.number && number != folder.number || self.continues(tip, rival.folder)
        })
    }

    /// The other turns whose log may grow and then continue the line of `head`, without a new folder.
    #[must_use]
    pub fn may_resume(&self, head: Generation) -> Vec<Position> {
        let unrecorded = self.line(head).into_keys();
        let unrecorded = unrecorded.filter(|it| *it != head && self.turns[it].origin.is_none());
        let mut ends = self.unrecorded_overlaps(head);
        ends.retain(|end| end.folder.number == head.number);
        ends.extend(unrecorded.map(|it| self.log_end(it)));
        ends
    }

    /// Where a standby of this turn goes on while a restore would ask: with the source of its line if that has
    /// run all through the restore, which was a drill then; else with its own cluster, or at a fork its writer.
    #[must_use]
    pub fn own_tip(&self, folder: Generation) -> Option<Generation> {
        let Beginning { start, parent, .. } = self.beginning(folder);
        let source = parent.and_then(|it| self.tip_after(it.folder));
        let source = source.filter(|tip| !self.is_retired(*tip) && self.ran_through(*tip, start));
        let writer = self.turns.get(&folder)?.writer();
        source.or_else(|| self.tip_after(self.last_turn_of(writer.as_slice()).unwrap_or(folder)))
    }

    /// Whether one process has written this line both before and after a moment of another.
    fn ran_through(&self, head: Generation, moment: Moment) -> bool {
        let line = self.line(head);
        let turns = || line.keys().map(|it| &self.turns[it]);
        let mut earlier = turns()
            .flat_map(|it| &it.origin)
            .filter(|it| it.time < moment.time);
        earlier.any(|origin| {
            turns().any(|it| it.writer() == Some(origin.writer) && it.last_seen() > moment.time)
        })
    }

    /// The head that continues a turn in its generation; the turn itself if there are several.
    #[must_use]
    pub fn head_after(&self, folder: Generation) -> Generation {
        self.choose(&LineSelector::of(folder), Target::Newest)
            .unwrap_or(folder)
    }

    /// The newest folder, if its generation has no full backup yet.
    #[must_use]
    pub fn unfinished(&self) -> Option<Generation> {
        let last = *self.folders.last()?;
        let head = self.heads().pop().filter(|head| head.number == last.number);
        let newest = head.unwrap_or(last);
        let mut turns = self.turns.values();
        let has_base = turns.any(|it| it.folder.number == newest.number && !it.full.is_empty());
        (!has_base).then_some(newest)
    }
}
