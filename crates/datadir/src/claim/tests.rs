//! Tests which files are taken for a member's data.

use std::sync::Arc;

use ferrod_wal::Wal;

use super::*;

fn directories(data_dir: &Path, wal_dir: &Path) -> Directories {
    Directories {
        data_dir: data_dir.to_owned(),
        wal_dir: Some(wal_dir.to_owned()),
    }
}

/// A new file system has a `lost+found`, and a first start that was interrupted leaves an
/// unfinished segment.
///
/// covers: P-04
#[test]
fn only_a_segment_makes_a_log() {
    let dir = tempfile::tempdir().unwrap();
    let (data, wal) = (dir.path().join("data"), dir.path().join("wal"));
    let dirs = directories(&data, &wal);
    fs::create_dir_all(wal.join("lost+found")).unwrap();
    fs::write(wal.join("next.tmp"), [0; 4096]).unwrap();
    fs::create_dir_all(data.join("member/db/1.tmp")).unwrap();
    assert!(!is_initialized(&dirs).unwrap());
    assert!(!DataDir::claim(&dirs, false).unwrap().initialized);
    fs::write(wal.join("0000000000000001.wal"), []).unwrap();
    assert!(is_initialized(&dirs).unwrap());
}

/// covers: S-11
#[test]
fn only_the_user_of_the_member_may_read_its_data() {
    let dir = tempfile::tempdir().unwrap();
    let (data, wal) = (dir.path().join("data"), dir.path().join("wal"));
    let claimed = DataDir::claim(&directories(&data, &wal), false).unwrap();
    // Windows has no such permissions.
    let has = |path: &Path, expected: u32| {
        let permissions = ferrod_env::files::permissions(path).unwrap();
        assert!(
            permissions.is_none_or(|mode| mode == expected),
            "{}",
            path.display()
        );
    };
    for made in [&data, &data.join("member"), &claimed.wal] {
        has(made, 0o700);
    }
    has(&data.join(LOCK_FILE), 0o600);
}

fn refusal(dirs: &Directories) -> String {
    DataDir::claim(dirs, false).unwrap_err().to_string()
}

/// covers: P-13
#[test]
fn two_members_cannot_share_a_log_while_both_run() {
    let dir = tempfile::tempdir().unwrap();
    let wal = dir.path().join("wal");
    let first = DataDir::claim(&directories(&dir.path().join("a"), &wal), false).unwrap();
    let second = directories(&dir.path().join("b"), &wal);
    let why = refusal(&second);
    assert!(
        why.contains("another process uses the log directory"),
        "{why}"
    );
    // A damaged log was renamed, and the new one must be locked, too.
    fs::rename(&wal, dir.path().join("wal.damaged-1")).unwrap();
    first.claim_wal_again().unwrap();
    first.claim_wal_again().unwrap();
    let why = refusal(&second);
    assert!(
        why.contains("another process uses the log directory"),
        "{why}"
    );
    drop(first);
    DataDir::claim(&second, false).unwrap();
}

/// covers: P-13, D-05
#[test]
fn two_members_cannot_share_a_log_by_turns() {
    let dir = tempfile::tempdir().unwrap();
    let wal = dir.path().join("wal");
    let begin = |dirs: &Directories, wal: &Path, member| {
        let claimed = DataDir::claim(dirs, false).unwrap();
        let identity = Identity { cluster: 1, member };
        claimed.give_to(identity).unwrap();
        fs::write(dirs.member_dir().join(crate::layout::BOOTS), "").unwrap();
        let options = ferrod_wal::WalOptions::default();
        Wal::create(Arc::new(RealDisk), wal, options, identity, |_| {}).unwrap();
    };
    let first = directories(&dir.path().join("a"), &wal);
    begin(&first, &wal, 0xa);
    // The second data directory is new at first, and has a member of its own later.
    let second = directories(&dir.path().join("b"), &wal);
    let why = refusal(&second);
    assert!(why.contains("belongs to cluster 1 member a, but"), "{why}");
    assert!(why.contains("is new"), "{why}");
    let own = dir.path().join("other");
    begin(&directories(&dir.path().join("b"), &own), &own, 0xb);
    let why = refusal(&second);
    assert!(why.contains("is that of cluster 1 member b"), "{why}");
    DataDir::claim(&first, false).unwrap();
    // Data from before there was such a note.
    fs::remove_file(dir.path().join("a/member/identity")).unwrap();
    DataDir::claim(&first, false).unwrap();
    assert!(dir.path().join("a/member/identity").exists());
}

/// covers: P-15
#[test]
fn files_and_not_names_make_a_directory_etcds() {
    let dir = tempfile::tempdir().unwrap();
    let (data, wal) = (dir.path().join("data"), dir.path().join("data/member/wal"));
    let dirs = directories(&data, &wal);
    for empty in ["member/snap/lost+found", "member/wal", "proxy"] {
        fs::create_dir_all(data.join(empty)).unwrap();
    }
    drop(DataDir::claim(&dirs, false).unwrap());
    let segment = "member/wal/0000000000000000-0000000000000000.wal";
    for file in [
        "proxy/cluster",
        "member/snap/1-1.snap",
        "member/snap/db",
        segment,
    ] {
        fs::write(data.join(file), "x").unwrap();
        assert!(
            refusal(&dirs).contains("is a data directory of etcd"),
            "{file}"
        );
        fs::remove_file(data.join(file)).unwrap();
    }
    let identity = Identity {
        cluster: 1,
        member: 2,
    };
    DataDir::claim(&dirs, false)
        .unwrap()
        .give_to(identity)
        .unwrap();
    fs::write(data.join("member/snap/db"), "").unwrap();
    drop(DataDir::claim(&dirs, false).unwrap());
    for file in ["member/snap/db", segment] {
        fs::write(data.join(file), "x").unwrap();
        assert!(
            refusal(&dirs).contains("etcd has since served there"),
            "{file}"
        );
        fs::write(data.join(file), "").unwrap();
    }
}
