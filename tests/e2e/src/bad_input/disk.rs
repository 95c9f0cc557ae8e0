//! Damaged, missing or read-only files, and full disks.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::disk::{SmallDisk, contents};
use ferrod_harness::member_files::{add_absent_learner, put_bulk, swap, used_segments};
use ferrod_harness::programs::{ends, refuses, text};
use ferrod_harness::{Client, Member, Setup, block_on};
use ferrod_proto::etcdserverpb::{
    CompactionRequest, DefragmentRequest, DeleteRangeRequest, StatusRequest,
};

use super::{Ground, check_kept, put};

/// Number of keys that exist before the fault.
const KEYS: usize = 200;

pub(super) fn foreign_directory(ground: &Ground) -> Result<()> {
    let etcd = ferrod_harness::binaries::etcd("etcd")?;
    let theirs = Setup::new(&etcd, &ground.path().join("member"))?;
    let member = theirs.start()?;
    fill(&member, 3)?;
    member.stop()?;
    // A whole directory would be converted.
    std::fs::remove_file(theirs.data_dir().join("member/snap/db"))?;
    let before = contents(&theirs.data_dir())?;
    let output = ends(&mut ground.setup()?.command())?;
    refuses(&output, &["etcd", "foreign", "not a ferrod", "unknown"])?;
    ensure!(
        before == contents(&theirs.data_dir())?,
        "the files of the other program were touched"
    );
    Ok(())
}

pub(super) fn directory_is_a_file(ground: &Ground) -> Result<()> {
    let setup = ground.setup()?;
    std::fs::write(setup.data_dir(), "a file")?;
    let output = ends(&mut setup.command())?;
    refuses(&output, &["directory", "file exists"])?;
    ensure!(
        std::fs::read_to_string(setup.data_dir())? == "a file",
        "the file was touched"
    );
    Ok(())
}

/// If synced data in the middle are damaged, the error names their place, and the file is not
/// changed.
pub(super) fn flipped_bit(ground: &Ground) -> Result<()> {
    let setup = ground.setup()?;
    let segment = stopped_with_log(&setup)?;
    let mut bytes = std::fs::read(&segment)?;
    let used = bytes
        .iter()
        .rposition(|b| *b != 0)
        .context("the log is not empty")?;
    bytes[used / 2] ^= 0x10;
    std::fs::write(&segment, &bytes)?;
    let output = ends(&mut setup.command())?;
    let name = segment.file_name().unwrap_or_default().to_string_lossy();
    refuses(&output, &["corrupt", "checksum", "damage", "crc"])?;
    for word in [&*name, "at byte"] {
        ensure!(
            text(&output).contains(word),
            "{word:?} is not named: {}",
            text(&output)
        );
    }
    ensure!(
        std::fs::read(&segment)? == bytes,
        "the damaged file was touched"
    );
    Ok(())
}

/// A segment of the only voter's log is missing, or two are exchanged. No other member knows what
/// it contained.
///
/// covers: D-05
pub(super) fn lost_segment(ground: &Ground) -> Result<()> {
    let setup = ground.setup()?;
    let wal = setup.data_dir().join("member/wal");
    let member = setup.start()?;
    fill(&member, KEYS)?;
    block_on(async {
        let client = Client::connect(&setup.endpoint()).await?;
        add_absent_learner(&client).await?;
        while used_segments(&wal)?.len() < 3 {
            put_bulk(&client).await?;
        }
        Ok(())
    })?;
    member.kill()?;
    let segments = used_segments(&wal)?;
    let aside = ground.path().join("aside");
    std::fs::rename(&segments[1], &aside)?;
    refuses_as_it_is(&setup, &["missing"])?;
    std::fs::rename(&aside, &segments[1])?;
    swap(&segments[1], &segments[2])?;
    refuses_as_it_is(&setup, &["holds segment"])?;
    swap(&segments[1], &segments[2])?;
    let mut member = setup.start()?;
    block_on(check_kept(&mut member, KEYS))?;
    Ok(())
}

/// Checks that a start fails with one of these words in its error, and does not change the log.
fn refuses_as_it_is(setup: &Setup, words: &[&str]) -> Result<()> {
    let wal = setup.data_dir().join("member/wal");
    let before = contents(&wal)?;
    refuses(&ends(&mut setup.command())?, words)?;
    ensure!(before == contents(&wal)?, "the damaged log was touched");
    Ok(())
}

/// A log that is cut in its middle has lost synced records: nothing may be served in their place.
pub(super) fn cut_log(ground: &Ground) -> Result<()> {
    let setup = ground.setup()?;
    let segment = stopped_with_log(&setup)?;
    let bytes = std::fs::read(&segment)?;
    let used = bytes
        .iter()
        .rposition(|b| *b != 0)
        .context("the log is not empty")?;
    std::fs::OpenOptions::new()
        .write(true)
        .open(&segment)?
        .set_len(used as u64 / 2)?;
    let output = ends(&mut setup.command())?;
    refuses(
        &output,
        &[
            "corrupt",
            "missing",
            "short",
            "damage",
            "cut",
            "truncated",
            "end of",
        ],
    )?;
    Ok(())
}

/// Fills a small disk until the member refuses writes. Then frees space, and counts the
/// acknowledged writes.
pub(super) fn full_disk(ground: &Ground) -> Result<()> {
    let folder = ground.path().join("member");
    std::fs::create_dir_all(&folder)?;
    let disk = SmallDisk::mount(&folder, "160m")?;
    let setup = ground.setup()?;
    let mut member = setup.start()?;
    let acknowledged = block_on(fill_up(&member))?;
    ensure!(acknowledged > 0, "nothing fits on the disk");
    let mut member = if member.is_running() {
        // The member refuses requests that need space, and continues without help once there is
        // some.
        block_on(reports_full_disk(&member))?;
        disk.grow("600m")?;
        block_on(takes_puts_again(&member))?;
        member
    } else {
        let log = setup.log_tail(10);
        ensure!(
            log.to_lowercase().contains("no space"),
            "the reason is not in its log: {log}"
        );
        disk.grow("600m")?;
        setup.start().context("start with room again")?
    };
    block_on(check_kept(&mut member, acknowledged))?;
    member.stop()?;
    drop(disk);
    Ok(())
}

/// Other programs have filled the disk completely. The member must start in any case, so that an
/// operator can delete keys and compact. Then its own files have free space, and it accepts new
/// data. Only a defragmentation must wait, because it needs another file.
///
/// covers: D-11
pub(super) fn start_on_full_disk(ground: &Ground) -> Result<()> {
    let folder = ground.path().join("member");
    std::fs::create_dir_all(&folder)?;
    let disk = SmallDisk::mount(&folder, "64m")?;
    let setup = ground.setup()?;
    let member = setup.start()?;
    for _version in 0..3 {
        fill(&member, KEYS)?;
    }
    member.stop()?;
    disk.fill()?;
    let member = setup.start().context("start on a full disk")?;
    member.kill()?;
    disk.fill()?;
    let member = setup.start().context("start again on a full disk")?;
    block_on(async {
        let client = Client::connect(&setup.endpoint()).await?;
        let request = DeleteRangeRequest {
            key: "kept/00000".into(),
            ..DeleteRangeRequest::default()
        };
        let mut kv = client.kv();
        let deleted = tokio::time::timeout(Duration::from_secs(20), kv.delete_range(request));
        deleted.await.context("a deletion on a full disk")??;
        compact(&member).await?;
        takes_puts_again(&member).await?;
        let refused = client.maintenance().defragment(DefragmentRequest {}).await;
        let reason = refused.err().context("a defragmentation on a full disk")?;
        ensure!(
            reason.message().contains("no space left on device"),
            "{reason}"
        );
        Ok(())
    })?;
    member.stop()?;
    disk.empty()?;
    let mut member = setup.start().context("start with room again")?;
    block_on(async {
        let client = Client::connect(&setup.endpoint()).await?;
        client
            .maintenance()
            .defragment(DefragmentRequest {})
            .await?;
        check_kept(&mut member, KEYS).await
    })?;
    member.stop()?;
    drop(disk);
    Ok(())
}

async fn compact(member: &Member) -> Result<()> {
    let client = Client::connect(&member.setup().endpoint()).await?;
    let status = client.maintenance().status(StatusRequest {}).await?;
    let header = status.into_inner().header.context("a header")?;
    let request = CompactionRequest {
        revision: header.revision,
        physical: true,
    };
    let mut kv = client.kv();
    let compacted = tokio::time::timeout(Duration::from_secs(20), kv.compact(request));
    compacted.await.context("a compaction on a full disk")??;
    Ok(())
}

/// Puts keys until the member refuses or has ended. Returns the number of acknowledged keys.
async fn fill_up(member: &Member) -> Result<usize> {
    const ENOUGH: usize = 100_000;
    let client = Client::connect(&member.setup().endpoint()).await?;
    for number in 0..ENOUGH {
        let limit = Duration::from_secs(20);
        match tokio::time::timeout(limit, put(&client, number)).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) | Err(_) => return Ok(number),
        }
    }
    anyhow::bail!("{ENOUGH} puts fit on the small disk")
}

/// Waits until the metrics say that the disk is full.
async fn reports_full_disk(member: &Member) -> Result<()> {
    let endpoint = member.setup().endpoint();
    let reported = ferrod_harness::clock::poll(Duration::from_secs(30), async || {
        let page = ferrod_harness::pages::get(&endpoint, "/metrics")
            .await
            .ok()?;
        page.text().contains("\nferrod_disk_full 1\n").then_some(())
    });
    reported.await.context("no metric tells of the full disk")
}

/// Waits until the member has noticed that there is room.
async fn takes_puts_again(member: &Member) -> Result<()> {
    let limit = Duration::from_secs(30);
    let client = Client::connect(&member.setup().endpoint()).await?;
    ferrod_harness::clock::poll(limit, async || put(&client, 0).await.ok())
        .await
        .context("it refuses puts although there is room again")
}

/// A stopped member with keys, and the last segment of its log.
fn stopped_with_log(setup: &Setup) -> Result<PathBuf> {
    let member = setup.start()?;
    fill(&member, KEYS)?;
    // Killed, so that nothing is tidied away.
    member.kill()?;
    let folder = setup.data_dir().join("member/wal");
    let mut segments: Vec<PathBuf> = std::fs::read_dir(&folder)
        .with_context(|| format!("read {}", folder.display()))?
        .map(|entry| entry.map(|e| e.path()))
        .collect::<std::io::Result<_>>()?;
    segments.sort();
    let holds_data = |path: &PathBuf| std::fs::read(path).is_ok_and(|b| b.iter().any(|b| *b != 0));
    segments
        .into_iter()
        .rfind(holds_data)
        .context("the log has a segment with data")
}

fn fill(member: &Member, keys: usize) -> Result<()> {
    block_on(async {
        let client = Client::connect(&member.setup().endpoint()).await?;
        for number in 0..keys {
            put(&client, number).await?;
        }
        Ok(())
    })
}
