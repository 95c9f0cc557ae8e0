//! A member whose disk is full.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::PATIENCE;
use ferrod_harness::clock::poll;
use ferrod_harness::disk::SmallDisk;
use ferrod_harness::pages;

use super::Operator;

impl Operator {
    /// Moves a member to a small disk, fills that, and starts it there. It is killed when it has had
    /// space again, and moves back.
    pub(super) async fn fill_disk(&mut self, member: usize) -> Result<()> {
        let setup = self.cluster.setup(member).clone();
        let (dir, aside) = (setup.data_dir(), self.folder.join("aside"));
        self.cluster.stop(member).await?;
        fs::rename(&dir, &aside)?;
        fs::create_dir(&dir)?;
        let disk = SmallDisk::mount(&dir, "300m")
            .context("mount a small disk, or use --without=full-disk")?;
        copy(&aside.join("member"), &dir)?;
        fs::write(dir.join("ferrod.lock"), "")?;
        fs::remove_dir_all(aside.join("member"))?;
        disk.fill()?;
        self.cluster
            .restart(member)
            .await
            .context("start on a full disk")?;
        disk.empty()?;
        let is_well = poll(PATIENCE, async || {
            pages::get(&setup.endpoint(), "/health")
                .await
                .ok()
                .filter(|page| page.status == 200)
        });
        is_well
            .await
            .with_context(|| format!("it does not get well\n{}", setup.log_tail(8)))?;
        self.cluster.kill(member)?;
        copy(&dir.join("member"), &aside)?;
        drop(disk);
        fs::rename(&aside, &dir)?;
        self.cluster.restart(member).await
    }
}

/// Copies a folder into another one. Zeros take space in the copy, as they do in a preallocated log.
fn copy(folder: &Path, into: &Path) -> Result<()> {
    let status = Command::new("cp")
        .args(["-a", "--sparse=never"])
        .args([folder, into])
        .status()?;
    ensure!(status.success(), "copy {}", folder.display());
    Ok(())
}
