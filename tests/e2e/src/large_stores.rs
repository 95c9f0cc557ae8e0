//! Stores that are too large to be read at each start and compaction: compression, checkpoints of
//! the index, digests, and the file that shrinks by itself.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::{
    change_marked_unnoticed, data_file, files, flip_in_the_middle, put_marked,
};
use ferrod_harness::programs::{restore, tool};
use ferrod_harness::usage::disk_use;
use ferrod_harness::{Cluster, HOLD, PATIENCE, Program, run_test};
use ferrod_proto::etcdserverpb::{CompactionRequest, DeleteRangeRequest};
use ferrod_store::ClusterLevel;

use crate::upgrade::wait_for_level;

const MIB: usize = 1 << 20;
/// With so many values of a MiB, a store is large.
const VALUES: usize = 66;
const RESUMED: &str = "built the key index from its checkpoints";

fn text(number: usize) -> Vec<u8> {
    format!("{number:08}").repeat(MIB / 8).into_bytes()
}

async fn fill(cluster: &Cluster, value: impl Fn(usize) -> Vec<u8>) -> Result<()> {
    let leader = cluster.leader().await?;
    for number in 0..VALUES {
        cluster
            .put(leader, &format!("big/{number}"), value(number))
            .await?;
    }
    Ok(())
}

async fn compact(cluster: &Cluster, member: usize, revision: i64) -> Result<()> {
    let request = CompactionRequest {
        revision,
        physical: true,
    };
    cluster.client(member).await?.kv().compact(request).await?;
    Ok(())
}

fn database_bytes(cluster: &Cluster, member: usize) -> Result<usize> {
    Ok(disk_use(&cluster.setup(member).data_dir(), "wal")?.try_into()?)
}

async fn used_bytes(cluster: &Cluster, member: usize) -> Result<usize> {
    Ok(cluster.status(member).await?.db_size_in_use.try_into()?)
}

fn generation(cluster: &Cluster, member: usize) -> Result<PathBuf> {
    let data = data_file(cluster.setup(member))?;
    Ok(data.parent().context("a file has a folder")?.to_owned())
}

/// A large store is compressed, starts from checkpoints, also from damaged ones, reaches a new member,
/// is compared without a hash, and is compressed again when it is restored.
///
/// # Errors
/// If any of that fails, or a value changes.
pub fn lives_compressed(ferrod: &Path, ferroctl: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(ferrod)
            .flag("--compact-hash-check-time=200ms")
            .flag("--strict-reconfig-check=false");
        let mut cluster = Cluster::start(program.clone(), &folder.join("first"), 2).await?;
        wait_for_level(&cluster, ClusterLevel::SUPPORTED.0).await?;
        fill(&cluster, text).await?;
        for member in [0, 1] {
            cluster.wait_for_log(member, "wrote a checkpoint").await?;
            // However well values shrink, an eighth of their length counts for the quota.
            let used = used_bytes(&cluster, member).await?;
            ensure!(used / MIB == VALUES / 8, "{used} bytes are in use");
        }
        cluster.kill_all()?;
        let side = generation(&cluster, 1)?.join("side");
        files(&side, "")?
            .iter()
            .try_for_each(|file| flip_in_the_middle(file))?;
        cluster.start_all().await?;
        cluster.wait_for_log(0, RESUMED).await?;
        cluster
            .wait_for_log(1, "checkpoint of the key index is damaged")
            .await?;

        cluster.add(0, true).await?;
        cluster.restart(2).await?;
        let revision = cluster.put(0, "small", "value").await?;
        compact(&cluster, 0, revision).await?;
        let compared = format!(r#""revision":{revision},"compact-revision":-2"#);
        cluster
            .wait_for_log(cluster.leader().await?, &compared)
            .await?;
        for member in cluster.members() {
            ensure!(
                !cluster.setup(member).log().contains("storing new hash"),
                "hashed"
            );
        }
        let sent = cluster.setup(cluster.leader().await?).log();
        let sent = sent
            .lines()
            .find(|line| line.contains("sent database snapshot"));
        let sent: serde_json::Value = serde_json::from_str(sent.context("no snapshot")?)?;
        ensure!(
            sent["bytes"]
                .as_u64()
                .is_some_and(|bytes| bytes < MIB as u64),
            "{sent}"
        );
        let hash = async |cluster: &Cluster, member| {
            let request = ferrod_proto::etcdserverpb::HashKvRequest { revision: 0 };
            anyhow::Ok(
                cluster
                    .client(member)
                    .await?
                    .maintenance()
                    .hash_kv(request)
                    .await?
                    .into_inner()
                    .hash,
            )
        };
        let before = hash(&cluster, 0).await?;

        let backup = folder.join("backup.db");
        let endpoint = format!("--endpoints={}", cluster.setup(0).endpoint());
        tool(
            ferroctl,
            &[&endpoint, "snapshot", "save", &backup.display().to_string()],
        )?;
        ensure!(
            backup.metadata()?.len() > (VALUES * MIB) as u64,
            "a backup is plain"
        );
        let mut restored = Cluster::new(program, &folder.join("second"), 1)?;
        restore(ferroctl, &backup, restored.setup(0))?;
        restored.start_all().await?;
        ensure!(
            hash(&restored, 0).await? == before,
            "the restored keys differ"
        );
        ensure!(restored.get(0, "big/7").await? == Some(text(7).into()));
        ensure!(used_bytes(&restored, 0).await? / MIB == VALUES / 8);
        restored.put(0, "after", "restore").await.map(drop)
    })
}

/// Below level 3, and with the flag, nothing is compressed, and below level 5 nothing is packed, so
/// that an earlier release can open the database.
///
/// # Errors
/// If it has another format.
pub fn format_waits_for_the_level(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(Program::new(ferrod), folder, 1)?;
        let highest = ClusterLevel::SUPPORTED.0;
        let stages = [
            (&[HOLD][..], 1, "format 1\n"),
            (
                &["--max-cluster-level=4", "--backend-compression=false"],
                4,
                "format 1\n",
            ),
            (&["--backend-compression=true"], 4, "format 2\n"),
            (&["--max-cluster-level=0"], highest, "format 3\n"),
        ];
        for (number, (flags, level, format)) in stages.into_iter().enumerate() {
            cluster.configure(|_, setup| flags.iter().fold(setup, |setup, flag| setup.flag(*flag)));
            cluster.start_all().await?;
            wait_for_level(&cluster, level).await?;
            cluster.put(0, &number.to_string(), text(number)).await?;
            for written in 0..=number {
                ensure!(cluster.get(0, &written.to_string()).await? == Some(text(written).into()));
            }
            cluster.stop(0).await?;
            let found = std::fs::read_to_string(generation(&cluster, 0)?.join("FORMAT"))?;
            ensure!(found.ends_with(format), "{flags:?}: {found}");
        }
        Ok(())
    })
}

/// A member of a large store has other values with valid checksums, and no checkpoint. The digests
/// of its start show it.
///
/// # Errors
/// If it is not found, or does not recover.
pub fn digests_find_a_wrong_member(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(ferrod).flag("--index-checkpoint-bytes=0");
        let mut cluster = Cluster::start(program, folder, 3).await?;
        wait_for_level(&cluster, ClusterLevel::SUPPORTED.0).await?;
        put_marked(&cluster.client(0).await?).await?;
        fill(&cluster, text).await?;
        cluster.wait_in_step().await?;
        let wrong = cluster.follower().await?;
        cluster.stop(wrong).await?;
        change_marked_unnoticed(&data_file(cluster.setup(wrong))?)?;
        cluster.spawn(wrong)?;
        cluster.wait_end(wrong).await.context("it goes on")?;
        let said = cluster.setup(wrong).log_tail(5);
        ensure!(said.contains("by the digests at revision"), "{said}");
        cluster.restart(wrong).await?;
        cluster.check_same_data().await
    })
}

/// The file shrinks after a large deletion, and the member serves meanwhile.
///
/// # Errors
/// If it stays large, or shrinks while it is full.
pub fn file_shrinks_by_itself(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(ferrod).flag("--auto-defrag-delay=200ms");
        let mut cluster = Cluster::start(program, folder, 1).await?;
        let mut random = vec![0; MIB];
        fastrand::Rng::with_seed(1).fill(&mut random);
        fill(&cluster, |_| random.clone()).await?;
        let full = generation(&cluster, 0)?;
        ensure!(full.ends_with("1") && database_bytes(&cluster, 0)? > 50 * MIB);
        let delete = DeleteRangeRequest {
            key: "big/".into(),
            range_end: "big0".into(),
            ..DeleteRangeRequest::default()
        };
        cluster.client(0).await?.kv().delete_range(delete).await?;
        compact(&cluster, 0, cluster.put(0, "kept", "value").await?).await?;
        poll(PATIENCE, async || (!full.exists()).then_some(()))
            .await
            .context("it stays")?;
        ensure!(cluster.status(0).await?.db_size < MIB as i64);
        cluster.kill_all()?;
        cluster.start_all().await?;
        ensure!(cluster.get(0, "kept").await? == Some("value".into()));
        Ok(())
    })
}
