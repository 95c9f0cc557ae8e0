//! The number of keys does not matter for memory.

use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_client::KeyRange;
use ferrod_client::proto::RangeRequest;
use ferrod_harness::clock::now;
use ferrod_harness::run_test;
use ferrod_harness::usage::anonymous_memory;

use super::from_backup::wait_for_backup;
use super::run::Run;
use super::testbed::{Programs, Testbed, numbered};

/// Less than half of the keys and values of a million.
const MEMORY_MAX: u64 = 48 << 20;

/// A prefix with many keys is deleted and comes back, with progress on the terminal.
///
/// # Errors
/// If a key is missing, or the command needs much memory.
pub fn many_keys(programs: &Programs, count: usize) -> Result<()> {
    programs.test(async |testbed| {
        let revision = fill_and_damage(testbed, count).await?;
        let memory = set_back(testbed, count, &format!("--to-revision {revision}")).await?;
        ensure!(memory <= MEMORY_MAX, "it has taken {memory} bytes");
        Ok(())
    })
}

/// The same from a backup, after a compaction. The replay holds an index of all keys, as a member does.
pub(super) fn many_keys_from_backup(programs: &Programs, count: usize) -> Result<()> {
    run_test(async |folder| {
        let url = format!("file://{}", folder.join("bucket").display());
        let programs = programs.with_flag(format!("--backup-url={url}"));
        let testbed = &programs.start(&folder.join("own"), 1).await?;
        wait_for_backup(testbed).await?;
        let revision = fill_and_damage(testbed, count).await?;
        testbed.compact().await?;
        wait_for_backup(testbed).await?;
        let moment = format!("--to-revision {revision} --from {url}");
        set_back(testbed, count, &moment).await.map(drop)
    })
}

fn value() -> String {
    "v".repeat(100)
}

/// Returns the revision before the damage.
async fn fill_and_damage(testbed: &Testbed, count: usize) -> Result<i64> {
    testbed.fill("/a/", count, &value()).await?;
    let revision = testbed.revision().await?;
    testbed.delete("/a/").await?;
    testbed.fill("/a/", count / 10, "wrong").await?;
    Ok(revision)
}

/// Returns the memory that the command has taken.
async fn set_back(testbed: &Testbed, count: usize, moment: &str) -> Result<u64> {
    let began = now();
    let line = format!("--prefix /a/ --yes {moment}");
    let (run, mut memory) = (Run::start(testbed.command(&line))?, 0);
    // Linux can resume a parent while its child still has the parent's program and memory.
    let (own, link) = (std::env::current_exe()?, format!("/proc/{}/exe", run.pid()));
    while std::fs::read_link(&link).is_ok_and(|program| program == own) {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    // A process that has ended has no such number.
    while let Ok(bytes) = anonymous_memory(run.pid()) {
        memory = memory.max(bytes);
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let (total, done) = (format!(" of {count} keys"), format!("Set {count} keys"));
    let said = ["\rcompared 1024 keys", "\rwritten 128", &total, &done];
    run.end().await?.check(0, &said)?;
    let (seconds, megabytes) = ((now() - began).as_secs_f64(), memory as f64 / 1e6);
    println!("{count} keys were set back in {seconds:.1} s, with {megabytes:.0} MB");
    check_all(testbed, count, &value()).await?;
    Ok(memory)
}

async fn check_all(testbed: &Testbed, count: usize, value: &str) -> Result<()> {
    const PAGE: usize = 50_000;
    for first in (0..count).step_by(PAGE) {
        let numbers = first..count.min(first + PAGE);
        let range = KeyRange::between(numbered("/a/", first), numbered("/a/", numbers.end));
        let found = testbed.client.get(range).await?.kvs;
        ensure!(
            found.len() == numbers.len(),
            "keys of {numbers:?} are missing"
        );
        let wrong = found.iter().find(|kv| kv.value != value);
        ensure!(wrong.is_none(), "not set back: {wrong:?}");
    }
    let (key, range_end) = KeyRange::all().into_parts();
    let all = RangeRequest {
        key,
        range_end,
        count_only: true,
        ..RangeRequest::default()
    };
    let all = testbed.client.range(all).await?.count;
    ensure!(all == count as i64, "there are {all} keys");
    Ok(())
}
