//! A cluster that keeps its id but not its history never mixes with its past in the bucket.

use std::path::Path;

use anyhow::{Result, bail, ensure};
use ferrod_harness::stored_data::StoredData;
use ferrod_harness::{Cluster, run_test};

use super::bucket::Bucket;
use super::{Programs, Storage, put_noise, settle, wait_shipped};

/// A member is set back at its old address, and so with its old cluster id. It then writes other
/// values at the same revisions, and more of them than before.
///
/// # Errors
/// If it continues the old generation, or one of the two cannot be restored.
pub fn a_restore_begins_a_new_one(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::File, folder)?;
        let mut cluster = programs.start(&bucket, folder, 1, &[]).await?;
        let fork = put_noise(&cluster, 3, 10).await?;
        put_noise(&cluster, 3, 20).await?;
        let old = settle(&cluster).await?;
        set_back(&mut cluster, &bucket, fork).await?;
        put_noise(&cluster, 20, 30).await?;
        let new = settle(&cluster).await?;
        check_both(programs, &bucket, folder, &old, &new).await
    })
}

/// Replaces a single member by one that is restored to a revision, and waits for its first full
/// backup.
pub(super) async fn set_back(cluster: &mut Cluster, bucket: &Bucket, revision: i64) -> Result<()> {
    cluster.kill_all()?;
    let to_revision = format!("--to-revision={revision}");
    for member in cluster.members() {
        std::fs::remove_dir_all(cluster.setup(member).data_dir())?;
        ensure!(
            bucket
                .restore(cluster.setup(member), &[&to_revision])
                .await?
                == revision
        );
    }
    cluster.start_all().await?;
    wait_shipped(cluster, revision).await
}

/// The survivor of three members lacks the last writes, which are in the bucket.
///
/// # Errors
/// As [`a_restore_begins_a_new_one`].
pub fn a_forced_cluster_begins_a_new_one(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::File, folder)?;
        let mut cluster = programs.start(&bucket, folder, 3, &[]).await?;
        put_noise(&cluster, 3, 10).await?;
        cluster.check_same_data().await?;
        let survivor = cluster.follower().await?;
        cluster.stop(survivor).await?;
        let old = settle(&cluster).await?;
        cluster.kill_all()?;
        for member in cluster.members().rev().filter(|other| *other != survivor) {
            cluster.forget(member);
        }
        cluster.configure(|_, setup| setup.flag("--force-new-cluster"));
        cluster.restart(0).await?;
        put_noise(&cluster, 20, 30).await?;
        let new = settle(&cluster).await?;
        check_both(programs, &bucket, folder, &old, &new).await
    })
}

/// Checks that the bucket has two generations of one cluster, which end with these revisions and
/// data.
async fn check_both(
    programs: Programs<'_>,
    bucket: &Bucket,
    folder: &Path,
    (old_revision, old_data): &(i64, StoredData),
    (new_revision, new_data): &(i64, StoredData),
) -> Result<()> {
    let windows = bucket.windows().await?;
    let [old, new] = &windows[..] else {
        bail!("{windows:#?} instead of two windows");
    };
    ensure!(
        old.cluster == new.cluster
            && old.generation < new.generation
            && (old.last_revision, new.last_revision) == (*old_revision, *new_revision),
        "{windows:#?} do not end at {old_revision} and {new_revision}"
    );
    let generation = format!("--generation={}", old.generation);
    (programs.check_restore(bucket, folder, &[&generation], old_data)).await?;
    programs.check_restore(bucket, folder, &[], new_data).await
}
