//! Where a member continues the backup when its turn begins.
//!
//! A restore, a copy or an emptied directory can give a cluster its old id and another log. So a
//! member continues a generation only if that ends with entries of its own log. Otherwise it begins a
//! new one. Its parent is the last turn by a start of a member that this one remembers.

use ferrod_archive::internal::{Began, Beginning, Descent, Position, TurnOrigin, TurnWriter};
use ferrod_archive::{Error, File, Generation, LogRecord, Moment, RecordedState};
use ferrod_env::Random as _;
use ferrod_mvcc::KeyRange;

use super::kinship::{self, Kinship, catch_up};
use super::records::timestamp;
use super::{Shared, full};

/// How the member has come by its data.
#[derive(Debug, Clone, Default)]
pub struct MemberStart {
    /// It was started with `--force-new-cluster`.
    pub is_forced: bool,
    /// The revision that it had before `cluster recover` raised it.
    pub raised_from: Option<i64>,
    /// Its log began with restored data.
    pub is_restored: bool,
    /// The place of these in a continuous backup, as the restore has noted it.
    pub restored_from: Option<String>,
}

/// The turn that this member writes, and how far it has come.
#[derive(Debug, Clone, Copy)]
pub(super) struct Progress {
    pub(super) generation: Generation,
    /// The next file begins after this entry.
    pub(super) shipped: u64,
    /// The end of the last log file.
    pub(super) end: Option<Moment>,
    /// The moment of the oldest full backup, and the newest one. They may be of earlier turns.
    pub(super) full: Option<(Moment, File)>,
}

/// The result of a look at the bucket.
pub(super) enum Succession {
    /// A generation has this cluster's log.
    Continues(Progress),
    /// A new generation is needed. The error is that of a last file which cannot be read.
    Begins(Progress, Beginning, Option<Error>),
    /// Without a quorum, this member cannot tell.
    Unknown,
}

/// Begins the turns of a member, and writes their log.
pub(super) struct Successor {
    start: MemberStart,
    revision_at_start: i64,
    writer: Option<TurnWriter>,
    /// The turns that led to the last one, in case that their records get lost.
    line: Vec<Generation>,
}

impl Successor {
    pub(super) fn new(shared: &Shared, start: MemberStart) -> Successor {
        Successor {
            revision_at_start: start
                .raised_from
                .unwrap_or_else(|| shared.engine.views.load().revision()),
            start,
            writer: None,
            line: Vec::new(),
        }
    }

    /// Compares the bucket with the log of this member. In its last attempt, it needs no quorum to
    /// continue a line, because all members may be stopping.
    pub(super) fn find(&mut self, shared: &Shared, is_last: bool) -> Result<Succession, Error> {
        let descent = shared.archive.descent(shared.engine.cluster_id.0)?;
        let own = descent.last_turn_of(&shared.engine.peers.known_starts());
        let Some(applied) = catch_up(shared) else {
            if let Some(head) = own.filter(|_| is_last && !self.start.is_forced)
                && let Kinship::Same(state) = kinship::compare(shared, &descent, head)?
            {
                return Ok(self.follow(shared, &descent, head, state));
            }
            return Ok(Succession::Unknown);
        };
        let mut candidates = descent.tips();
        candidates.retain(|tip| own.is_none_or(|own| descent.is_ahead(*tip, own)));
        let mut last = None;
        for head in candidates.into_iter().rev().chain(own) {
            match kinship::compare(shared, &descent, head)? {
                Kinship::Same(_) if self.start.is_forced => {
                    let cause = (Began::Forced, Some(descent.log_end(head)));
                    return Ok(self.begin(shared, &descent, applied, cause, None));
                }
                Kinship::Same(state) => return Ok(self.follow(shared, &descent, head, state)),
                kinship => last = Some((head, kinship)),
            }
        }
        let cause = self.cause(&descent, last.as_ref().filter(|_| own.is_some()));
        let defect = match last {
            Some((_, Kinship::Unreadable(error))) if own.is_some() => Some(error),
            _ => None,
        };
        Ok(self.begin(shared, &descent, applied, cause, defect))
    }

    /// Why a generation begins, given the cluster's last turn.
    fn cause(
        &self,
        descent: &Descent,
        own: Option<&(Generation, Kinship)>,
    ) -> (Began, Option<Position>) {
        let shared = own.map(|(head, _)| descent.position_at(*head, self.revision_at_start));
        let end = own.map(|(head, _)| descent.log_end(*head));
        let source = self
            .start
            .restored_from
            .as_deref()
            .and_then(Position::parse);
        match own {
            None if source.is_some() => (Began::Restore, source),
            _ if self.start.is_forced => (Began::Forced, shared),
            Some((_, Kinship::Earlier)) => (Began::Gap, end),
            Some((_, Kinship::Unreadable(_))) => (Began::Repair, end),
            Some(_) => (Began::Copy, shared),
            None if self.start.is_restored => (Began::Restore, None),
            None => (Began::Nothing, None),
        }
    }

    /// Begins a generation in place of a damaged one.
    pub(super) fn begin_after(
        &mut self,
        shared: &Shared,
        damaged: &Progress,
    ) -> Result<Succession, Error> {
        let folder = damaged.generation;
        let descent = shared.archive.descent(folder.cluster)?;
        let cause = (
            Began::Repair,
            damaged.end.map(|moment| Position { folder, moment }),
        );
        let begin = |applied| self.begin(shared, &descent, applied, cause, None);
        Ok(catch_up(shared).map_or(Succession::Unknown, begin))
    }

    fn follow(
        &mut self,
        shared: &Shared,
        descent: &Descent,
        head: Generation,
        state: Option<RecordedState>,
    ) -> Succession {
        let (end, full) = (descent.log_end(head), descent.full_backups(head));
        let false_starts = descent.false_starts(head, &shared.engine.peers.known_starts());
        let origin = TurnOrigin {
            follows: Some(end),
            absorbs: [descent.unrecorded_overlaps(head), false_starts].concat(),
            ..origin(shared, descent.beginning(head))
        };
        self.line = descent.turns_of(head).into_iter().map(|it| it.0).collect();
        Succession::Continues(Progress {
            generation: self.open(shared, descent, origin, state),
            shipped: end.moment.index,
            end: Some(end.moment),
            full: full.first().zip(full.last()).map(|(a, b)| (a.end, *b)),
        })
    }

    fn begin(
        &mut self,
        shared: &Shared,
        descent: &Descent,
        applied: u64,
        (how, parent): (Began, Option<Position>),
        defect: Option<Error>,
    ) -> Succession {
        let start = Moment {
            index: applied,
            revision: shared.engine.views.load().revision(),
            time: timestamp(shared.engine.clock.wall()),
        };
        let beginning = Beginning { how, start, parent };
        let mut origin = origin(shared, beginning);
        if let (Began::Gap | Began::Repair, Some(parent)) = (how, parent) {
            // Lost files may have cut the past into pieces, and overlaps may need a key that is gone.
            let writers = shared.engine.peers.known_starts();
            let mut own = descent.tips();
            own.retain(|tip| {
                *tip == parent.folder || self.line.contains(tip) || descent.is_by(*tip, &writers)
            });
            origin
                .absorbs
                .extend(own.into_iter().map(|tip| descent.log_end(tip)));
            origin
                .absorbs
                .extend(descent.unrecorded_overlaps(parent.folder));
            origin.absorbs.retain(|end| end.moment.index <= applied);
        }
        // By a request the next member recognises the generation, even if no other follows. After a
        // snapshot there may be none.
        let first = shared.log.request_up_to(applied).unwrap_or(applied);
        let progress = Progress {
            generation: self.open(shared, descent, origin, None),
            shipped: first.max(shared.log.span().0) - 1,
            end: None,
            full: None,
        };
        Succession::Begins(progress, beginning, defect)
    }

    /// Adds the rivals to the origin, and returns the new folder.
    fn open(
        &mut self,
        shared: &Shared,
        descent: &Descent,
        mut origin: TurnOrigin,
        before: Option<RecordedState>,
    ) -> Generation {
        let replaced = match (
            origin.follows,
            origin.beginning.how,
            origin.beginning.parent,
        ) {
            (None, Began::Restore | Began::Forced, Some(source)) => {
                descent.replaced_with(source.folder)
            }
            _ => Vec::new(),
        };
        let own = [origin.follows.as_slice(), &origin.absorbs, &replaced].concat();
        let tips = descent
            .active_tips()
            .into_iter()
            .map(|tip| descent.log_end(tip));
        origin.rivals = tips.filter(|end| !own.contains(end)).collect();
        let others = origin.rivals.iter().map(|end| descent.describe(end.folder));
        shared.report.other_lines(&others.collect::<Vec<_>>());
        let parent = origin.beginning.parent.map(|it| it.folder);
        let cluster = shared.engine.cluster_id.0;
        let taken = descent
            .folders()
            .iter()
            .chain(&parent)
            .filter(|it| it.cluster == cluster);
        let next = taken
            .map(|it| it.number.saturating_add(1))
            .max()
            .unwrap_or(1);
        let folder = Generation {
            cluster,
            number: origin.follows.map_or(next, |it| it.folder.number),
            nonce: shared.engine.random.next_u64() as u32,
        };
        self.writer = Some(TurnWriter::new(
            shared.archive.clone(),
            folder,
            origin,
            before,
            replaced,
        ));
        self.line.retain(|it| descent.folders().contains(it));
        self.line.push(folder);
        folder
    }

    /// Writes the next file of the turn.
    pub(super) fn write_log(
        &mut self,
        shared: &Shared,
        records: &[LogRecord],
    ) -> Result<File, Error> {
        let view = shared.engine.views.load();
        // `--bump-revision` adds an empty key, which clients do not see.
        let keys = view.key_count() - view.count(KeyRange::Single(&[]));
        drop(view);
        let writer = self.writer.as_mut().expect("a progress has its writer");
        let file = writer.write_log(records, keys)?;
        self.start.is_forced = false;
        Ok(file)
    }

    /// Writes the records of the turn that are due.
    pub(super) fn flush(&mut self) -> Result<(), Error> {
        self.writer.as_mut().map_or(Ok(()), TurnWriter::flush)
    }
}

fn origin(shared: &Shared, beginning: Beginning) -> TurnOrigin {
    let retention = full::retention(&shared.settings);
    TurnOrigin {
        writer: shared
            .engine
            .peers
            .known_starts()
            .first()
            .copied()
            .unwrap_or(0),
        time: timestamp(shared.engine.clock.wall()),
        beginning,
        follows: None,
        absorbs: Vec::new(),
        rivals: Vec::new(),
        interval: shared.settings.interval,
        age: retention.map(|it| it.age).unwrap_or_default(),
    }
}
