//! The file as people save it, and as they break it.

use std::fs;
use std::os::unix::fs::symlink;

use anyhow::{Context, Result};
use ferrod_harness::programs::output;
use ferrod_harness::{Cluster, Program, run_test};

use super::testbed::{THREE, on_three, refused, stays, three_listed, under_load, wait_blocked};

/// All forms of a file are the same file: otherwise `init` and the leader would refuse.
pub(super) fn saved_forms() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(Program::ferrod()?, folder, 4)?;
        cluster.configure(|_, setup| setup.with_members_file());
        save_in_all_forms(&cluster, 3)?;
        (0..3).try_for_each(|member| cluster.spawn(member))?;
        output(cluster.cluster_command(0, &["init"])?).await?;
        cluster.wait_for_members(THREE, &[]).await?;
        let scenario = async |cluster: &mut Cluster| {
            save_in_all_forms(cluster, 4)?;
            cluster.spawn(3)?;
            cluster.wait_for_members(THREE, &[3]).await.map(drop)
        };
        under_load(&mut cluster, scenario).await.map(drop)
    })
}

fn save_in_all_forms(cluster: &Cluster, listed: usize) -> Result<()> {
    let path = |member| cluster.setup(member).members_file();
    let plain = cluster.members_file(3, 0..listed);
    fs::write(path(0), format!("\u{feff}{}", plain.replace('\n', "\r\n")))?;

    let mut quoted = "---\n# Generated\nmembers:\n".to_owned();
    for setup in (0..listed).rev().map(|member| cluster.setup(member)) {
        quoted += &format!(
            "    '{}': \"{}/\" # rack 1\n",
            setup.name(),
            setup.peer_url()
        );
    }
    fs::write(
        path(1),
        quoted + "voters: \"3\"\nreplace-after: 600s\npaused: false\n",
    )?;

    // The kubelet writes a ConfigMap into a new directory, and swaps a link.
    let beside = |name: &str| path(2).with_file_name(name);
    let version = beside(&format!("..{listed}"));
    fs::create_dir(&version)?;
    fs::write(version.join("members.yaml"), &plain)?;
    symlink(version, beside("..data_tmp"))?;
    fs::rename(beside("..data_tmp"), beside("..data"))?;
    if !path(2).exists() {
        symlink("..data/members.yaml", path(2))?;
    }
    Ok(fs::write(path(3), plain)?)
}

/// A file that is cut off, missing, or not the same on all voters changes nothing.
pub(super) fn broken_file() -> Result<()> {
    on_three(async |cluster, _| {
        let before = cluster.membership(0).await?;
        cluster.distribute(&cluster.members_file(3, 0..2))?;
        fs::remove_file(cluster.setup(2).members_file())?;
        stays(cluster, &before).await.context("cut after a line")?;
        let whole = cluster.members_file(3, 0..3);
        cluster.distribute(&whole[..whole.len() - 2])?;
        stays(cluster, &before).await.context("cut within a port")?;

        cluster.distribute(&whole)?;
        let smaller = cluster.members_file(2, 0..2);
        fs::write(cluster.setup(0).members_file(), &smaller)?;
        fs::write(cluster.setup(2).members_file(), &smaller)?;
        wait_blocked(cluster).await?;
        stays(cluster, &before).await.context("differing files")?;
        cluster.distribute(&smaller)?;
        cluster.wait_for_members(&[0, 1], &[]).await.map(drop)
    })
}

/// An invalid file stops a start, and the message names the cause.
pub(super) fn refused_starts() -> Result<()> {
    run_test(async |folder| {
        let cluster = three_listed(Program::ferrod()?, folder)?;
        let (first, whole) = (cluster.setup(0), cluster.members_file(3, 0..3));
        refused(
            first.clone().flag("--force-new-cluster").command(),
            &["cluster recover"],
        )
        .await?;
        let url = cluster.setup(1).peer_url();
        for (file, cause) in [
            (cluster.members_file(3, 0..2), "voters"),
            (cluster.members_file(0, 0..3), "voters"),
            (whole.replace("voters: 3\n", ""), "voters"),
            (whole.clone() + "voters: 1\n", "voters"),
            (cluster.members_file(3, [0, 1, 2, 1]), "m2"),
            (format!("{whole}  m4: {url}/\n"), "m4"),
            (whole.clone() + "pause: true\n", "pause"),
            (whole.clone() + "replace-after: 10\n", "replace-after"),
            (whole.clone() + "avoid-leader: [m9]\n", "m9"),
        ] {
            cluster.distribute(&file)?;
            refused(first.command(), &[cause]).await.context(file)?;
        }
        Ok(())
    })
}
