//! Converts directories in place and back, with a kill at every step. No etcd runs here.

use std::collections::BTreeMap;

use bytes::Bytes;
use ferrod_bolt::writer::{FilePlanner, FileWriter};
use ferrod_datadir::{DataDir, is_etcds, tool_backend_options};
use ferrod_mvcc::KeySpaceOptions;
use ferrod_mvcc::backend::{Backend as _, Lmdb, Op, WriteBatch};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{InternalRaftRequest, LeaseGrantRequest, RequestHeader};
use ferrod_proto::membershippb::ClusterVersionSetRequest;
use ferrod_proto::mvccpb::KeyValue;
use ferrod_raftlog::EntryKind;
use ferrod_store::Store;
use prost::Message as _;
use tempfile::TempDir;

use crate::etcd_directory::*;
use crate::{ConversionStep, EtcdMember, ToEtcd, resume, to_etcd};

const IDENTITY: Identity = Identity {
    cluster: 7,
    member: 1,
};
const APPLIED: u64 = 10;
const HARD_STATE: HardState = HardState {
    term: Term(5),
    vote: MemberId(2),
    commit: LogIndex(APPLIED),
};

/// What a stopped etcd has.
struct Etcd {
    version: &'static str,
    voters: u64,
    /// That of its only key, which is never granted.
    lease: i64,
    value: Bytes,
    unapplied: Vec<Request>,
    /// Relative to the folder of the test.
    wal_dir: Option<&'static str>,
}

impl Default for Etcd {
    fn default() -> Etcd {
        Etcd {
            version: "3.6.0",
            voters: 3,
            lease: 0,
            value: "value".into(),
            unapplied: vec![Request::LeaseGrant(LeaseGrantRequest { ttl: 60, id: 9 })],
            wal_dir: None,
        }
    }
}

impl Etcd {
    fn dirs(&self, folder: &Path) -> Directories {
        Directories {
            data_dir: folder.join("data"),
            wal_dir: self.wal_dir.map(|name| folder.join(name)),
        }
    }

    fn entries(&self) -> Vec<Entry> {
        let entry = |(index, request): (u64, &Request)| Entry {
            index: LogIndex(index),
            term: Term(4),
            kind: EntryKind::Normal,
            payload: InternalRaftRequest {
                header: Some(RequestHeader::default()),
                request: Some(request.clone()),
                id: 0,
            }
            .encode_to_vec()
            .into(),
        };
        (APPLIED + 1..).zip(&self.unapplied).map(entry).collect()
    }

    fn key_row(&self) -> (Vec<u8>, Vec<u8>) {
        let key = [&2_u64.to_be_bytes()[..], b"_", &[0; 8]].concat();
        let value = KeyValue {
            key: "the-key".into(),
            create_revision: 2,
            mod_revision: 2,
            version: 1,
            value: self.value.clone(),
            lease: self.lease,
        };
        (key, value.encode_to_vec())
    }

    fn database(&self) -> Vec<u8> {
        let member = |id| {
            let json = format!(r#"{{"id":{id},"peerURLs":["http://m{id}:2380"],"name":"m{id}"}}"#);
            (format!("{id:x}").into_bytes(), json.into_bytes())
        };
        let row = |key: &str, value: &[u8]| (key.as_bytes().to_vec(), value.to_vec());
        let meta = vec![
            row("consistent_index", &APPLIED.to_be_bytes()),
            row("storageVersion", self.version.as_bytes()),
            row("term", &3_u64.to_be_bytes()),
        ];
        let buckets = [
            (
                "cluster",
                vec![row("clusterVersion", self.version.as_bytes())],
            ),
            ("key", vec![self.key_row()]),
            ("members", (1..=self.voters).map(member).collect()),
            ("meta", meta),
        ];
        let mut planner = FilePlanner::begin();
        for (name, rows) in &buckets {
            for (key, value) in rows {
                planner.row(key, value.len()).unwrap();
            }
            planner.end_bucket(name.as_bytes()).unwrap();
        }
        let mut writer = FileWriter::new(planner.finish().unwrap());
        for (name, rows) in &buckets {
            for (key, value) in rows {
                writer.row(key, value).unwrap();
            }
            writer.end_bucket(name.as_bytes()).unwrap();
        }
        writer.finish().unwrap();
        writer.output().to_vec()
    }

    fn write(&self) -> (TempDir, Directories) {
        let folder = tempfile::tempdir().unwrap();
        let dirs = self.dirs(folder.path());
        let snap_dir = layout::etcd_snap_dir(&dirs.member_dir());
        fs::create_dir_all(&snap_dir).unwrap();
        fs::create_dir_all(dirs.wal_dir()).unwrap();
        fs::write(snap_dir.join("db"), self.database()).unwrap();
        let snapshot = SnapshotMeta {
            index: LogIndex(APPLIED),
            term: Term(3),
            conf: ConfState::new((1..=self.voters).map(MemberId).collect(), Vec::new()),
        };
        let (name, bytes) = snap_file::encode(&snapshot, Bytes::new());
        fs::write(snap_dir.join(name), bytes).unwrap();
        let mut log = Vec::new();
        etcd_log::writer::write(&mut log, IDENTITY, &snapshot, &self.entries(), HARD_STATE)
            .unwrap();
        fs::write(dirs.wal_dir().join(etcd_log::writer::FILE_NAME), log).unwrap();
        fs::write(dirs.wal_dir().join("0.tmp"), "").unwrap();
        for name in [layout::BOOTS, layout::MET] {
            fs::write(
                dirs.member_dir().join(name),
                format!("ferrod {name} 1 kept"),
            )
            .unwrap();
        }
        (folder, dirs)
    }

    fn converted(&self) -> (TempDir, Directories) {
        let (folder, dirs) = self.write();
        start(&dirs).unwrap();
        (folder, dirs)
    }

    /// The directory is etcd's, with everything that this member had.
    fn check_etcds(&self, dirs: &Directories) {
        assert!(is_etcds(dirs).unwrap() && !ferrod_datadir::is_initialized(dirs).unwrap());
        let log = etcd_log::read(&dirs.wal_dir(), LogIndex(APPLIED)).unwrap();
        let found = (log.identity, log.hard_state, log.entries);
        assert_eq!(found, (Some(IDENTITY), HARD_STATE, self.entries()));
        let path = layout::etcd_database(&dirs.member_dir());
        let database = ferrod_bolt::Database::open(&path).unwrap();
        let keys = database.bucket(b"key").unwrap().unwrap();
        let rows: Vec<_> = keys.entries().map(Result::unwrap).collect();
        let (key, value) = self.key_row();
        assert_eq!(rows, [(key.into(), value.into())]);
        assert_eq!(
            EtcdDatabase::open(&path).unwrap().applied(),
            (APPLIED, Some(3))
        );
        check_counts_of_starts(dirs);
    }

    /// The directory is ferrod's, with everything that this member had.
    fn check_ferrods(&self, dirs: &Directories) {
        let claimed = DataDir::claim(dirs, false).unwrap();
        let (identity, log) = crate::ferrod_member::read_log(dirs).unwrap();
        let found = (identity, log.hard_state(), log.entries());
        assert_eq!(found, (IDENTITY, HARD_STATE, &self.entries()[..]));
        let backend = Arc::new(Lmdb::open(&claimed.backend, tool_backend_options()).unwrap());
        let (mut store, _flusher) = Store::open(backend, KeySpaceOptions::default()).unwrap();
        assert_eq!((store.applied().index, store.revision()), (APPLIED, 2));
        assert_eq!(store.conf_state().unwrap().voters.len() as u64, self.voters);
        assert_eq!(store.cluster().level(), ClusterLevel::ETCD_PEERS);
        let level = fs::read_to_string(dirs.member_dir().join(layout::LEVEL)).unwrap();
        assert!(level.contains(r#""level": 4"#), "{level}");
        check_counts_of_starts(dirs);
    }
}

fn check_counts_of_starts(dirs: &Directories) {
    for name in [layout::BOOTS, layout::MET] {
        let text = fs::read_to_string(dirs.member_dir().join(name)).unwrap();
        assert!(text.ends_with("kept"));
    }
}

/// What the server does first.
fn start(dirs: &Directories) -> Result<(), Error> {
    resume(dirs, &mut |_| {})?;
    match is_etcds(dirs)? {
        true => EtcdMember::read(dirs)?.convert(None, &mut |_| {}),
        false => Ok(()),
    }
}

/// All files below a folder with their bytes, except for locks.
fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for path in fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path())
    {
        if path.is_dir() {
            found.extend(files(&path));
            found.insert(path, Vec::new());
        } else if !path.ends_with(layout::LOCK_FILE) {
            found.insert(path.clone(), fs::read(path).unwrap());
        }
    }
    found
}

/// How many logs of etcd and of ferrod there are below a folder.
fn logs(folder: &Path) -> [usize; 2] {
    let paths: Vec<PathBuf> = files(folder).into_keys().collect();
    [etcd_log::writer::FILE_NAME, "0000000000000001.wal"]
        .map(|name| paths.iter().filter(|path| path.ends_with(name)).count())
}

/// Starts no program: a child process would hold the locks of other tests for a moment.
fn copy(folder: &Path) -> TempDir {
    let copy = tempfile::tempdir().unwrap();
    for (path, bytes) in files(folder) {
        let to = copy.path().join(path.strip_prefix(folder).unwrap());
        match path.is_dir() {
            true => fs::create_dir(to).unwrap(),
            false => fs::write(to, bytes).unwrap(),
        }
    }
    copy
}

/// What a kill would leave after each step of `convert`.
fn remains(folder: &Path, convert: impl FnOnce(&mut dyn FnMut(ConversionStep))) -> Vec<TempDir> {
    let mut copies = Vec::new();
    convert(&mut |_| copies.push(copy(folder)));
    assert!(copies.len() > 12);
    copies
}

/// etcd finds its whole state or stops, ferrod starts, and the way back works.
fn check_remains(etcd: &Etcd, remains: &Path) {
    let dirs = etcd.dirs(remains);
    let keeps_etcd_out = dirs.data_dir.join(layout::CONVERSION_GUARD).exists()
        || ferrod_datadir::internal::is_placeholder(&layout::etcd_database(&dirs.member_dir()));
    if !keeps_etcd_out {
        etcd.check_etcds(&dirs);
    }
    let other = copy(remains);
    start(&dirs).unwrap();
    etcd.check_ferrods(&dirs);
    assert_eq!(logs(remains), [0, 1]);
    assert!(dirs.member_dir().join(layout::ETCD_BACKUP).is_file());

    let dirs = etcd.dirs(other.path());
    to_etcd(&dirs, "3.6", &mut |_| {}).unwrap();
    etcd.check_etcds(&dirs);
    assert_eq!(logs(other.path()), [1, 0]);
    assert!(!dirs.data_dir.join(layout::CONVERSION_GUARD).exists() && !dirs.backend_dir().exists());
}

fn kill_everywhere(wal_dir: Option<&'static str>) {
    let etcd = Etcd {
        wal_dir,
        ..Etcd::default()
    };
    let (folder, dirs) = etcd.write();
    let member = EtcdMember::read(&dirs).unwrap();
    let mut all = remains(folder.path(), |step| member.convert(None, step).unwrap());
    etcd.check_ferrods(&dirs);
    all.extend(remains(folder.path(), |step| {
        assert_eq!(to_etcd(&dirs, "3.6", step).unwrap(), ToEtcd::Converted);
    }));
    etcd.check_etcds(&dirs);
    for remains in all {
        check_remains(&etcd, remains.path());
    }
}

#[test]
fn a_kill_at_any_step_loses_nothing() {
    kill_everywhere(None);
}

#[test]
fn a_kill_at_any_step_loses_nothing_with_a_log_directory() {
    kill_everywhere(Some("wal"));
}

/// Runs what must fail, and change no file.
fn refusal<T>(folder: &TempDir, run: impl FnOnce() -> Result<T, Error>) -> String {
    // The lock of LMDB changes whenever it is opened.
    let data = || {
        let mut all = files(folder.path());
        all.retain(|path, _| !path.ends_with("lock.mdb"));
        all
    };
    let before = data();
    let error = run().map(drop).unwrap_err();
    let text = ferrod_logging::error_chain(&error);
    let after = data();
    assert_eq!(
        before.keys().collect::<Vec<_>>(),
        after.keys().collect::<Vec<_>>(),
        "{text}"
    );
    assert!(before == after, "{text}");
    text
}

#[test]
fn a_refused_conversion_leaves_etcds_files() {
    let version = |version| Etcd {
        version,
        ..Etcd::default()
    };
    let missing_lease = Etcd {
        lease: 0xabc,
        ..Etcd::default()
    };
    for (etcd, quota, reason) in [
        (version("3.5.0"), None, "ferroctl migrate --data-dir"),
        (version("3.0.0"), None, "not agreed on a version"),
        (version("3.8.0"), None, "newer than this ferrod"),
        (missing_lease, None, "the-key"),
        (Etcd::default(), Some(1), "--quota-backend-bytes"),
    ] {
        let (folder, dirs) = etcd.write();
        let text = refusal(&folder, || {
            EtcdMember::read(&dirs)?.convert(quota, &mut |_| {})
        });
        assert!(text.contains(reason), "{text}");
    }
    let refused = crate::check_space(Path::new("."), 1 << 60).unwrap_err();
    assert!(refused.to_string().contains("of free space"), "{refused}");
}

#[test]
fn a_failed_move_is_undone() {
    let etcd = Etcd::default();
    let (folder, dirs) = etcd.write();
    // The files of `member` have been moved when those of the log cannot be.
    let old = dirs.wal_dir().join(layout::CONVERTING_LOG).join("old");
    let mut obstruct = |_| {
        if dirs.data_dir.join(layout::CONVERSION_GUARD).exists() {
            let _removed = fs::remove_dir(&old);
        }
    };
    let text = refusal(&folder, || {
        EtcdMember::read(&dirs)?.convert(None, &mut obstruct)
    });
    assert!(text.starts_with("rename "), "{text}");
}

#[test]
fn an_interrupted_conversion_needs_the_same_log_directory() {
    let etcd = Etcd {
        wal_dir: Some("wal"),
        ..Etcd::default()
    };
    let (folder, dirs) = etcd.write();
    let member = EtcdMember::read(&dirs).unwrap();
    let mut all = remains(folder.path(), |step| member.convert(None, step).unwrap());
    all.retain(|copy| {
        copy.path()
            .join("data")
            .join(layout::CONVERSION_GUARD)
            .exists()
    });
    assert!(all.len() > 4);
    for copy in all {
        let without = Etcd::default().dirs(copy.path());
        let text = refusal(&copy, || start(&without));
        assert!(text.contains("the same --wal-dir"), "{text}");
        refusal(&copy, || Ok(DataDir::claim(&without, false)?));
    }
}

#[test]
fn files_of_the_operator_stay() {
    let (folder, dirs) = Etcd::default().write();
    for name in ["notes", "snap/mine.db", "wal/notes"] {
        fs::write(dirs.member_dir().join(name), "mine").unwrap();
    }
    start(&dirs).unwrap();
    to_etcd(&dirs, "3.7", &mut |_| {}).unwrap();
    let mine = files(folder.path()).into_values();
    assert_eq!(mine.filter(|bytes| bytes == b"mine").count(), 3);
}

#[test]
fn a_directory_of_a_newer_etcd_is_not_called_ready() {
    let newer = Etcd {
        version: "3.7.0",
        ..Etcd::default()
    };
    let (folder, dirs) = newer.write();
    let text = refusal(&folder, || to_etcd(&dirs, "3.6", &mut |_| {}));
    assert!(text.contains("downgrade enable 3.6"), "{text}");
}

#[test]
fn data_of_the_v2_proxy_are_named_before_the_copy() {
    let (folder, dirs) = Etcd::default().write();
    let proxy = dirs.data_dir.join(layout::CONVERSION_GUARD);
    fs::create_dir(&proxy).unwrap();
    fs::write(proxy.join("cluster"), "{}").unwrap();
    let text = refusal(&folder, || start(&dirs));
    assert!(text.contains("move it away"), "{text}");
}

#[test]
fn the_way_back_is_harmless_when_repeated() {
    let (folder, dirs) = Etcd::default().converted();
    let back = |dirs: &Directories| to_etcd(dirs, "3.6", &mut |_| {});
    assert_eq!(back(&dirs).unwrap(), ToEtcd::Converted);
    let before = files(folder.path());
    assert_eq!(back(&dirs).unwrap(), ToEtcd::WasEtcds);
    assert!(before == files(folder.path()));
    let snapshot = snap_file::last_snapshot(&dirs.member_dir().join("snap"), LogIndex(APPLIED));
    let store = String::from_utf8(snapshot.unwrap().store.into()).unwrap();
    assert!(store.contains("/0/members/3/attributes"), "{store}");

    let at = |data_dir: PathBuf| Directories {
        data_dir,
        wal_dir: None,
    };
    let new = folder.path().join("new");
    assert!(back(&at(new.clone())).is_err());
    fs::create_dir_all(new.join(layout::LOST_AND_FOUND)).unwrap();
    assert_eq!(back(&at(new)).unwrap(), ToEtcd::WasEmpty);
    assert!(back(&at(folder.path().to_owned())).is_err());
}

#[test]
fn the_target_must_not_be_below_the_cluster_version() {
    let set = |ver: &str| Request::ClusterVersionSet(ClusterVersionSetRequest { ver: ver.into() });
    for (version, unapplied, advice) in [
        ("3.7.0", vec![], "downgrade enable 3.6"),
        ("3.6.0", vec![set("3.7.0")], "downgrade enable 3.6"),
        ("3.7.0", vec![set("3.6.0")], "start ferrod once more"),
    ] {
        let etcd = Etcd {
            version,
            unapplied,
            ..Etcd::default()
        };
        let (folder, dirs) = etcd.converted();
        etcd.check_ferrods(&dirs);
        let text = refusal(&folder, || to_etcd(&dirs, "3.6", &mut |_| {}));
        assert!(text.contains(advice), "{text}");
        let text = refusal(&folder, || to_etcd(&dirs, "3.5", &mut |_| {}));
        assert!(text.contains("must be 3.6 or 3.7"), "{text}");
        to_etcd(&dirs, "3.7", &mut |_| {}).unwrap();
        etcd.check_etcds(&dirs);
    }
}

#[test]
fn below_level_4_only_a_sole_member_with_nothing_to_apply_goes_back() {
    let grant = Etcd::default().unapplied;
    for (voters, unapplied, refused) in [
        (3, vec![], Some("--max-cluster-level")),
        (1, grant, Some("start ferrod once more")),
        (1, vec![], None),
    ] {
        let etcd = Etcd {
            voters,
            unapplied,
            ..Etcd::default()
        };
        let (_folder, dirs) = etcd.converted();
        let backend = Lmdb::open(&dirs.backend_dir(), tool_backend_options()).unwrap();
        let mut batch = WriteBatch::default();
        batch.ops.push(Op::Put {
            bucket: Bucket::Meta,
            key: LEVEL_KEY.to_vec(),
            value: "3".into(),
        });
        backend.commit(&batch).unwrap();
        drop(backend);
        match (to_etcd(&dirs, "3.7", &mut |_| {}), refused) {
            (Ok(_), None) => etcd.check_etcds(&dirs),
            (Err(error), Some(advice)) => assert!(error.to_string().contains(advice), "{error}"),
            (outcome, _) => panic!("{voters} voters: {outcome:?}"),
        }
    }
}

#[test]
fn a_member_that_runs_or_doubts_its_data_does_not_go_back() {
    let (folder, dirs) = Etcd::default().converted();
    let back = || refusal(&folder, || to_etcd(&dirs, "3.7", &mut |_| {}));
    let running = DataDir::claim(&dirs, false).unwrap();
    assert!(back().contains("another process"));
    drop(running);
    for marker in [
        layout::RECOVERING,
        layout::REPLACING,
        layout::UNCONFIRMED,
        "newcomer",
    ] {
        let path = dirs.member_dir().join(marker);
        fs::write(&path, "").unwrap();
        assert!(back().contains("not been found equal"), "{marker}");
        fs::remove_file(path).unwrap();
    }
}

#[test]
fn a_migration_of_all_members_has_the_same_level_and_keeps_the_counts_of_starts() {
    let etcd = Etcd::default();
    let (_folder, dirs) = etcd.write();
    migrate(&dirs, &mut |_, _| {}).unwrap();
    etcd.check_ferrods(&dirs);
}

#[test]
fn the_start_after_a_large_conversion_does_not_read_all_rows_again() {
    let etcd = Etcd {
        value: vec![0; 64 << 20].into(),
        ..Etcd::default()
    };
    let (_folder, dirs) = etcd.converted();
    let backend = Arc::new(Lmdb::open(&dirs.backend_dir(), tool_backend_options()).unwrap());
    let (mut store, _flusher) = Store::open(backend, KeySpaceOptions::default()).unwrap();
    assert!(store.keyspace().has_resumed().unwrap());
}
