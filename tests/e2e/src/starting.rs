//! Starts of a member: the first one, also if it is interrupted, and later ones that continue
//! unfinished work.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::usage::{anonymous_memory, disk_use};
use ferrod_harness::{Client, Member, Setup, block_on};
use ferrod_proto::etcdserverpb::{CompactionRequest, HashRequest};

/// Kills a member at different moments of its very first start. The next start must always succeed.
///
/// # Errors
/// When it does not.
pub fn interrupted_at_first(ferrod: &Path) -> Result<()> {
    for after in (0..8).map(|step| Duration::from_millis(10 + 20 * step)) {
        let dir = tempfile::tempdir()?;
        let setup = Setup::new(ferrod, dir.path())?;
        // Without the flag, it would still be listening for peers at each of these moments.
        let interrupted = setup.clone().flag("--force-new-cluster").spawn()?;
        std::thread::park_timeout(after);
        interrupted.kill()?;
        let again = setup.start();
        again.with_context(|| format!("start again after a kill at {after:?}"))?;
    }
    Ok(())
}

/// A member without data uses little disk space and memory, so it starts quickly.
///
/// # Errors
/// When it takes more.
pub fn takes_little(ferrod: &Path) -> Result<()> {
    const DISK_BYTES_MAX: u64 = 64 << 20;
    const MEMORY_BYTES_MAX: u64 = 24 << 20;
    let dir = tempfile::tempdir()?;
    let member = Setup::new(ferrod, dir.path())?.start()?;
    let disk = disk_use(&member.setup().data_dir(), "")?;
    ensure!(disk < DISK_BYTES_MAX, "it takes {disk} bytes on disk");
    let memory = anonymous_memory(member.pid())?;
    ensure!(memory < MEMORY_BYTES_MAX, "it has {memory} bytes of memory");
    Ok(())
}

/// If a restart interrupts a compaction, it continues, and the hash of the whole content is the
/// same before and after.
///
/// # Errors
/// When it does not.
pub fn goes_on_where_it_was(ferrod: &Path) -> Result<()> {
    let dir = tempfile::tempdir()?;
    let setup = Setup::new(ferrod, dir.path())?;
    let slow = setup.clone();
    let slow = slow.flag("--compaction-batch-limit=1");
    let member = slow.flag("--compaction-sleep-interval=1h").start()?;
    let before = block_on(compact_in_part(&member))?;
    member.stop()?;
    let finished = |log: &str| log.contains("finished scheduled compaction");
    let log = std::fs::read_to_string(setup.log_path())?;
    ensure!(!finished(&log), "the compaction made no pauses");
    let member = setup.start()?;
    let after = block_on(async {
        let client = Client::connect(&setup.endpoint()).await?;
        hash(&client).await
    })?;
    ensure!(before == after, "its hash was {before}, and is {after}");
    let log = || std::fs::read_to_string(setup.log_path()).unwrap_or_default();
    ensure!(
        log().contains("resume scheduled compaction"),
        "it says nothing"
    );
    block_on(async {
        let done = async || finished(&log()).then_some(());
        let went_on = ferrod_harness::clock::poll(Duration::from_secs(20), done).await;
        went_on.context("the compaction did not go on")
    })?;
    member.stop()?;
    Ok(())
}

async fn compact_in_part(member: &Member) -> Result<u32> {
    let client = Client::connect(&member.setup().endpoint()).await?;
    let mut revision = 0;
    for number in 0..10 {
        revision = client.put("key", format!("{number}")).await?;
    }
    let request = CompactionRequest {
        revision,
        physical: false,
    };
    client.kv().compact(request).await?;
    hash(&client).await
}

async fn hash(client: &Client) -> Result<u32> {
    let answer = client.maintenance().hash(HashRequest {}).await?;
    Ok(answer.into_inner().hash)
}
