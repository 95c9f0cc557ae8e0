//! The number of keys does not matter for memory.

use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_client::KeyRange;
use ferrod_client::proto::RangeRequest;
use ferrod_harness::clock::now;
use ferrod_harness::usage::anonymous_memory;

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
        let value = "v".repeat(100);
        testbed.fill("/a/", count, &value).await?;
        let revision = testbed.revision().await?;
        testbed.delete("/a/").await?;
        testbed.fill("/a/", count / 10, "wrong").await?;

        let began = now();
        let line = format!("--prefix /a/ --yes --to-revision {revision}");
        let (run, mut memory) = (Run::start(testbed.command(&line))?, 0);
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
        ensure!(memory <= MEMORY_MAX, "it has taken {megabytes:.0} MB");
        check_all(testbed, count, &value).await
    })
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
