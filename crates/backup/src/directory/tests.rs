use std::sync::Arc;

use ferrod_mvcc::backend::Memory;
use ferrod_mvcc::{EntryId, Flusher, KeySpace, KeySpaceOptions};

use super::*;

const DAY: u64 = 24 * 3600;

/// 2026-12-19 03:00:00 UTC, plus a number of days.
fn day(number: u64) -> SystemTime {
    UNIX_EPOCH + Duration::from_secs(1_797_649_200 + number * DAY)
}

fn directory(path: &Path) -> BackupDirectory {
    let directory = BackupDirectory::new(path, ClusterId(0xc), MemberId(0xa));
    directory.prepare().unwrap();
    directory
}

/// A key space with something to save.
fn key_space() -> (KeySpace, Flusher) {
    let opened = KeySpace::open(
        Arc::new(Memory::new()),
        KeySpaceOptions::default(),
        &mut |_| {},
    );
    let (mut space, mut flusher) = opened.unwrap();
    let mut txn = space.write();
    txn.put(b"key", &[7; 100_000], 0);
    txn.commit();
    space.publish(EntryId { index: 1, term: 1 });
    flusher.flush().unwrap();
    (space, flusher)
}

fn names(path: &Path) -> Vec<String> {
    let entries = fs::read_dir(path).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> = names.collect();
    names.sort();
    names
}

fn name(day: u64) -> String {
    format!("ferrod-c-202612{}T030000Z.db", 19 + day)
}

/// covers: P-B-02
#[test]
fn a_backup_is_complete_or_not_there() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("new/backups");
    let directory = directory(&path);
    let (space, _flusher) = key_space();
    let backup = crate::begin(&space.views()).unwrap();
    let bytes = backup.file_bytes() + 32;
    let file = directory.write(backup, day(0)).unwrap();
    assert_eq!((file.time, file.bytes), (day(0), bytes));
    assert_eq!(fs::metadata(&file.path).unwrap().len(), bytes);
    assert_eq!(names(&path), [name(0)]);

    // The disk does not take the next one.
    fs::create_dir(path.join("ferrod-c-a.part")).unwrap();
    let backup = crate::begin(&space.views()).unwrap();
    directory.write(backup, day(1)).unwrap_err();
    fs::remove_dir(path.join("ferrod-c-a.part")).unwrap();
    assert_eq!(names(&path), [name(0)]);

    // The process was killed while it wrote one.
    fs::write(path.join("ferrod-c-a.part"), b"half").unwrap();
    directory.prepare().unwrap();
    assert_eq!(names(&path), [name(0)]);
}

#[test]
fn a_file_that_the_disk_has_damaged_is_no_backup() {
    let dir = tempfile::tempdir().unwrap();
    let directory = directory(dir.path());
    let (space, _flusher) = key_space();
    let backup = crate::begin(&space.views()).unwrap();
    let path = directory.write(backup, day(0)).unwrap().path;
    verify(&path).unwrap();
    let mut bytes = fs::read(&path).unwrap();
    bytes[50_000] ^= 1;
    fs::write(&path, bytes).unwrap();
    assert!(matches!(verify(&path), Err(BackupError::Damaged(_))));
}

/// covers: P-B-03
#[test]
fn a_backup_does_not_fill_the_disk() {
    check_space(1 << 30, 2 << 30).unwrap();
    let error = check_space(1_000_000_000, 1_100_000_000).unwrap_err();
    let text = "a backup of 1.0 GB does not fit: 1.1 GB are free";
    assert_eq!(error.to_string(), text);
}

/// covers: P-B-02
#[test]
fn a_backup_from_the_future_removes_no_others() {
    let file = |number| BackupFile {
        time: day(number),
        path: PathBuf::new(),
        bytes: 0,
    };
    let files: Vec<_> = [0, 1, 2, 3, 900].map(file).into();
    let keep = BackupRetention::Younger(Duration::from_secs(4 * DAY));
    assert_eq!(count_old(&files, keep, Duration::from_secs(DAY)), 1);
}

/// covers: P-B-02
#[test]
fn an_old_backup_that_cannot_be_removed_is_left() {
    let dir = tempfile::tempdir().unwrap();
    // A directory is no file to remove.
    fs::create_dir(dir.path().join(name(0))).unwrap();
    fs::write(dir.path().join(name(1)), b"").unwrap();
    fs::write(dir.path().join(name(2)), b"").unwrap();
    let interval = Duration::from_secs(DAY);
    let keep = BackupRetention::Newest(1);
    let newest = directory(dir.path()).remove_old(keep, interval, day(3));
    assert_eq!(newest.unwrap().unwrap().time, day(2));
    assert_eq!(names(dir.path()), [name(0), name(2)]);
}

/// covers: P-B-02
#[test]
fn old_backups_are_removed_but_never_the_newest() {
    for (keep, now, left) in [
        (BackupRetention::All, 900, &[0, 1, 2, 3][..]),
        (BackupRetention::Newest(3), 4, &[1, 2, 3]),
        (BackupRetention::Newest(9), 4, &[0, 1, 2, 3]),
        (
            BackupRetention::Younger(Duration::from_secs(2 * DAY)),
            4,
            &[1, 2, 3],
        ),
        // The clock of this member is wrong, or there were no backups for a long time.
        (
            BackupRetention::Younger(Duration::from_secs(2 * DAY)),
            900,
            &[1, 2, 3],
        ),
        // The clock was wrong when two of them were made.
        (BackupRetention::Newest(1), 1, &[1, 2, 3]),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let others = [
            "ferrod-b-20200101T030000Z.db",
            "ferrod-c-20200101T030000Z.db.gz",
            "ferrod-c-yesterday.db",
        ];
        for name in (0..4).map(name).chain(others.map(str::to_owned)) {
            fs::write(dir.path().join(name), b"").unwrap();
        }
        let interval = Duration::from_secs(DAY);
        let newest = directory(dir.path()).remove_old(keep, interval, day(now));
        assert_eq!(newest.unwrap().unwrap().time, day(now.min(3)));
        let mut expected: Vec<String> = left.iter().copied().map(name).collect();
        expected.extend(others.map(str::to_owned));
        expected.sort();
        assert_eq!(names(dir.path()), expected);
    }
}

#[test]
fn the_last_backup_before_an_empty_start_is_kept_and_so_is_that_of_another_id() {
    let dir = tempfile::tempdir().unwrap();
    let (directory, (full, _flusher)) = (directory(dir.path()), key_space());
    let (mut empty, mut flusher) = KeySpace::open(
        Arc::new(Memory::new()),
        KeySpaceOptions::default(),
        &mut |_| {},
    )
    .unwrap();
    empty.publish(EntryId { index: 1, term: 1 });
    flusher.flush().unwrap();
    let other = name(0).replace("-c-", "-d-");
    fs::write(dir.path().join(&other), "").unwrap();
    for (number, space) in (0..).zip([&full, &full, &empty, &empty, &full, &full]) {
        directory
            .write(crate::begin(&space.views()).unwrap(), day(number))
            .unwrap();
        directory
            .remove_old(
                BackupRetention::Newest(1),
                Duration::from_secs(DAY),
                day(number),
            )
            .unwrap();
    }
    assert_eq!(names(dir.path()), [name(1), name(2), name(5), other]);
    assert_eq!(directory.reported.lock().len(), 3);
}
