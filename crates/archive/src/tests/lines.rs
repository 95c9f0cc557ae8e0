//! Stories of clusters that share an id. Entry `n` makes revision `n` in minute `n`, and the nonce of a
//! turn is also its writer.

use std::ops::RangeInclusive;

use super::*;
use crate::internal::*;

struct Story {
    dir: tempfile::TempDir,
    archive: Archive,
}

struct Writer {
    folder: Generation,
    log: TurnWriter,
}

fn moment(index: u64) -> Moment {
    Moment {
        index,
        revision: index as i64,
        time: second(index * 60),
    }
}

impl Writer {
    /// Writes one file, whose entries differ from those of other histories.
    fn log(&mut self, history: &str, indexes: RangeInclusive<u64>) {
        let keys = *indexes.end();
        self.log
            .write_log(&entries(history, indexes), keys)
            .unwrap();
        self.log.flush().unwrap();
    }

    fn at(&self, index: u64) -> Option<Position> {
        Some(Position {
            folder: self.folder,
            moment: moment(index),
        })
    }
}

fn entries(history: &str, indexes: RangeInclusive<u64>) -> Vec<LogRecord> {
    let mut records = records(indexes);
    for record in &mut records {
        (record.payload, record.time) = (history.to_owned().into(), moment(record.index).time);
    }
    records
}

impl Story {
    /// The real cluster is turn 1, with the entries 1 to 10.
    fn new() -> (Story, Writer) {
        let dir = tempfile::tempdir().unwrap();
        let story = Story {
            archive: archive(dir.path(), &[]),
            dir,
        };
        let mut real = story.begin(1, Began::Nothing, None, 1);
        real.log("real", 2..=10);
        (story, real)
    }

    fn descent(&self) -> Descent {
        self.archive.descent(GENERATION.cluster).unwrap()
    }

    fn open(
        &self,
        folder: Generation,
        beginning: Beginning,
        change: impl Fn(&mut TurnOrigin),
    ) -> Writer {
        let mut origin = TurnOrigin {
            writer: folder.nonce.into(),
            time: beginning.start.time,
            beginning,
            follows: None,
            absorbs: Vec::new(),
            rivals: Vec::new(),
            interval: Duration::ZERO,
            age: Duration::ZERO,
        };
        change(&mut origin);
        assert_eq!(TurnOrigin::decode(&origin.encode()).as_ref(), Some(&origin));
        let source = beginning.parent.filter(|_| beginning.how == Began::Restore);
        let replaced = source.map_or_else(Vec::new, |it| self.descent().replaced_with(it.folder));
        let mut log = TurnWriter::new(self.archive.clone(), folder, origin, None, replaced);
        log.flush().unwrap();
        Writer { folder, log }
    }

    fn begin(&self, number: u32, how: Began, parent: Option<Position>, index: u64) -> Writer {
        let folder = Generation {
            number,
            nonce: number,
            ..GENERATION
        };
        let start = moment(index);
        let mut writer = self.open(folder, Beginning { how, start, parent }, |_| {});
        writer.log("first", index..=index);
        self.full(folder, &[index]);
        writer
    }

    fn follow(
        &self,
        nonce: u32,
        after: Option<Position>,
        change: impl Fn(&mut TurnOrigin),
    ) -> Writer {
        let Position { folder, moment } = after.unwrap();
        self.open(
            Generation { nonce, ..folder },
            self.descent().beginning(folder),
            |origin| {
                (origin.follows, origin.time) = (after, moment.time);
                change(origin);
            },
        )
    }

    fn full(&self, folder: Generation, indexes: &[u64]) {
        for index in indexes {
            self.archive
                .write_full(folder, moment(*index), 0)
                .unwrap()
                .finish()
                .unwrap();
        }
    }

    fn plan(&self, selector: &LineSelector, target: Target) -> Result<RestorePlan, Error> {
        self.archive.plan(GENERATION.cluster, selector, target)
    }

    /// The nonce of the chosen line.
    fn chosen(&self, selector: &LineSelector, target: Target) -> Option<u32> {
        self.plan(selector, target).ok().map(|plan| plan.head.nonce)
    }

    fn by_default(&self, target: Target) -> Option<u32> {
        self.chosen(&LineSelector::default(), target)
    }

    fn for_standby(&self, of: &Writer) -> Option<u32> {
        let own = || self.descent().own_tip(of.folder).map(|tip| tip.nonce);
        self.by_default(Target::Newest).or_else(own)
    }

    fn for_undo(&self, writer: u64, target: Target) -> Option<u32> {
        self.chosen(
            &LineSelector {
                writers: vec![writer],
                ..LineSelector::default()
            },
            target,
        )
    }

    /// The windows after a cluster has kept so many full backups.
    fn tidied(&self, by: &Writer, full_backups: usize) -> Vec<(u64, u64)> {
        let retention = Retention {
            full_backups,
            age: Duration::ZERO,
        };
        self.archive
            .remove_ancestors(&self.descent(), by.folder, retention)
            .unwrap();
        spans(&self.archive.catalog(GENERATION.cluster).unwrap())
    }
}

fn minute(index: u64) -> Target {
    Target::Time(moment(index).time)
}

#[test]
fn leaders_that_overlap_are_one_line() {
    let (story, mut old) = Story::new();
    let mut new = story.follow(2, old.at(10), |_| {});
    assert_eq!(story.by_default(Target::Newest), Some(2));
    old.log("real", 11..=14);
    story.full(old.folder, &[13]);
    assert_eq!(story.by_default(Target::Newest), Some(1));
    new.log("real", 11..=12);
    assert_eq!(story.by_default(Target::Newest), Some(1));
    new.log("real", 13..=20);
    assert_eq!(story.by_default(Target::Newest), Some(2));
    assert_eq!(story.tidied(&new, 1), [(13, 20)]);
    story.full(new.folder, &[18]);
    assert_eq!(story.tidied(&new, 1), [(18, 20)]);
    assert_eq!(story.descent().folders(), [new.folder]);
}

#[test]
fn a_fork_is_seen_and_either_branch_has_only_its_own_files() {
    let (story, mut real) = Story::new();
    let mut copy = story.follow(2, real.at(10), |_| {});
    copy.log("copy", 11..=15);
    real.log("real", 11..=15);
    let refusal = story
        .plan(&LineSelector::default(), Target::Newest)
        .unwrap_err()
        .to_string();
    for part in [
        "--branch 00000001",
        "--branch 00000002",
        "15 keys",
        "00:15:00",
    ] {
        assert!(refusal.contains(part), "{refusal}");
    }
    assert!(story.by_default(Target::Revision(10)).is_some());
    assert_eq!(
        (
            story.by_default(Target::Revision(11)),
            story.by_default(minute(12))
        ),
        (None, None)
    );
    for branch in [&real, &copy] {
        let plan = story
            .plan(&LineSelector::of(branch.folder), Target::Newest)
            .unwrap();
        let folders: Vec<_> = plan.logs.iter().map(|it| it.generation).collect();
        assert_eq!(folders, [real.folder, branch.folder]);
    }
    assert_eq!(
        (story.for_standby(&real), story.for_undo(1, minute(12))),
        (Some(1), Some(1))
    );
    story.full(copy.folder, &[14, 15]);
    assert_eq!(story.tidied(&copy, 1), [(1, 15), (1, 15)]);
    story.archive.retire(copy.at(15).unwrap()).unwrap();
    assert_eq!(story.by_default(Target::Newest), Some(1));
    copy.log("copy", 16..=16);
    assert_eq!(story.by_default(Target::Revision(16)), None);
}

#[test]
fn an_idle_cluster_objects_to_its_copy() {
    let (story, real) = Story::new();
    let mut copy = story.follow(2, real.at(10), |_| {});
    copy.log("copy", 11..=15);
    assert_eq!(story.for_undo(1, minute(12)), None);
    story.follow(3, real.at(10), |it| {
        (it.writer, it.rivals) = (1, vec![copy.at(15).unwrap()])
    });
    assert_eq!(
        (story.by_default(Target::Newest), story.for_standby(&real)),
        (None, Some(3))
    );
}

#[test]
fn an_empty_start_is_no_successor_and_a_restore_retires_it() {
    let (story, real) = Story::new();
    let mut empty = story.begin(2, Began::Nothing, None, 20);
    empty.log("empty", 21..=200);
    story.full(empty.folder, &[100, 200]);
    assert_eq!(story.tidied(&empty, 1), [(1, 10), (200, 200)]);
    assert_eq!(
        (
            story.by_default(Target::Newest),
            story.by_default(minute(5))
        ),
        (None, Some(1))
    );
    assert_eq!(
        (story.for_standby(&real), story.for_undo(2, minute(5))),
        (Some(1), None)
    );
    assert_eq!(story.for_undo(99, minute(5)), None);
    let mut restored = story.begin(3, Began::Restore, real.at(6), 300);
    assert_eq!(
        (story.by_default(Target::Newest), story.for_standby(&real)),
        (Some(3), Some(3))
    );
    assert_eq!(
        [5, 8, 200].map(|it| story.by_default(minute(it))),
        [Some(1), Some(1), None]
    );
    restored.log("restored", 301..=310);
    story.full(restored.folder, &[310]);
    assert_eq!(
        story.tidied(&restored, 1),
        [(1, 10), (200, 200), (310, 310)]
    );
    restored.log("restored", 311..=400);
    story.full(restored.folder, &[390]);
    assert_eq!(story.tidied(&restored, 1)[0], (1, 10));
    story.archive.retire(real.at(10).unwrap()).unwrap();
    story.full(restored.folder, &[395]);
    assert_eq!(story.tidied(&restored, 1), [(200, 200), (395, 400)]);
    assert_eq!(story.by_default(Target::Newest), Some(3));
}

#[test]
fn a_drill_neither_replaces_nor_removes_a_cluster_that_goes_on() {
    let (story, old) = Story::new();
    let mut real = story.begin(2, Began::Gap, old.at(10), 15);
    let mut drill = story.begin(3, Began::Restore, real.at(15), 20);
    drill.log("drill", 21..=200);
    real.log("real", 16..=30);
    assert_eq!(
        [5, 25, 100].map(|it| story.by_default(minute(it))),
        [Some(1), None, None]
    );
    assert_eq!(
        (story.for_undo(2, minute(25)), story.for_standby(&old)),
        (Some(2), Some(2))
    );
    assert_eq!(story.for_standby(&drill), Some(2));
    story.full(drill.folder, &[200]);
    assert_eq!(story.tidied(&drill, 1), [(1, 10), (15, 30), (200, 200)]);
    story.full(real.folder, &[30]);
    assert_eq!(story.tidied(&real, 1), [(30, 30), (200, 200)]);
}

#[test]
fn a_drill_is_followed_with_a_warning_until_either_line_is_retired() {
    for (retired, chosen) in [(0, 2), (1, 1)] {
        let (story, real) = Story::new();
        let drill = story.begin(2, Began::Restore, real.at(5), 20);
        let plan = || {
            story
                .plan(&LineSelector::default(), Target::Newest)
                .unwrap()
        };
        assert!(plan().head == drill.folder && plan().guesses[0].contains("use --generation 1"));
        story
            .archive
            .retire([real.at(10), drill.at(20)][retired].unwrap())
            .unwrap();
        assert_eq!((plan().head.nonce, plan().guesses), (chosen, Vec::new()));
    }
}

#[test]
fn a_retired_drill_gives_no_precedence_to_an_empty_start() {
    let (story, real) = Story::new();
    let drill = story.begin(2, Began::Restore, real.at(10), 20);
    story.archive.retire(drill.at(20).unwrap()).unwrap();
    story.begin(3, Began::Nothing, None, 30);
    assert_eq!(story.by_default(Target::Newest), None);
}

#[test]
fn a_standby_does_not_go_back_to_a_lost_cluster_that_boots_once() {
    let (story, lost) = Story::new();
    let restored = story.begin(2, Began::Restore, lost.at(10), 20);
    story
        .follow(3, lost.at(10), |it| it.time = moment(30).time)
        .log("lost", 11..=11);
    assert_eq!(
        (
            story.by_default(Target::Newest),
            story.for_standby(&restored)
        ),
        (None, Some(2))
    );
}

#[test]
fn a_standby_keeps_a_state_that_the_bucket_has_lost() {
    let (story, real) = Story::new();
    let empty = story.begin(2, Began::Nothing, None, 1);
    let leaves = || {
        story
            .archive
            .check_leaving(real.at(10).unwrap(), empty.folder)
            .is_ok()
    };
    assert!(leaves());
    std::fs::remove_dir_all(story.dir.path().join(format!("bucket/{}", real.folder))).unwrap();
    assert!(!leaves());
}

#[test]
fn a_standby_of_a_branch_outlasts_a_gap_and_retention() {
    let (story, old) = Story::new();
    story.begin(2, Began::Nothing, None, 5);
    let chosen = |branch, last: &Writer| {
        let selector = LineSelector {
            branch: Some(branch),
            followed: Some(last.folder),
            ..LineSelector::default()
        };
        story.chosen(&selector, Target::Newest)
    };
    let mut real = story.begin(3, Began::Gap, old.at(10), 20);
    assert_eq!((chosen(1, &old), chosen(2, &old)), (Some(3), Some(2)));
    real.log("real", 21..=30);
    story.full(real.folder, &[30]);
    assert_eq!(story.tidied(&real, 1), [(5, 5), (30, 30)]);
    assert_eq!(chosen(1, &real), Some(3));
    story.begin(4, Began::Restore, real.at(30), 40);
    assert_eq!(chosen(3, &real), Some(4));
}

#[test]
fn a_restore_does_not_retire_a_twin() {
    let (story, real) = Story::new();
    story.begin(2, Began::Nothing, None, 5);
    story.begin(3, Began::Restore, real.at(10), 20);
    assert_eq!(story.by_default(Target::Newest), None);
}

#[test]
fn a_shorter_interval_keeps_what_the_longer_one_has_promised() {
    let (story, first) = Story::new();
    let hour = Duration::from_secs(3600);
    let mut slow = story.follow(2, first.at(10), |it| (it.interval, it.age) = (hour, hour));
    slow.log("real", 11..=20);
    story.full(slow.folder, &[12]);
    let mut fast = story.follow(3, slow.at(20), |_| {});
    fast.log("real", 21..=100);
    story.full(fast.folder, &[21, 22, 23]);
    assert_eq!(story.tidied(&fast, 2), [(12, 100)]);
    story.full(fast.folder, &[99, 100]);
    assert_eq!(story.tidied(&fast, 2), [(99, 100)]);
}

#[test]
fn leaders_of_both_formats_take_turns_in_one_line() {
    let dir = tempfile::tempdir().unwrap();
    let story = Story {
        archive: archive(dir.path(), &[]),
        dir,
    };
    let old = |folder, indexes| {
        story
            .archive
            .write_log(folder, &entries("real", indexes))
            .unwrap()
    };
    old(GENERATION, 1..=10);
    story.full(GENERATION, &[1]);
    let end = || Some(story.descent().log_end(GENERATION));
    story.follow(2, end(), |_| {}).log("real", 11..=15);
    old(GENERATION, 11..=20);
    assert_eq!(story.for_undo(2, minute(18)), Some(GENERATION.nonce));
    let mut new = story.follow(3, end(), |_| {});
    new.log("real", 21..=30);
    assert_eq!(story.tidied(&new, 1), [(1, 30)]);
    let second = Generation {
        number: 2,
        nonce: 4,
        ..GENERATION
    };
    old(second, 28..=40);
    story.full(second, &[29]);
    assert_eq!(
        (
            story.by_default(Target::Newest),
            story.by_default(minute(25))
        ),
        (Some(4), Some(3))
    );
}

#[test]
fn a_lost_record_or_index_loses_no_moment() {
    let (story, old) = Story::new();
    let mut new = story.follow(2, old.at(10), |_| {});
    let last = 20 + crate::writer::FILES_PER_INDEX as u64;
    (11..=last).for_each(|index| new.log("real", index..=index));
    let logs = || {
        story
            .plan(&LineSelector::default(), Target::Newest)
            .unwrap()
            .logs
    };
    let (all, folder) = (
        logs(),
        story.dir.path().join(format!("bucket/{}", new.folder)),
    );
    assert_eq!(all.len() as u64, last - 9);
    let index = std::fs::read_dir(folder.join("index"))
        .unwrap()
        .next()
        .unwrap();
    for path in [index.unwrap().path(), folder.join("begin")] {
        std::fs::write(path, "damaged").unwrap();
        assert_eq!(logs(), all);
    }
}

#[test]
fn a_full_backup_with_a_wrong_time_hides_no_other_time() {
    for wrong in [second(0), second(1_000_000)] {
        let (story, mut real) = Story::new();
        (11..=30).for_each(|index| real.log("real", index..=index));
        let end = Moment {
            time: wrong,
            ..moment(20)
        };
        story
            .archive
            .write_full(real.folder, end, 0)
            .unwrap()
            .finish()
            .unwrap();
        story.full(real.folder, &[29]);
        for (index, base) in [(15, 1), (25, 20)] {
            let plan = story.plan(&LineSelector::default(), minute(index)).unwrap();
            assert_eq!(
                (plan.bases[0].end.index, plan.logs.last().unwrap().end.index),
                (base, index + 1)
            );
        }
    }
}

#[test]
fn a_generation_that_a_former_leader_began_unseen_is_absorbed() {
    let (story, mut former) = Story::new();
    let next = story.begin(2, Began::Nothing, None, 11);
    let false_starts = |writers| story.descent().false_starts(next.folder, writers);
    assert_eq!(story.by_default(Target::Newest), None);
    assert_eq!(false_starts(&[2]), [], "that of a twin");
    let ends = false_starts(&[1, 2]);
    story.follow(3, next.at(11), |origin| origin.absorbs.clone_from(&ends));
    assert_eq!(story.by_default(Target::Newest), Some(3));

    former.log("another cluster after all", 11..=30);
    assert_eq!(false_starts(&[1, 2]), []);
    assert_eq!(story.by_default(Target::Newest), None);
}
