//! A client that reads its backup slowly, or not at all for a while.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::usage::anonymous_memory;
use ferrod_harness::{Client, Setup, block_on};
use ferrod_proto::etcdserverpb::{CompactionRequest, SnapshotRequest};

use super::read::check;

const VALUES: usize = 64;
const VALUE_BYTES: usize = 1 << 20;
/// Buffers of the connection and of the server. The client has a window of its own.
const MEMORY_MAX: u64 = 16 << 20;

/// Meanwhile others write and compact. The backup is that of the moment when it was requested, and
/// takes little memory.
///
/// # Errors
/// When it is not, or does.
pub fn delays_no_other_client(binary: &Path) -> Result<()> {
    block_on(async {
        let folder = tempfile::tempdir()?;
        let member = Setup::new(binary, folder.path())?.start()?;
        let client = Client::connect(&member.setup().endpoint()).await?;
        let mut revision = 0;
        for number in 0..VALUES {
            revision = client
                .put(format!("large{number}"), vec![7; VALUE_BYTES])
                .await?;
        }
        // This flushes the values to the database, so that they do not count.
        drop(client.maintenance().snapshot(SnapshotRequest {}).await?);
        let before = anonymous_memory(member.pid())?;
        let reader = Client::connect(&member.setup().endpoint()).await?;
        let responses = reader.maintenance().snapshot(SnapshotRequest {}).await?;
        let mut responses = responses.into_inner();
        let first = responses
            .message()
            .await?
            .context("a backup is not empty")?;
        let total = first.remaining_bytes as usize + first.blob.len();
        ensure!(total > VALUES * VALUE_BYTES, "{total}");

        let mut newest = revision;
        for number in 0..500 {
            newest = client.put(format!("small{}", number % 10), "value").await?;
        }
        let request = CompactionRequest {
            revision: newest,
            physical: false,
        };
        client.kv().compact(request).await?;
        let taken = anonymous_memory(member.pid())?.saturating_sub(before);
        ensure!(taken < MEMORY_MAX, "a backup takes {taken} bytes of memory");

        let (mut backup, mut remaining) = (first.blob.to_vec(), first.remaining_bytes);
        while let Some(response) = responses.message().await? {
            ensure!(response.header.is_none() && response.version == "3.7.0");
            let data = response.blob.len() as u64;
            // The checksum is not counted.
            ensure!(response.remaining_bytes == remaining.saturating_sub(data));
            remaining = response.remaining_bytes;
            backup.extend_from_slice(&response.blob);
        }
        ensure!(
            backup.len() == total + 32,
            "{} bytes of {total}",
            backup.len()
        );
        let last = check(backup.into())?;
        ensure!(
            last == revision,
            "the backup has revision {last}, not {revision}"
        );
        Ok(())
    })
}
