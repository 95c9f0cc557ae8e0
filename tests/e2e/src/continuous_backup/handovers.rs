//! The first and the last file of a leader. Only one member has the bucket, so no other can make up
//! for what it leaves out.

use std::path::Path;

use anyhow::{Context, Result};
use ferrod_harness::clock::poll;
use ferrod_harness::{Cluster, PATIENCE, Program, run_test};

use super::bucket::Bucket;
use super::{Programs, Storage, settle, wait_for_metric, wait_shipped};

/// The member that has the bucket.
const SHIPPER: usize = 0;
const OTHER: usize = 1;
/// Writes of 1 MiB that exceed the log which members keep for others.
const LONG_LOG: usize = 480;

/// A leader hands over before its next file is due.
///
/// # Errors
/// If its last write is not shipped.
pub fn a_leader_ships_what_is_left(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::File, folder)?;
        let cluster = start(programs, &bucket, folder).await?;
        cluster.move_leader(SHIPPER).await?;
        wait_shipped(&cluster, 1).await?;
        settle(&cluster).await?;
        let revision = cluster.put(SHIPPER, "key", "value").await?;
        cluster.move_leader(OTHER).await?;
        let shipped = poll(PATIENCE, async || bucket.check_no_gap(revision).await.ok());
        shipped.await.context("the last write is not shipped")?;
        Ok(())
    })
}

/// A member gets a snapshot instead of the log, and then leads an idle cluster.
///
/// # Errors
/// If it begins no backup, or the backup has other data.
pub(super) fn a_leader_begins_after_a_snapshot(programs: Programs, storage: Storage) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(storage, folder)?;
        let cluster = start(programs, &bucket, folder).await?;
        cluster.move_leader(OTHER).await?;
        cluster.process(SHIPPER)?.pause()?;
        let mut revision = 0;
        for number in 0..LONG_LOG {
            let value = vec![number as u8; 1 << 20];
            revision = cluster.put(OTHER, "key", value).await?;
        }
        cluster.process(SHIPPER)?.resume()?;
        let received = "etcd_network_snapshot_receive_success";
        wait_for_metric(&cluster, received, |count| count > 0.0).await?;
        cluster.wait_in_step().await?;
        cluster.move_leader(SHIPPER).await?;
        wait_shipped(&cluster, revision).await?;
        let (_, data) = settle(&cluster).await?;
        programs.check_restore(&bucket, folder, &[], &data).await
    })
}

async fn start(programs: Programs<'_>, bucket: &Bucket, folder: &Path) -> Result<Cluster> {
    let plain = Program::new(programs.ferrod).flag("--snapshot-catchup-entries=1");
    let mut cluster = Cluster::new(plain.clone(), &folder.join("source"), 3)?;
    cluster.configure(|member, setup| match member {
        SHIPPER => setup.program(bucket.program(plain.clone())),
        _ => setup,
    });
    cluster.start_all().await?;
    Ok(cluster)
}
