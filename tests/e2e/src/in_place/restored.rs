//! A directory that etcdutl has restored begins a new history.

use anyhow::{Result, ensure};
use ferrod_harness::programs::{restore, tool};
use ferrod_harness::{Cluster, Program, binaries, run_test};

pub(super) fn run() -> Result<String> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::ferrod()?, folder, 3).await?;
        cluster.wait_for_version(0).await?;
        cluster.put(0, "key", "saved").await?;
        let backup = folder.join("backup.db");
        tool(
            &binaries::ferroctl()?,
            &[
                "snapshot",
                "save",
                &backup.to_string_lossy(),
                "--endpoints",
                &cluster.setup(0).endpoint(),
            ],
        )?;
        cluster.put(0, "key", "wrong").await?;
        for member in 0..3 {
            cluster.wipe(member)?;
            restore(&binaries::etcd("etcdutl")?, &backup, cluster.setup(member))?;
            if member == 0 {
                ensure!(
                    cluster.setup(0).start().is_err(),
                    "it serves beside the old majority"
                );
            }
        }
        cluster.start_all().await?;
        ensure!(cluster.get(0, "key").await? == Some("saved".into()));
        ensure!(
            !cluster.setup(0).log().contains("is recovering"),
            "it was taken for damaged"
        );
        Ok(())
    })?;
    Ok("a restore by etcdutl on one member after another holds".to_owned())
}
