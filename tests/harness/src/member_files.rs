//! Finds the files of a member, and damages them.

use std::io::Write as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use ferrod_proto::etcdserverpb::{MemberAddRequest, RangeRequest};

use crate::clock::poll;
use crate::{Client, PATIENCE, Setup};

/// The beginning of the values in the backend that are damaged.
const MARKED: &str = "a value that is going to be damaged ";
const MARKED_KEYS: usize = 50;
/// A number follows, and then the checksum of the row.
const NUMBER_DIGITS: usize = 4;
const CHECKSUM_BYTES: usize = 4;

/// The directory in which a member keeps its log and its backend.
pub fn member_dir(setup: &Setup) -> PathBuf {
    setup.data_dir().join("member")
}

/// The first segment of a member's log.
pub fn first_segment(setup: &Setup) -> Result<PathBuf> {
    Ok(files(&member_dir(setup).join("wal"), "")?.swap_remove(0))
}

/// The file of the backend that is in use.
pub fn data_file(setup: &Setup) -> Result<PathBuf> {
    let mut generations = files(&member_dir(setup).join("db"), "")?;
    let last = generations.pop().context("no generation")?;
    Ok(last.join("data.mdb"))
}

/// Returns the files in a directory whose names have this ending, sorted.
pub fn files(dir: &Path, ending: &str) -> Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(dir).with_context(|| format!("read {}", dir.display()))?;
    let paths = entries.map(|entry| Ok(entry?.path()));
    let mut paths: Vec<PathBuf> = paths.collect::<Result<_>>()?;
    paths.retain(|path| path.to_string_lossy().ends_with(ending));
    paths.sort();
    Ok(paths)
}

/// The segments of a log that something was written to, in their order.
pub fn used_segments(wal: &Path) -> Result<Vec<PathBuf>> {
    let mut segments = files(wal, ".wal")?;
    // A prepared one begins with zeros.
    segments.retain(|path| head(path).is_ok_and(|head| head == *b"FERRODWL"));
    Ok(segments)
}

fn head(path: &Path) -> std::io::Result<[u8; 8]> {
    let mut head = [0; 8];
    std::fs::File::open(path)?.read_exact_at(&mut head, 0)?;
    Ok(head)
}

/// Adds a learner that is never started, so that the leader keeps its log.
pub async fn add_absent_learner(client: &Client) -> Result<()> {
    let request = MemberAddRequest {
        peer_urls: vec!["http://127.0.0.1:1".to_owned()],
        is_learner: true,
    };
    let added = poll(PATIENCE, async || {
        client.cluster().member_add(request.clone()).await.ok()
    });
    added.await.context("no learner can be added")?;
    Ok(())
}

/// Writes some megabytes over and over the same keys.
pub async fn put_bulk(client: &Client) -> Result<()> {
    for number in 0..16 {
        let value = vec![b'b'; 1 << 20];
        client.put(format!("bulk/{number}"), value).await?;
    }
    Ok(())
}

/// Lets two files have each other's names.
pub fn swap(one: &Path, other: &Path) -> Result<()> {
    let aside = one.with_extension("aside");
    std::fs::rename(one, &aside)?;
    std::fs::rename(other, one)?;
    std::fs::rename(&aside, other)?;
    Ok(())
}

/// Flips a bit well before the end of a file's data. The file is changed in place, because a
/// process may be writing to it.
pub fn flip_in_place(path: &Path) -> Result<()> {
    let bytes = std::fs::read(path)?;
    let used = bytes.iter().rposition(|byte| *byte != 0);
    let place = used.context("the file is not empty")? / 3;
    let file = std::fs::OpenOptions::new().write(true).open(path)?;
    file.write_all_at(&[bytes[place] ^ 0x04], place as u64)?;
    file.sync_all()?;
    Ok(())
}

/// Flips a bit in the middle of the written part of a file.
pub fn flip_in_the_middle(path: &Path) -> Result<()> {
    let mut bytes = std::fs::read(path)?;
    let used = bytes.iter().rposition(|byte| *byte != 0);
    bytes[used.context("the file is not empty")? / 2] ^= 0x10;
    std::fs::write(path, bytes)?;
    Ok(())
}

/// Writes the values that [`flip_marked`] damages.
pub async fn put_marked(client: &Client) -> Result<()> {
    for number in 0..MARKED_KEYS {
        let (key, value) = (
            format!("marked/{number:04}"),
            format!("{MARKED}{number:04}"),
        );
        client.put(key, value).await?;
    }
    Ok(())
}

/// Flips a bit in each of the marked values.
pub fn flip_marked(path: &Path) -> Result<()> {
    change_marked(path, |row| row[0] ^= 0x10)
}

/// Changes the marked values with their checksums, so that reads do not notice.
pub fn change_marked_unnoticed(path: &Path) -> Result<()> {
    change_marked(path, |row| {
        let (value, checksum) = row.split_at_mut(row.len() - CHECKSUM_BYTES);
        let before = crc32c::crc32c(value);
        value[0] ^= 0x10;
        // That of the whole row, which is longer, changes by the same bits.
        let change = before ^ crc32c::crc32c(value);
        for (byte, change) in checksum.iter_mut().zip(change.to_le_bytes()) {
            *byte ^= change;
        }
    })
}

/// Changes the ends of rows: each of the marked values, and its checksum. The file is changed in
/// place, because a process may have mapped it.
fn change_marked(path: &Path, change: impl Fn(&mut [u8])) -> Result<()> {
    let bytes = std::fs::read(path)?;
    let marked = MARKED.as_bytes();
    let found = bytes.windows(marked.len()).enumerate();
    let found = found.filter(|(_, window)| *window == marked);
    let places: Vec<usize> = found.map(|(place, _)| place).collect();
    ensure!(
        !places.is_empty(),
        "no marked value is in {}",
        path.display()
    );
    let mut file = std::fs::OpenOptions::new().write(true).open(path)?;
    for place in places {
        let end = place + marked.len() + NUMBER_DIGITS + CHECKSUM_BYTES;
        let row = bytes.get(place..end).context("a row is cut off")?;
        let mut row = row.to_vec();
        change(&mut row);
        file.write_all_at(&row, place as u64)?;
    }
    file.flush()?;
    Ok(())
}

/// Reads the damaged values of one member until it notices. A value that was never written must not
/// come.
pub async fn read_marked_until_refused(client: &Client) -> Result<()> {
    for key in 0..MARKED_KEYS {
        let request = RangeRequest {
            key: format!("marked/{key:04}").into(),
            serializable: true,
            ..RangeRequest::default()
        };
        let Ok(answer) = client.kv().range(request).await else {
            return Ok(());
        };
        let kvs = answer.into_inner().kvs;
        let value = kvs.first().map(|kv| kv.value.to_vec());
        let written = format!("{MARKED}{key:04}").into_bytes();
        ensure!(value == Some(written), "key {key} has {value:?}");
    }
    bail!("damaged rows were served")
}
