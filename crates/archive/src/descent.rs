//! The turns of one cluster id as a tree. Nothing here sends a request.
//!
//! Copies, drills, twins and emptied clusters share an id, so only descent tells whose files these are.
//!
//! - A *turn* is a folder. It follows another turn of its generation, or begins a generation.
//! - A *head* is a turn that no other of its generation continues. Two heads are a fork.
//! - The *line* of a turn is all of its generation that leads to it; its *past* adds the parents.
//! - A *tip* is a head whose cluster has not gone on in another generation. A tip that is not retired
//!   stands for a cluster that may still run.
//! - A restore retires the tips that it replaces. But so does a drill, so they are *kept* until an
//!   operator confirms it.
//!
//! The last files of a leader often overlap the first ones of the next. That looks like a fork until
//! the entries are compared. Then the longer turn *absorbs* the shorter one.

mod choice;
mod successor;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use jiff::Timestamp;

pub use choice::LineSelector;
pub(crate) use choice::Refusal;

use crate::crossing::is_well_after;
use crate::names::{File, Generation, Moment};
use crate::origin::{Began, Beginning, Position};
use crate::turn::Turn;

/// The turns of a cluster id, and how they descend from each other.
#[derive(Debug, Clone, Default)]
pub struct Descent {
    pub(crate) turns: BTreeMap<Generation, Turn>,
    /// Also those that have no files yet.
    folders: Vec<Generation>,
    absorbed: BTreeMap<Generation, BTreeSet<Generation>>,
    /// The turns that are no heads.
    continued: BTreeSet<Generation>,
    /// The turns whose cluster has gone on in another generation.
    succeeded: BTreeSet<Generation>,
}

/// The turns of a line, each with the last moment of it that belongs to the line.
pub(crate) type Line = BTreeMap<Generation, Moment>;

/// One generation in the past of a turn.
#[derive(Debug, Clone)]
pub(crate) struct Ancestor {
    pub(crate) head: Generation,
    pub(crate) line: Line,
    /// The restores, forced starts and copies on the way, the latest first.
    pub(crate) breaks: Vec<Beginning>,
    /// The cluster had this state, and was then set back to an earlier one.
    pub(crate) is_abandoned: bool,
}

impl Descent {
    pub(crate) fn new(mut turns: Vec<Turn>) -> Descent {
        let folders = turns.iter().map(|turn| turn.folder).collect();
        let origins = turns.iter().filter_map(|turn| turn.origin.as_ref());
        let links = origins.flat_map(|origin| [origin.follows, origin.beginning.parent]);
        let named: BTreeSet<_> = links.flatten().map(|link| link.folder).collect();
        turns.retain(|turn| {
            let connects = turn.origin.is_some() && named.contains(&turn.folder);
            turn.has_files() || turn.follows().is_some() || connects
        });
        let mut descent = Descent {
            turns: turns.into_iter().map(|turn| (turn.folder, turn)).collect(),
            folders,
            ..Descent::default()
        };
        descent.connect_by_records();
        descent.connect_by_presumption();
        descent
    }

    /// A record counts only while the turn that it names has not gone on.
    fn connect_by_records(&mut self) {
        let ends_by = |link: &Position, moment: Moment| {
            let turn = self.turns.get(&link.folder);
            turn.is_some_and(|turn| turn.log_end().index <= moment.index)
        };
        let mut pairs = Vec::new();
        for turn in self.turns.values() {
            let Some(origin) = &turn.origin else { continue };
            let Beginning { how, start, parent } = origin.beginning;
            // An upload that was given up may have arrived after the gap was recorded.
            let parent = parent.filter(|it| how.is_same_cluster() && ends_by(it, start));
            self.succeeded.extend(parent.map(|it| it.folder));
            let follows = turn.follows().filter(|it| ends_by(it, it.moment));
            self.continued.extend(follows.map(|it| it.folder));
            let absorbs = origin.absorbs.iter().filter(|it| ends_by(it, it.moment));
            pairs.extend(absorbs.map(|it| (turn.folder, it.folder)));
        }
        for (longer, shorter) in pairs {
            self.absorb(longer, shorter);
        }
    }

    /// Format 1 has no records. Such a folder is taken to continue what had ended before it began, if
    /// it has lost no revision.
    fn connect_by_presumption(&mut self) {
        let unrecorded = self.turns.values().filter(|turn| turn.origin.is_none());
        let firsts: Vec<_> = unrecorded.map(|turn| (turn.folder, turn.first())).collect();
        for (folder, first) in firsts {
            let is_before = |earlier: &Generation| {
                let turn = &self.turns[earlier];
                let end = turn.log_end();
                let mut rivals = turn.rivals().iter();
                let is_in_order = match (earlier.number == folder.number, &turn.origin) {
                    (true, _) => end.index < first.index,
                    (false, Some(_)) => end.index <= first.index,
                    (false, None) => true,
                };
                earlier.number <= folder.number
                    && *earlier != folder
                    && is_in_order
                    && end.revision <= first.revision
                    && !is_well_after(turn.last_seen(), first.time)
                    && rivals.all(|rival| rival.folder.number != folder.number)
            };
            for earlier in self
                .tips()
                .into_iter()
                .filter(is_before)
                .collect::<Vec<_>>()
            {
                self.absorb(folder, earlier);
            }
        }
    }

    pub(crate) fn absorb(&mut self, longer: Generation, shorter: Generation) {
        self.absorbed.entry(longer).or_default().insert(shorter);
        match longer.number == shorter.number {
            true => self.continued.insert(shorter),
            false => self.succeeded.insert(shorter),
        };
    }

    fn absorbed_by(&self, folder: Generation) -> impl Iterator<Item = Generation> {
        self.absorbed.get(&folder).into_iter().flatten().copied()
    }

    /// All folders, in order.
    #[must_use]
    pub fn folders(&self) -> &[Generation] {
        &self.folders
    }

    /// The heads whose lines have files, by generation and then by their ends.
    #[must_use]
    pub fn heads(&self) -> Vec<Generation> {
        let has_files = |folder: &Generation| self.turns[folder].has_files();
        let mut heads: Vec<_> = self.turns.keys().copied().collect();
        heads.retain(|it| !self.continued.contains(it));
        heads.retain(|it| has_files(it) || self.line(*it).keys().any(has_files));
        heads.sort_by_key(|head| self.rank(*head));
        heads
    }

    /// A turn has a higher rank than those before it, unless it has added nothing and the clock was
    /// set back.
    pub(crate) fn rank(&self, folder: Generation) -> (u32, u64, Option<Timestamp>) {
        let turn = &self.turns[&folder];
        let began = turn.origin.as_ref().map(|origin| origin.time);
        (folder.number, turn.log_end().index, began)
    }

    /// The tips, in the order of [`Descent::heads`].
    #[must_use]
    pub fn tips(&self) -> Vec<Generation> {
        let mut tips = self.heads();
        tips.retain(|head| !self.succeeded.contains(head));
        tips
    }

    /// The tips that are not retired.
    #[must_use]
    pub fn active_tips(&self) -> Vec<Generation> {
        let mut tips = self.tips();
        tips.retain(|tip| !self.is_retired(*tip));
        tips
    }

    /// The tips that no operator has retired.
    #[must_use]
    pub fn kept_tips(&self) -> Vec<Generation> {
        let mut tips = self.tips();
        tips.retain(|tip| !self.turns[tip].is_confirmed());
        tips
    }

    /// The tips that only a restore has retired.
    #[must_use]
    pub fn replaced_tips(&self) -> Vec<Generation> {
        let mut tips = self.kept_tips();
        tips.retain(|tip| self.is_retired(*tip));
        tips
    }

    /// Whether a restore or an operator has declared that the cluster of this turn is gone. The word of a
    /// restore is void once an operator has retired that.
    #[must_use]
    pub fn is_retired(&self, folder: Generation) -> bool {
        let Some(turn) = self.turns.get(&folder).filter(|turn| turn.is_retired()) else {
            return false;
        };
        let mut restores = self.tips();
        restores.retain(|tip| {
            tip.number > folder.number
                && self.ancestors(*tip).iter().any(|it| !it.breaks.is_empty())
        });
        turn.is_confirmed()
            || restores.is_empty()
            || restores.iter().any(|tip| !self.turns[tip].is_confirmed())
    }

    pub(crate) fn line(&self, head: Generation) -> Line {
        self.line_until(head, Moment::LAST)
    }

    fn line_until(&self, head: Generation, until: Moment) -> Line {
        let (mut line, mut waiting) = (Line::new(), vec![(head, until)]);
        while let Some((folder, until)) = waiting.pop() {
            let is_news = line.get(&folder) < Some(&until);
            let Some(turn) = self.turns.get(&folder).filter(|_| is_news) else {
                continue;
            };
            line.insert(folder, until);
            if let Some(Position { folder, moment }) = turn.follows() {
                let went_on = self.log_end(folder).moment.index > moment.index;
                waiting.push((folder, if went_on { until.min(moment) } else { until }));
            }
            let absorbed = self.absorbed_by(folder);
            let absorbed = absorbed.filter(|other| other.number == folder.number);
            waiting.extend(absorbed.map(|other| (other, until)));
        }
        line
    }

    /// The line of a turn and those of its parents, the nearest first.
    pub(crate) fn ancestors(&self, head: Generation) -> Vec<Ancestor> {
        let (mut found, mut seen) = (Vec::new(), BTreeSet::new());
        let mut waiting = VecDeque::from([(head, Moment::LAST, Vec::new())]);
        while let Some((head, until, breaks)) = waiting.pop_front() {
            if !self.turns.contains_key(&head) || !seen.insert(head) {
                continue;
            }
            let line = self.line_until(head, until);
            let beginning = self.beginning(head);
            if let Some(Position { folder, moment }) = beginning.parent {
                let goes_on = beginning.how.is_same_cluster() && self.succeeded.contains(&folder);
                waiting.push_back(match goes_on {
                    true => (folder, Moment::LAST, breaks.clone()),
                    false => (folder, moment, [&breaks[..], &[beginning]].concat()),
                });
            }
            let absorbed = line.keys().flat_map(|folder| self.absorbed_by(*folder));
            let earlier = absorbed.filter(|other| other.number != head.number);
            waiting.extend(earlier.map(|other| (other, Moment::LAST, breaks.clone())));
            found.push(Ancestor {
                head,
                line,
                breaks,
                is_abandoned: false,
            });
        }
        found
    }

    /// The ancestors, and then what their clusters wrote after the moments that were restored.
    pub(crate) fn past(&self, head: Generation) -> Vec<Ancestor> {
        let ancestors = self.ancestors(head);
        let mut abandoned = Vec::new();
        for source in &ancestors {
            let parent = source.breaks.last().and_then(|it| it.parent);
            let tip = parent.filter(|it| it.folder == source.head);
            let tip = tip.and_then(|it| self.tip_after(it.folder));
            let Some(tip) = tip.filter(|tip| self.is_retired(*tip)) else {
                continue;
            };
            let later = self.ancestors(tip).into_iter();
            let later =
                later.filter(|it| (source.head.number..head.number).contains(&it.head.number));
            abandoned.extend(later.map(|it| Ancestor {
                breaks: source.breaks.clone(),
                is_abandoned: true,
                ..it
            }));
        }
        [ancestors, abandoned].concat()
    }

    /// The tip at which the cluster that wrote this turn has arrived, if that is certain.
    #[must_use]
    pub fn tip_after(&self, folder: Generation) -> Option<Generation> {
        let mut tips = self.tips();
        tips.retain(|tip| self.continues(*tip, folder));
        (tips.len() == 1).then(|| tips[0])
    }

    /// Whether all of a turn leads to `head`, without a restore or the like between them.
    #[must_use]
    pub fn continues(&self, head: Generation, folder: Generation) -> bool {
        let mut ancestors = self.ancestors(head).into_iter();
        ancestors.any(|it| it.breaks.is_empty() && it.line.get(&folder) == Some(&Moment::LAST))
    }

    /// Whether a turn is in the past of `head`.
    #[must_use]
    pub fn descends(&self, head: Generation, folder: Generation) -> bool {
        self.past(head)
            .iter()
            .any(|it| it.line.contains_key(&folder))
    }

    /// Whether the line of `head` has this moment of a turn's own files.
    #[must_use]
    pub fn passes(&self, head: Generation, position: Position) -> bool {
        let until = self.line(head).remove(&position.folder);
        until.is_some_and(|until| position.moment.index <= until.index)
    }

    /// The turns of a line, each with the last index of it that belongs to the line.
    #[must_use]
    pub fn turns_of(&self, head: Generation) -> Vec<(Generation, u64)> {
        let line = self.line(head).into_iter();
        let mut turns: Vec<_> = line.map(|(folder, until)| (folder, until.index)).collect();
        turns.sort_by_key(|(folder, _)| self.rank(*folder));
        turns
    }

    /// How the generation of a turn began.
    #[must_use]
    pub fn beginning(&self, folder: Generation) -> Beginning {
        let turn = self.turns.get(&folder);
        let unknown = Beginning {
            how: Began::Unknown,
            start: turn.map_or(Moment::FIRST, Turn::first),
            parent: None,
        };
        (turn.and_then(|turn| turn.origin.as_ref())).map_or(unknown, |origin| origin.beginning)
    }

    /// Where the log of a turn ends.
    #[must_use]
    pub fn log_end(&self, folder: Generation) -> Position {
        let moment = self.turns.get(&folder).map_or(Moment::FIRST, Turn::log_end);
        Position { folder, moment }
    }

    /// The full backups of a line, in order.
    #[must_use]
    pub fn full_backups(&self, head: Generation) -> Vec<File> {
        self.files(&self.line(head), |turn| &turn.full)
    }

    /// The last log file of a line.
    #[must_use]
    pub fn last_log(&self, head: Generation) -> Option<File> {
        self.listed_logs(head).pop()
    }

    pub(crate) fn listed_logs(&self, head: Generation) -> Vec<File> {
        self.files(&self.line(head), |turn| &turn.logs)
    }

    fn files(&self, line: &Line, kind: fn(&Turn) -> &Vec<File>) -> Vec<File> {
        let mut files = Vec::new();
        for (folder, until) in line {
            let all = kind(&self.turns[folder]).iter().copied();
            files.extend(all.filter(|file| file.end.index <= until.index));
        }
        files.sort_by_key(|file| file.end);
        files
    }

    /// The moments of a line that are known without a list of its log, from its first full backup to
    /// its end. Empty without a full backup.
    pub(crate) fn outline(&self, line: &Line) -> Vec<Moment> {
        let full = self.files(line, |turn| &turn.full);
        let mut moments: Vec<_> = full.iter().map(|file| file.end).collect();
        let first = moments.first().copied().unwrap_or(Moment::LAST);
        for (folder, until) in line {
            let turn = &self.turns[folder];
            let ends = turn.indexes.iter().copied().chain([turn.log_end()]);
            let ends = ends.map(|end| end.min(*until));
            moments.extend(ends.filter(|end| end.index > first.index));
        }
        moments.sort_unstable();
        moments.dedup();
        moments
    }

    /// The first and the last moment of a line, if it has a full backup.
    pub(crate) fn span(&self, head: Generation) -> Option<(Moment, Moment)> {
        let outline = self.outline(&self.line(head));
        Some((*outline.first()?, *outline.last()?))
    }

    /// The flag that chooses a line.
    #[must_use]
    pub fn flag(&self, head: Generation) -> String {
        let heads = self.heads().into_iter();
        match heads.filter(|other| other.number == head.number).count() {
            ..=1 => format!("--generation {}", head.number),
            _ => format!("--branch {:08x}", head.nonce),
        }
    }

    /// A sentence about a line.
    #[must_use]
    pub fn describe(&self, head: Generation) -> String {
        let span = match self.span(head) {
            Some((first, last)) => format!("reaches from {first} to {last}"),
            None => "has no full backup".to_owned(),
        };
        let (Generation { number, nonce, .. }, began) = (head, self.beginning(head));
        format!("generation {number}, branch {nonce:08x}, {began}, and {span}")
    }
}
