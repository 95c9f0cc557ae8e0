//! `ferroctl backup` on the files that commit 76ba0f73 has written, as they are and with damage.
//!
//! Both backups, `plain` and `encrypted`, have one history, with a lease, a user, a compaction, two
//! changes of the members, and entries that were shipped only after a restart. Their full backups are
//! at the entries 5 and 18, which have the revisions 1 and 6. The last revision is 11.

#![cfg(all(unix, feature = "offline"))]
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use ferrod_archive::internal::{TurnOrigin, TurnWriter};
use ferrod_archive::{Archive, BucketAccess, LogRecord, Target};
use ferrod_ctl::{Environment, Terminal};
use ferrod_mvcc::backend::Memory;
use ferrod_replay::{ClusterBackup, Replay};

const CLUSTER: u64 = 0xcdf8_1819_4e3a_8c32;

struct Backup {
    folder: tempfile::TempDir,
    name: &'static str,
}

/// Returns all output, as an error if the command fails.
fn ferroctl(words: &[&str]) -> Result<String, String> {
    ferroctl_with(Environment::default(), &[], words)
}

fn ferroctl_with(environment: Environment, input: &[u8], words: &[&str]) -> Result<String, String> {
    let (mut output, mut errors) = (Vec::new(), Vec::new());
    let words = ["ferroctl"].iter().chain(words).map(OsString::from);
    let terminal = Terminal::new(
        std::io::Cursor::new(input.to_vec()),
        &mut output,
        &mut errors,
    );
    let code = ferrod_ctl::run(words.collect::<Vec<_>>(), environment, terminal);
    let text = String::from_utf8([errors, output].concat()).unwrap();
    if code == 0 { Ok(text) } else { Err(text) }
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    assert!(
        parts.iter().all(|part| text.contains(part)),
        "{parts:?} in {text}"
    );
}

impl Backup {
    fn both() -> [Backup; 2] {
        ["plain", "encrypted"].map(Backup::unpack)
    }

    fn unpack(name: &'static str) -> Backup {
        Backup::of_format(1, name)
    }

    fn of_format(format: u8, name: &'static str) -> Backup {
        let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!(
            "../../tests/released/continuous-backup-{format}.tar.gz"
        ));
        let folder = tempfile::tempdir().unwrap();
        let packed = flate2::read::GzDecoder::new(fs::File::open(fixture).unwrap());
        tar::Archive::new(packed).unpack(&folder).unwrap();
        fs::create_dir(folder.path().join("out")).unwrap();
        Backup { folder, name }
    }

    fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    fn url(&self) -> String {
        format!("file://{}", self.path(self.name))
    }

    /// The file in `full` or `log` that ends at this entry.
    fn file(&self, kind: &str, index: u64) -> PathBuf {
        let entries = |dir: &Path| {
            fs::read_dir(dir)
                .unwrap()
                .map(|entry| entry.unwrap().path())
        };
        let cluster = Path::new(&self.path(self.name)).join(format!("{CLUSTER:x}"));
        let generation = entries(&cluster).next().unwrap();
        let ends_there =
            |path: &PathBuf| path.to_str().unwrap().contains(&format!("/{index:020}-"));
        entries(&generation.join(kind)).find(ends_there).unwrap()
    }

    fn run(&self, command: &str, more: &[&str]) -> Result<String, String> {
        let (url, key) = (
            self.url(),
            format!("--backup-key-file={}", self.path("key")),
        );
        let mut words = vec!["backup", command, &url];
        words.extend((self.name == "encrypted").then_some(key.as_str()));
        ferroctl(&[&words, more].concat())
    }

    /// All commands that replay fail with these words, and leave nothing.
    #[track_caller]
    fn refuses(&self, flags: &[&str], parts: &[&str]) {
        let (dir, file) = (
            format!("--data-dir={}", self.path("out/new/member")),
            self.path("out/file.db"),
        );
        for (command, place) in [
            ("restore", &[dir.as_str()][..]),
            ("export", &[file.as_str()]),
            ("verify", &[]),
        ] {
            assert_has(
                &self.run(command, &[place, flags].concat()).unwrap_err(),
                parts,
            );
            assert_eq!(
                fs::read_dir(self.path("out")).unwrap().count(),
                0,
                "{command}"
            );
        }
    }

    /// The newest moment is refused, and the one that the error names is restored.
    #[track_caller]
    fn ends_at(&self, revision: i64, cause: &str) {
        let refusal = self.run("verify", &[]).unwrap_err();
        let (_, advice) = refusal.split_once("restore it with ").unwrap();
        self.refuses(
            &[],
            &[
                cause,
                &format!("last good moment is revision {revision} at 2026"),
                "--generation 1 --to-time 2026",
            ],
        );
        let flags: Vec<&str> = advice.split_whitespace().collect();
        assert_has(
            &self.run("verify", &flags).unwrap(),
            &[&format!("revision {revision} at")],
        );
    }
}

#[test]
fn format_1_restores_every_revision_and_has_the_hash_of_its_cluster() {
    for (backup, hash) in Backup::both()
        .iter()
        .zip(["133517076, 11, 3\n", "1966846639, 11, 3\n"])
    {
        assert_has(
            &backup.run("list", &[]).unwrap(),
            &["generation 1: from revision 1 at", "to revision 11 at"],
        );
        for (revision, keys) in (1..).zip([0, 1, 2, 3, 3, 2, 3, 4, 5, 4, 5]) {
            let verified = backup
                .run("verify", &[&format!("--to-revision={revision}")])
                .unwrap();
            assert_has(
                &verified,
                &[
                    &format!("revision {revision} at"),
                    &format!(": {keys} keys"),
                ],
            );
        }
        let file = backup.path("out/file.db");
        backup.run("export", &[&file]).unwrap();
        assert_eq!(ferroctl(&["hashkv", &file]).unwrap(), hash);
    }
}

#[test]
fn a_time_restores_what_was_applied_until_then() {
    let backup = Backup::unpack("plain");
    let times = [
        ("2026-12-28T04:40:07.270Z", 1),
        ("2026-12-28T04:40:07.271Z", 2),
        ("2026-12-28 05:40:14 +01:00", 6),
        ("2026-12-28 04:40:23.704 UTC", 11),
    ];
    for (time, revision) in times {
        let verified = backup.run("verify", &["--to-time", time]).unwrap();
        assert_has(&verified, &[&format!("revision {revision} at")]);
    }
    let window = "generation 1: from revision 1 at 2026-12-28T04:40:05.011Z to revision 11";
    backup.refuses(&["--to-time=2026-12-28T04:40:05Z"], &["outside", window]);
    backup.refuses(
        &["--to-time=2026-12-28T04:40:24Z"],
        &["outside", window, "use --to-time 2026-12-28T04:40:23.704Z"],
    );
    backup.refuses(&["--to-revision=12"], &["outside", window]);
    backup.refuses(&["--to-revision=-1"], &["outside", window]);
    backup.refuses(&["--to-time=teatime"], &["is no time"]);
    backup.refuses(&["--to-time=10m ago", "--to-revision=3"], &["not both"]);
    backup.refuses(&["--generation=2"], &["no generation 2"]);
}

/// covers: P-B-04
#[test]
fn a_missing_cut_or_damaged_log_file_names_the_last_good_moment() {
    for backup in Backup::both() {
        let path = backup.file("log", 25);
        let sound = fs::read(&path).unwrap();
        fs::remove_file(&path).unwrap();
        backup.ends_at(7, "entries 22 to 25 is missing");
        assert_has(
            &backup.run("list", &[]).unwrap(),
            &["Warning", "to revision 7 at"],
        );
        fs::write(&path, "").unwrap();
        backup.ends_at(7, "is cut off");
        fs::write(&path, &sound[..sound.len() - 9]).unwrap();
        backup.ends_at(7, "025-22-9-");
        let mut damaged = sound.clone();
        damaged[sound.len() - 30] ^= 4;
        fs::write(&path, damaged).unwrap();
        backup.ends_at(7, "025-22-9-");
        fs::write(&path, "<html>Not Found, says a proxy</html>").unwrap();
        backup.ends_at(7, "no file of a backup");
    }
}

#[test]
fn a_reordered_or_foreign_file_is_noticed() {
    let [plain, encrypted] = Backup::both();
    let of_encrypted = fs::read(encrypted.file("log", 26)).unwrap();
    let of_plain = fs::read(plain.file("log", 26)).unwrap();
    for backup in [&plain, &encrypted] {
        let (first, second) = (backup.file("log", 26), backup.file("log", 27));
        let (one, other) = (fs::read(&first).unwrap(), fs::read(&second).unwrap());
        fs::write(first, other).unwrap();
        fs::write(second, one).unwrap();
        backup.ends_at(9, "does not belong here: it was written as");
    }
    fs::write(plain.file("log", 26), of_encrypted).unwrap();
    plain.ends_at(9, "is encrypted");
    fs::write(encrypted.file("log", 26), of_plain).unwrap();
    encrypted.ends_at(9, "cannot be authenticated");
}

#[test]
fn a_damaged_full_backup_is_replaced_by_an_older_one_and_fails_a_verification() {
    for backup in Backup::both() {
        let cut = |path: PathBuf| fs::write(&path, &fs::read(&path).unwrap()[..300]).unwrap();
        cut(backup.file("full", 18));
        let restored = backup
            .run("restore", &["--data-dir", &backup.path("member")])
            .unwrap();
        assert_has(
            &restored,
            &[
                "Warning",
                "an older full backup was used",
                "Restored revision 11",
            ],
        );
        assert_has(
            &backup.run("verify", &[]).unwrap_err(),
            &["not from its own full backup"],
        );
        cut(backup.file("full", 5));
        backup.refuses(&[], &["full/00000000000000000018", "no earlier moment"]);
    }
}

/// Writes the log file that ends at entry 26 again, as a sound file.
fn rewrite(backup: &Backup, change: impl Fn(&mut LogRecord)) {
    let archive = Archive::open(&BucketAccess::new(backup.url())).unwrap();
    let generation = archive.generations(CLUSTER).unwrap()[0];
    let file = archive.logs_from(generation, 26).unwrap()[0];
    let mut records = archive.fetch_log(file).records().unwrap();
    records.iter_mut().for_each(change);
    fs::remove_file(backup.file("log", 26)).unwrap();
    archive.write_log(generation, &records).unwrap();
}

#[test]
fn a_replay_must_lead_to_the_state_that_the_cluster_had() {
    let backup = Backup::unpack("plain");
    rewrite(&backup, |record| record.after.as_mut().unwrap().hash ^= 1);
    backup.ends_at(9, "but the cluster has recorded revision 10");
    rewrite(&backup, |record| record.payload = vec![0xff; 9].into());
    backup.ends_at(9, "cannot be applied");
    rewrite(&backup, |record| record.level = 200);
    backup.ends_at(9, "level 200");
}

#[test]
fn a_wrong_clock_stops_only_a_restore_to_its_own_time() {
    for wrong in ["2026-01-01T00:00:00Z", "2036-01-01T00:00:00Z"] {
        let backup = Backup::unpack("plain");
        rewrite(&backup, |record| record.time = wrong.parse().unwrap());
        for (time, revision) in [("14", "revision 6"), ("23.704", "revision 11")] {
            let flag = format!("--to-time=2026-12-28T04:40:{time}Z");
            assert_has(&backup.run("verify", &[&flag]).unwrap(), &[revision]);
        }
        backup.refuses(&["--to-time", wrong], &[]);
    }
}

#[test]
fn a_wrong_key_is_named_and_not_shown() {
    let backup = Backup::unpack("encrypted");
    let (right, wrong) = (
        fs::read_to_string(backup.path("key")).unwrap(),
        "Pw8nB2xYc5LdR1tKf7VhM4sGz9QjE3uAo6iN0bT+/WI=",
    );
    assert_has(
        &ferroctl(&["backup", "verify", &backup.url()]).unwrap_err(),
        &["give --backup-key-file"],
    );
    fs::write(backup.path("key"), wrong).unwrap();
    backup.refuses(&[], &["a key that is not in --backup-key-file"]);
    assert!(!backup.run("verify", &[]).unwrap_err().contains(wrong));
    fs::write(backup.path("key"), format!("{wrong}\r\n{right}")).unwrap();
    backup.run("verify", &[]).unwrap();
}

#[test]
fn a_cluster_that_has_begun_again_without_its_data_is_not_chosen() {
    let backup = Backup::unpack("plain");
    let archive = Archive::open(&BucketAccess::new(backup.url())).unwrap();
    let mut generation = archive.generations(CLUSTER).unwrap()[0];
    let mut empty = archive.full_backups(generation).unwrap()[0];
    let (mut reader, mut buffer) = (archive.read_full(empty).unwrap(), [0; 4096]);
    (generation.number, empty.end.time) = (2, "2026-12-29T00:00:00Z".parse().unwrap());
    let mut writer = archive.write_full(generation, empty.end, 0).unwrap();
    while let length @ 1.. = reader.read(&mut buffer).unwrap() {
        writer.write(&buffer[..length]).unwrap();
    }
    writer.finish().unwrap();
    for flags in [&[][..], &["--to-revision=1"], &["--to-revision=2"]] {
        backup.refuses(
            flags,
            &["choose one", "--generation 1: ", "--generation 2: "],
        );
    }
    for flag in ["--generation=1", "--to-time=2026-12-28T04:40:23.704Z"] {
        assert_has(
            &backup.run("verify", &[flag]).unwrap(),
            &["generation 1: 5 keys"],
        );
    }
    assert_has(
        &backup.run("retire", &[]).unwrap_err(),
        &["--generation or --branch"],
    );
    backup.run("retire", &["--generation=2"]).unwrap();
    assert_has(
        &backup.run("verify", &[]).unwrap(),
        &["generation 1: 5 keys"],
    );
    assert_has(
        &backup.run("retire", &["--generation=1"]).unwrap_err(),
        &["the only line"],
    );
}

#[test]
fn a_standby_keeps_its_last_good_state_at_a_wrong_entry() {
    let backup = Backup::unpack("plain");
    rewrite(&backup, |record| record.after.as_mut().unwrap().hash ^= 1);
    let archive = Archive::open(&BucketAccess::new(backup.url())).unwrap();
    let source = ClusterBackup::new(archive, CLUSTER, None);
    let mut replay = Replay::to(
        source,
        Target::Revision(7),
        Arc::new(Memory::new()),
        &mut |_, _| {},
    )
    .unwrap();
    for is_thorough in [false, false, true] {
        let behind;
        (replay, behind) = replay.catch_up(is_thorough).unwrap();
        assert_has(
            &behind.unwrap().to_string(),
            &["but the cluster has recorded"],
        );
        assert_eq!(replay.views().unwrap().load().revision(), 9);
    }
}

#[test]
fn the_place_must_have_one_cluster_or_be_told_which() {
    let backup = Backup::unpack("plain");
    let list = |dir: &str| {
        ferroctl(&["backup", "list", &format!("file://{}", backup.path(dir))]).unwrap_err()
    };
    assert_has(&list("out"), &["no backup at this URL"]);
    assert_has(&list("missing"), &["No such file"]);
    let other = backup.path("plain/00000000000000c2");
    fs::rename(backup.path(&format!("encrypted/{CLUSTER:x}")), other).unwrap();
    backup.refuses(
        &[],
        &[
            "several clusters",
            "--cluster-id c2:",
            "ferroctl backup retire",
        ],
    );
    backup.refuses(&["--cluster-id=c3"], &["no backup of cluster c3"]);
    backup.refuses(&["--cluster-id="], &["is no ID"]);
    for id in [
        format!("{CLUSTER:x}"),
        format!("{CLUSTER:#X}"),
        CLUSTER.to_string(),
    ] {
        backup.run("verify", &["--cluster-id", &id]).unwrap();
    }
    let occupied = backup.run(
        "restore",
        &[
            "--cluster-id=cdf818194e3a8c32",
            "--data-dir",
            &backup.path("plain"),
        ],
    );
    assert_has(&occupied.unwrap_err(), &["not empty"]);
}

#[test]
fn a_variable_names_the_key_file_unless_the_flag_does() {
    let backup = Backup::unpack("encrypted");
    let verify = |more: &[&str]| {
        let key = ("FERROCTL_BACKUP_KEY_FILE".into(), backup.path("key").into());
        let url = backup.url();
        let words = [&["backup", "verify", &url], more].concat();
        ferroctl_with(Environment::new([key]), &[], &words)
    };
    assert_has(&verify(&[]).unwrap(), &["Verified revision 11"]);
    let refusal = verify(&["--backup-key-file=other.key"]).unwrap_err();
    assert_has(&refusal, &["other.key"]);
}

#[test]
fn a_file_is_restored_from_standard_input_only_if_it_is_whole() {
    let backup = Backup::unpack("plain");
    backup.run("export", &[&backup.path("file")]).unwrap();
    let (file, dir) = (fs::read(backup.path("file")).unwrap(), backup.path("new"));
    let words = ["snapshot", "restore", "-", "--data-dir", &dir];
    let restore = |input: &[u8]| ferroctl_with(Environment::default(), input, &words);
    assert_has(&restore(&[]).unwrap_err(), &["standard input is empty"]);
    restore(&file[..file.len() - 32]).unwrap_err();
    restore(&file[..file.len() / 2]).unwrap_err();
    assert!(!Path::new(&dir).exists());
    restore(&file).unwrap();
    assert_has(
        &ferroctl(&["snapshot", "status", &dir]).unwrap(),
        &[", 11, "],
    );
}

#[test]
fn a_directory_stands_for_the_newest_backup_of_its_only_cluster() {
    let backup = Backup::unpack("plain");
    let path = |name: &str| backup.path(&format!("out/ferrod-{name}"));
    backup
        .run("export", &[&path("c1-20261219T030000Z.db")])
        .unwrap();
    for other in ["c1-20261218T030000Z.db", "c1-a7.part", "c1-copy.db"] {
        fs::write(path(other), "").unwrap();
    }
    let status = || ferroctl(&["snapshot", "status", &backup.path("out")]);
    assert_has(&status().unwrap(), &["c1-20261219T030000Z.db", ", 11, "]);
    fs::write(path("c2-20261220T030000Z.db"), "").unwrap();
    assert_has(
        &status().unwrap_err(),
        &["several clusters", "c1-20261219", "c2-20261220"],
    );
}

#[test]
fn no_file_and_no_completed_directory_is_replaced() {
    let backup = Backup::unpack("encrypted");
    let refusal = backup.run("export", &[&backup.path("key")]).unwrap_err();
    assert_has(&refusal, &["exists already"]);
    let dir = format!("--data-dir={}", backup.path("standby"));
    backup.run("restore", &[&dir]).unwrap();
    let refusal = backup.run("restore", &[&dir, "--follow"]).unwrap_err();
    assert_has(&refusal, &["not empty", "cannot follow again"]);
    let pinned = backup.run("restore", &[&dir, "--follow", "--generation=1"]);
    assert_has(&pinned.unwrap_err(), &["give only --branch"]);
}

#[test]
fn the_note_of_a_refused_start_stays_until_a_restore_succeeds() {
    let backup = Backup::unpack("plain");
    let dir = format!("--data-dir={}", backup.path("refused"));
    let member = PathBuf::from(backup.path("refused/member"));
    fs::create_dir_all(&member).unwrap();
    for name in ["other-cluster", "other-cluster.tmp", "identity"] {
        fs::write(member.join(name), "").unwrap();
    }
    assert_has(&backup.run("restore", &[&dir]).unwrap_err(), &["not empty"]);
    fs::remove_file(member.join("identity")).unwrap();
    assert_has(
        &backup
            .run("restore", &[&dir, "--to-revision=12"])
            .unwrap_err(),
        &["outside"],
    );
    assert!(member.join("other-cluster").exists());
    backup.run("restore", &[&dir]).unwrap();
    assert!(!member.join("other-cluster").exists());
}

/// A member restarts after revision 2, and a copy of it forks after 3. The original reaches 5, and is
/// restored to 4. That cluster reaches 6, and then turns authentication on.
#[test]
fn format_2_has_its_descent_and_restores_each_branch() {
    let backup = Backup::of_format(2, "encrypted");
    assert_has(
        &ferroctl(&["backup", "list", &backup.url()]).unwrap(),
        &[
            "branch 79914b3e, retired, began without a parent, forked after revision 3",
            "branch 56d00079, current, began with a restore from revision 4 of generation 1",
        ],
    );
    backup.refuses(
        &[],
        &["--branch 453bdbf2", "3 keys", "--generation 2", "5 keys"],
    );
    backup.refuses(
        &["--generation=1"],
        &["--branch 453bdbf2", "--branch 79914b3e"],
    );
    backup.refuses(&["--branch=7"], &["no branch 00000007"]);
    backup.refuses(&["--branch=main"], &["hexadecimal"]);
    for (flag, found) in [
        ("--to-revision=3", "generation 1: 2 keys"),
        ("--branch=453bdbf2", "generation 1: 3 keys"),
        ("--branch=79914b3e", "generation 1: 4 keys"),
        ("--generation=2", "generation 2: 5 keys"),
    ] {
        assert_has(&backup.run("verify", &[flag]).unwrap(), &[found]);
    }
    backup.run("retire", &["--branch=453bdbf2"]).unwrap();
    assert_has(
        &backup.run("verify", &["--to-revision=5"]).unwrap(),
        &["generation 1 has revision 5 too", "generation 2: 4 keys"],
    );
}

/// The same bucket, after an operator has retired both branches of generation 1.
#[test]
fn format_3_tells_an_operator_from_a_restore() {
    let backup = Backup::of_format(2, "encrypted");
    backup.run("retire", &["--branch=453bdbf2"]).unwrap();
    assert_has(
        &backup.run("verify", &[]).unwrap(),
        &["Warning", "use --branch 79914b3e"],
    );
    let said = Backup::of_format(3, "encrypted")
        .run("verify", &[])
        .unwrap();
    assert!(
        said.contains("generation 2: 5 keys") && !said.contains("Warning"),
        "{said}"
    );
}

#[test]
fn a_revision_warns_of_the_changes_of_users_that_it_leaves_out() {
    let backup = Backup::of_format(2, "encrypted");
    let verify = |flags: &str| {
        backup.run(
            "verify",
            &flags
                .split(' ')
                .chain(["--generation=2"])
                .collect::<Vec<_>>(),
        )
    };
    let advice = "--to-time 2026-12-29T01:10:04.217Z";
    assert_has(
        &verify("--to-revision 6").unwrap(),
        &["leaves out changes of users", "and 2 entries", advice],
    );
    assert_has(
        &verify("--to-time 2027-01-01T00:00:00Z").unwrap_err(),
        &[advice],
    );
    assert_has(&verify(advice).unwrap(), &["and 4 entries"]);
    assert!(!verify("--to-revision 5").unwrap().contains("users"));
}

#[test]
fn a_file_that_follows_another_state_is_not_applied() {
    let backup = Backup::unpack("plain");
    let archive = Archive::open(&BucketAccess::new(backup.url())).unwrap();
    let descent = archive.descent(CLUSTER).unwrap();
    let mut folder = descent.folders()[0];
    let mut record = archive
        .fetch_log(descent.last_log(folder).unwrap())
        .records()
        .unwrap()
        .pop()
        .unwrap();
    let origin = TurnOrigin {
        writer: 1,
        time: record.time,
        beginning: descent.beginning(folder),
        follows: Some(descent.log_end(folder)),
        absorbs: Vec::new(),
        rivals: Vec::new(),
        interval: Duration::ZERO,
        age: Duration::ZERO,
    };
    folder.nonce ^= 1;
    record.index += 1;
    record.time += Duration::from_secs(1);
    record.after.as_mut().unwrap().hash ^= 1;
    TurnWriter::new(archive, folder, origin, record.after, Vec::new())
        .write_log(&[record], 5)
        .unwrap();
    backup.ends_at(11, "continues another history");
}
