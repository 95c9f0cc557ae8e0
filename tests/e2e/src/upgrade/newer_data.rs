//! A member meets what only a newer version writes. It has peers from which it could recover, but must
//! not take it for damage.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use ferrod_env::RealDisk;
use ferrod_harness::member_files::member_dir;
use ferrod_harness::{Cluster, run_test};
use ferrod_node::{DurableLog, Entry, EntryKind, HardState, LogBatch, LogIndex, ReadyNumber};
use ferrod_proto::etcdserverpb::InternalRaftRequest;
use ferrod_store::ClusterLevel;
use ferrod_wal::{Batch, Wal, WalOptions};
use prost::Message as _;

use super::stops_and_touches_nothing;

const NEXT: ClusterLevel = ClusterLevel(ClusterLevel::SUPPORTED.0 + 1);

/// Changes the directory `member`.
type Change = fn(&Path) -> Result<()>;

const CHANGES: [(&str, Change); 8] = [
    ("a higher level", |dir| {
        write_state_file(dir, "level", 1, &format!(r#"{{"level":{NEXT}}}"#))
    }),
    ("a count of starts of version 2", |dir| {
        write_state_file(dir, "boots", 2, "{}")
    }),
    ("a marker of version 2", |dir| {
        write_state_file(dir, "recovering", 2, "{}")
    }),
    ("a database of format 4", |dir| {
        Ok(fs::write(
            dir.join("db/1/FORMAT"),
            "ferrod-mvcc generation, format 4\n",
        )?)
    }),
    ("a record of a new kind", append_record),
    // The id, and an empty message in field 12.
    ("a request of a new kind", |dir| {
        append_entry(dir, EntryKind::Normal, b"\x08\x07\x62\x00")
    }),
    // Kind 9 for member 1.
    ("a membership change of a new kind", |dir| {
        append_entry(dir, EntryKind::ConfChange, b"\x10\x09\x18\x01")
    }),
    ("an entry that raises the level", |dir| {
        let entry = InternalRaftRequest {
            request: Some(NEXT.to_request()),
            ..InternalRaftRequest::default()
        };
        append_entry(dir, EntryKind::Normal, &entry.encode_to_vec())
    }),
];

/// Tries each of these on a stopped member of three.
///
/// # Errors
/// If it starts, does not say why not, or changes a file.
pub fn stops_the_member(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(binary, folder, 3).await?;
        cluster.put(0, "key", "value").await?;
        cluster.stop(0).await?;
        let (dir, original) = (member_dir(cluster.setup(0)), folder.join("original"));
        fs::rename(&dir, &original)?;
        for (what, change) in CHANGES {
            ensure!(
                Command::new("cp")
                    .arg("-a")
                    .args([&original, &dir])
                    .status()?
                    .success(),
                "copy"
            );
            change(&dir)?;
            let stops =
                stops_and_touches_nothing(cluster.setup(0), "a newer version of ferrod wrote");
            stops.await.context(what)?;
            fs::remove_dir_all(&dir)?;
        }
        fs::rename(&original, &dir)?;
        cluster.restart(0).await?;
        cluster.check_same_data().await
    })
}

fn write_state_file(dir: &Path, name: &str, version: u32, json: &str) -> Result<()> {
    let sum = crc32c::crc32c(json.as_bytes());
    Ok(fs::write(
        dir.join(name),
        format!("ferrod {name} {version} {sum:08x}\n{json}"),
    )?)
}

fn append_record(dir: &Path) -> Result<()> {
    let (mut wal, _) = Wal::open(
        Arc::new(RealDisk),
        &dir.join("wal"),
        WalOptions::default(),
        None,
    )?;
    let mut batch = Batch::default();
    batch.push_with(9, |out| out.extend(b"new"));
    wal.append(&mut batch, |_| {})?;
    wal.sync()?;
    wal.sync_idle()?;
    Ok(())
}

/// Appends a committed entry.
fn append_entry(dir: &Path, kind: EntryKind, payload: &[u8]) -> Result<()> {
    let (mut log, opened) = DurableLog::open(
        Arc::new(RealDisk),
        &dir.join("wal"),
        WalOptions::default(),
        None,
    )?;
    let (state, index) = (
        opened.recovered.hard_state(),
        LogIndex(opened.recovered.last().0 + 1),
    );
    let entry = Entry {
        index,
        term: state.term,
        kind,
        payload: payload.to_vec().into(),
    };
    log.write(&[LogBatch {
        number: ReadyNumber(0),
        snapshot: None,
        entries: vec![entry],
        hard_state: Some(HardState {
            commit: index,
            ..state
        }),
        sync: true,
    }])?;
    Ok(log.sync_idle()?)
}
