//! Tests of whole archives, and of catalogs that are made of names alone.

mod lines;
mod requests;
mod search;

use std::path::Path;
use std::time::Duration;

use jiff::Timestamp;

use crate::descent::Descent;
use crate::names::Object;
use crate::turn::Turn;
use crate::*;

const GENERATION: Generation = Generation {
    cluster: 0xc1,
    number: 1,
    nonce: 7,
};
const OLD_KEY: &str = "yq3mD0u5Zk1vT8eXr7NwLc2Hb9GsJa4PfO6iUdQ+/EA=";
const NEW_KEY: &str = "Pw8nB2xYc5LdR1tKf7VhM4sGz9QjE3uAo6iN0bT+/WI=";

fn second(second: u64) -> Timestamp {
    Timestamp::from_second(second as i64).unwrap()
}

/// Entry `n` makes revision `n` in second `n`.
fn file(number: u32, kind: FileKind, index: u64) -> File {
    let end = Moment {
        index,
        revision: index as i64,
        time: second(index),
    };
    File {
        generation: Generation {
            number,
            ..GENERATION
        },
        end,
        kind,
        bytes: 1,
    }
}

fn full(index: u64) -> File {
    file(1, FileKind::Full, index)
}

fn log(first: u64, last: u64) -> File {
    file(1, FileKind::Log { first }, last)
}

fn catalog_of(files: Vec<File>) -> Catalog {
    let folders = files.chunk_by(|a, b| a.generation == b.generation);
    let turn = |files: &[File]| {
        Turn::new(
            files[0].generation,
            files.iter().copied().map(Object::File).collect(),
        )
    };
    Catalog::new(Descent::new(folders.map(turn).collect()), None)
}

fn spans(catalog: &Catalog) -> Vec<(u64, u64)> {
    catalog
        .windows()
        .iter()
        .map(|window| (window.first().index, window.last().index))
        .collect()
}

fn refusal(files: Vec<File>, target: Target) -> String {
    catalog_of(files).plan(target).unwrap_err().to_string()
}

#[test]
fn only_our_own_names_are_files() {
    let name = "00000000000000c1/000001-00000007/log/00000000000000000009-5-9-19700101T000009.000Z";
    assert_eq!(log(5, 9).name(), name);
    assert_eq!(File::parse(name, 1), Some(log(5, 9)));
    assert_eq!(File::parse(&full(3).name(), 1), Some(full(3)));
    for other in [
        format!("{name}.bak"),
        name.replace("-5-", "-10-"),
        name.replace("-5-", "-0-"),
        name.replace("log", "full"),
    ] {
        assert_eq!(File::parse(&other, 1), None, "{other}");
    }
}

#[test]
fn overlapping_files_make_one_window_and_a_hole_makes_two() {
    let files = vec![
        log(1, 4),
        full(5),
        log(5, 8),
        log(5, 6),
        log(7, 12),
        full(10),
        log(15, 20),
        full(17),
        log(21, 22),
    ];
    let catalog = catalog_of(files);
    assert_eq!(spans(&catalog), [(5, 12), (17, 22)]);
    let plan = catalog.plan(Target::Revision(11)).unwrap();
    assert_eq!(
        (plan.bases, plan.logs),
        (vec![full(10), full(5)], vec![log(5, 8), log(7, 12)])
    );
    assert_eq!(catalog.plan(Target::Revision(10)).unwrap().bases, [full(5)]);
    assert_eq!(
        catalog.plan(Target::Time(second(10))).unwrap().bases[0],
        full(10)
    );
    assert_eq!(catalog.plan(Target::Revision(8)).unwrap().logs, [log(5, 8)]);
    assert_eq!(
        catalog.plan(Target::Newest).unwrap().earlier,
        Some((GENERATION, log(7, 12).end))
    );
    for target in [
        Target::Revision(4),
        Target::Revision(16),
        Target::Time(second(13)),
        Target::Time(second(23)),
    ] {
        let refusal = catalog.plan(target).unwrap_err().to_string();
        assert!(
            refusal.contains("outside") && refusal.contains("to revision 22 at"),
            "{refusal}"
        );
    }
}

#[test]
fn the_newest_moment_is_never_silently_an_older_one() {
    let hole = refusal(vec![full(5), log(5, 8), log(11, 12)], Target::Newest);
    assert!(
        hole.contains("entries 9 to 10 is missing")
            && hole.contains("last good moment is revision 8"),
        "{hole}"
    );
    let begun = refusal(
        vec![full(5), file(2, FileKind::Log { first: 1 }, 9)],
        Target::Newest,
    );
    assert!(
        begun.contains("generation 2") && begun.contains("last good moment is revision 5"),
        "{begun}"
    );
    let both = vec![full(5), log(5, 30), file(2, FileKind::Full, 9)];
    assert!(refusal(both.clone(), Target::Newest).contains("choose one"));
    assert_eq!(
        catalog_of(both).only(2).plan(Target::Newest).unwrap().bases[0]
            .end
            .index,
        9
    );
}

#[test]
fn a_wrong_clock_spoils_only_its_own_time() {
    // Each case has the times of a full backup and four log files, a target, and the files it needs.
    let cases = [
        ([1000, 1010, 5000, 1030, 1040], 1035, Some(4)),
        ([1000, 1010, 5000, 1030, 1040], 1005, Some(1)),
        ([1000, 1010, 5000, 1030, 1040], 1040, Some(4)),
        ([1000, 1010, 5000, 1030, 1040], 2000, None),
        ([1000, 1010, 7, 1030, 1040], 1005, Some(1)),
        ([1000, 1010, 7, 1030, 1040], 1035, Some(4)),
        ([1000, 1010, 7, 1030, 1040], 1020, None),
        ([1000, 1010, 7, 1030, 1040], 500, None),
        ([5000, 1010, 1020, 1030, 1040], 1015, Some(2)),
        ([1000, 1010, 1020, 1030, 7], 1015, Some(2)),
        ([1000, 1010, 1020, 1011, 1021], 1015, None),
    ];
    for (times, target, logs) in cases {
        let mut files = vec![full(1), log(1, 10), log(11, 20), log(21, 30), log(31, 40)];
        for (file, time) in files.iter_mut().zip(times) {
            file.end.time = second(time);
        }
        let plan = catalog_of(files).plan(Target::Time(second(target)));
        assert_eq!(
            plan.as_ref().ok().map(|it| it.logs.len()),
            logs,
            "{times:?} {target}"
        );
        assert!(
            plan.err()
                .is_none_or(|it| it.to_string().contains("clock of a member was wrong"))
        );
    }
}

/// Returns the catalog after the removal. The files are empty.
fn after_removal(files: &[File], full_backups: usize, age: u64) -> Catalog {
    let dir = tempfile::tempdir().unwrap();
    let foreign = dir
        .path()
        .join(format!("bucket/{GENERATION}/log/notes.txt"));
    let paths = files
        .iter()
        .map(|file| dir.path().join("bucket").join(file.name()));
    for path in paths.chain([foreign.clone()]) {
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, "").unwrap();
    }
    let archive = archive(dir.path(), &[]);
    let retention = Retention {
        full_backups,
        age: Duration::from_secs(age),
    };
    let removed = archive
        .remove_expired(GENERATION.cluster, retention)
        .unwrap();
    let catalog = archive.catalog(GENERATION.cluster).unwrap();
    let left = |dir: &Path| {
        let bucket = dir.join("bucket");
        files
            .iter()
            .filter(move |it| bucket.join(it.name()).exists())
    };
    let first = catalog.windows()[0].first().index;
    assert!(left(dir.path()).all(|file| file.end.index >= first));
    assert!(foreign.exists() && removed as usize + left(dir.path()).count() == files.len());
    catalog
}

/// covers: P-B-06
#[test]
fn every_kept_moment_can_still_be_restored() {
    let logs = (0..20).map(|step| log(step * 5 + 1, step * 5 + 5));
    let files: Vec<File> = logs.chain([3, 22, 41, 60, 97, 98, 99].map(full)).collect();
    let cases = [
        (1, 0, 99),
        (3, 0, 97),
        (3, 39, 60),
        (3, 40, 41),
        (5, 1, 41),
        (8, 0, 3),
        (1, 1000, 3),
    ];
    for (full_backups, age, first) in cases {
        let kept = after_removal(&files, full_backups, age);
        assert_eq!(spans(&kept), [(first, 100)], "{full_backups} {age}");
    }
    let gap = [full(3), log(1, 9), file(2, FileKind::Full, 14)];
    assert_eq!(spans(&after_removal(&gap, 1, 0)), [(3, 9), (14, 14)]);
    let grown = [&gap[..], &[file(2, FileKind::Full, 16)]].concat();
    assert_eq!(spans(&after_removal(&grown, 1, 0)), [(16, 16)]);
    let emptied = [
        full(3),
        log(1, 9),
        file(2, FileKind::Full, 4),
        file(2, FileKind::Full, 16),
    ];
    assert_eq!(spans(&after_removal(&emptied, 1, 0))[0], (3, 9));
}

fn archive(dir: &Path, keys: &[&str]) -> Archive {
    let mut access = BucketAccess::new(format!("file://{}/bucket", dir.display()));
    if !keys.is_empty() {
        let path = dir.join("keys");
        std::fs::write(&path, keys.join("\n")).unwrap();
        access.key_file = Some(path);
    }
    Archive::create(&access).unwrap()
}

fn records(indexes: std::ops::RangeInclusive<u64>) -> Vec<LogRecord> {
    let record = |index| LogRecord {
        index,
        term: 2,
        time: second(index),
        level: 4,
        kind: RecordKind::Normal,
        payload: format!("value {index}").into(),
        after: Some(RecordedState {
            revision: index as i64,
            hash: index * 31,
        }),
    };
    indexes.map(record).collect()
}

#[test]
fn no_cut_and_no_changed_bit_gives_other_records() {
    for keys in [&[][..], &[OLD_KEY]] {
        let dir = tempfile::tempdir().unwrap();
        let archive = archive(dir.path(), keys);
        let file = archive.write_log(GENERATION, &records(3..=4)).unwrap();
        let path = dir.path().join("bucket").join(file.name());
        let sound = std::fs::read(&path).unwrap();
        let read = |bytes: &[u8]| {
            std::fs::write(&path, bytes).unwrap();
            archive.fetch_log(file).records()
        };
        for place in 0..sound.len() {
            assert!(read(&sound[..place]).is_err(), "cut at {place}");
            let mut changed = sound.clone();
            changed[place] ^= 1 << (place % 8);
            // Some bits of a zstd frame mean nothing.
            if let Ok(found) = read(&changed) {
                assert!(
                    keys.is_empty() && found == records(3..=4),
                    "changed at {place}"
                );
            }
        }
        assert!(read(&[&sound[..], b"more"].concat()).is_err());
        assert_eq!(read(&sound), Ok(records(3..=4)));
    }
}

#[test]
fn the_first_key_writes_and_all_keys_read() {
    let dir = tempfile::tempdir().unwrap();
    let (plain, old) = (archive(dir.path(), &[]), archive(dir.path(), &[OLD_KEY]));
    let both = archive(dir.path(), &[NEW_KEY, OLD_KEY]);
    let of_plain = plain.write_log(GENERATION, &records(1..=1)).unwrap();
    let of_old = old.write_log(GENERATION, &records(2..=2)).unwrap();
    let of_new = both.write_log(GENERATION, &records(3..=3)).unwrap();
    assert_eq!(both.fetch_log(of_old).records(), Ok(records(2..=2)));
    assert_eq!(both.fetch_log(of_new).records(), Ok(records(3..=3)));
    let refusal =
        |archive: &Archive, file| archive.fetch_log(file).records().unwrap_err().to_string();
    assert!(refusal(&old, of_new).contains("a key that is not in"));
    assert!(refusal(&plain, of_old).contains("is encrypted"));
    assert!(refusal(&both, of_plain).contains("cannot be authenticated"));
}

#[test]
fn a_long_full_backup_appears_whole_or_not_at_all() {
    let dir = tempfile::tempdir().unwrap();
    let archive = archive(dir.path(), &[]);
    let mut random = fastrand::Rng::with_seed(1);
    let mut content = vec![0; 17 << 20];
    random.fill(&mut content);
    let begin = || {
        let mut writer = archive.write_full(GENERATION, full(5).end, 0).unwrap();
        writer.write(&content).unwrap();
        writer
    };
    drop(begin());
    let folder = dir.path().join(format!("bucket/{GENERATION}/full"));
    assert_eq!(std::fs::read_dir(folder).unwrap().count(), 0);
    let file = begin().finish().unwrap();
    assert_eq!(archive.full_backups(GENERATION), Ok(vec![file]));
    let (mut reader, mut found, mut buffer) = (
        archive.read_full(file).unwrap(),
        Vec::new(),
        vec![0; 1 << 20],
    );
    while let length @ 1.. = reader.read(&mut buffer).unwrap() {
        found.extend_from_slice(&buffer[..length]);
    }
    assert!(found == content && reader.position() == file.bytes);
    archive.cancel();
    while archive.clusters().is_ok() {}
    assert_eq!(archive.clusters(), Err(Error::Canceled));
}
