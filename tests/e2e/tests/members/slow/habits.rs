//! What operators of etcd do with directories and backups.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use ferrod_harness::programs::{output, restore};
use ferrod_harness::{Cluster, Program, binaries, run_test};

async fn ferroctl(cluster: &Cluster, words: &[&str]) -> Result<String> {
    let mut command = Command::new(binaries::ferroctl()?);
    command.args(words).args([
        "--command-timeout=60s",
        "--endpoints",
        &cluster.setup(0).endpoint(),
    ]);
    output(command).await
}

#[test]
fn a_copy_of_the_database_restores_and_a_wiped_directory_is_empty() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::ferrod()?, folder, 1).await?;
        ferroctl(&cluster, &["defrag"]).await?;
        let member = cluster.setup(0).data_dir().join("member");
        ensure!(ferrod_env::files::is_same_file(
            &member.join("snap/db"),
            &member.join("db/2/data.mdb")
        ));
        cluster.put(0, "key", "kept").await?;
        cluster.stop(0).await?;
        let (dir, copy) = (cluster.setup(0).data_dir(), folder.join("copy.db"));
        fs::copy(dir.join("member/snap/db"), &copy)?;
        fs::remove_dir_all(dir.join("member"))?;
        ensure!(fs::read_dir(&dir)?.next().is_none());
        restore(&binaries::ferroctl()?, &copy, cluster.setup(0))?;
        cluster.restart(0).await?;
        ensure!(cluster.get(0, "key").await?.is_some());
        Ok(())
    })
}

#[test]
fn the_first_node_is_restored_while_an_old_member_runs() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::ferrod()?, folder, 1).await?;
        cluster.put(0, "key", "saved").await?;
        let (alone, backup) = (cluster.setup(0).clone(), folder.join("backup.db"));
        ferroctl(&cluster, &["snapshot", "save", &backup.to_string_lossy()]).await?;
        cluster.add(0, false).await?;
        cluster.restart(1).await?;
        cluster.wipe(0)?;
        restore(&binaries::ferroctl()?, &backup, &alone)?;
        cluster.restart(0).await?;
        cluster.wait_for_log(0, "from before a restore").await?;
        tokio::time::sleep(std::time::Duration::from_secs(5)).await;
        cluster.put(0, "still", "serving").await.map(drop)
    })
}

#[test]
fn a_cluster_is_rebuilt_in_place_with_a_new_token() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::ferrod()?, folder, 3).await?;
        cluster.put(0, "old", "key").await?;
        for member in 0..3 {
            cluster.wipe(member)?;
            cluster.configure_one(member, |setup| setup.flag("--initial-cluster-token=new"));
            cluster.spawn(member)?;
            if member < 2 {
                cluster
                    .wait_for_log(member, "already been bootstrapped")
                    .await?;
            }
        }
        for member in 0..3 {
            cluster.wait_ready(member).await?;
        }
        ensure!(cluster.get(0, "old").await?.is_none());
        Ok(())
    })
}

#[test]
fn a_directory_is_copied_in_two_passes() -> Result<()> {
    let copy = |from: &Path, to: &Path| {
        let mut command = Command::new("cp");
        command.arg("-a").arg(from.join(".")).arg(to);
        output(command)
    };
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::ferrod()?, folder, 1).await?;
        let (old, new) = (cluster.setup(0).data_dir(), folder.join("new"));
        cluster.stop(0).await?;
        copy(&old, &new).await?;
        cluster.restart(0).await?;
        for _ in 0..40 {
            cluster.put(0, "large", vec![7; 1 << 20]).await?;
        }
        cluster.put(0, "last", "write").await?;
        cluster.stop(0).await?;
        copy(&old, &new).await?;
        fs::remove_dir_all(&old)?;
        fs::rename(new, old)?;
        cluster.restart(0).await?;
        ensure!(
            cluster.get(0, "last").await?.is_some()
                && cluster.setup(0).log().contains("obsolete segments")
        );
        Ok(())
    })
}

#[test]
fn a_directory_of_backups_asks_where_the_revision_falls() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::ferrod()?, folder, 1).await?;
        cluster.put(0, "key", "lost").await?;
        for day in [1, 2] {
            let file = folder.join(format!("ferrod-c-2026010{day}T000000Z.db"));
            ferroctl(&cluster, &["snapshot", "save", &file.to_string_lossy()]).await?;
            cluster.wipe(0)?;
            cluster.restart(0).await?;
        }
        let said = ferroctl(&cluster, &["snapshot", "status", &folder.to_string_lossy()]).await;
        ensure!(said.is_err_and(|it| it.to_string().contains("01T000000Z.db has revision 2")));
        Ok(())
    })
}
