//! `ferroctl snapshot save` on a full disk.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use ferrod_harness::disk::SmallDisk;
use ferrod_harness::{Client, Program, Setup};

/// If the disk is full, a backup fails with the reason and leaves no files, and the last backup is
/// still there.
///
/// covers: D-11
pub(super) async fn leaves_nothing(ferroctl: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let disk = folder.path().join("disk");
    std::fs::create_dir(&disk)?;
    let _disk = SmallDisk::mount(&disk, "1m")?;
    let member = Setup::new(Program::ferrod()?, folder.path())?.start()?;
    let endpoint = member.setup().endpoint();
    let client = Client::connect(&endpoint).await?;
    let file = disk.join("backup.db");
    let save = || {
        Command::new(ferroctl)
            .arg(format!("--endpoints={endpoint}"))
            .args(["snapshot", "save"])
            .arg(&file)
            .output()
    };
    ensure!(save()?.status.success(), "a small backup was not saved");
    let last = std::fs::read(&file)?;
    for number in 0..4 {
        client.put(format!("{number}"), vec![1; 500_000]).await?;
    }
    let refused = save()?;
    let errors = String::from_utf8_lossy(&refused.stderr);
    ensure!(
        refused.status.code() == Some(5) && errors.to_lowercase().contains("no space left"),
        "{}: {errors}",
        refused.status
    );
    let files = std::fs::read_dir(&disk)?.count();
    let is_same = std::fs::read(&file)? == last;
    ensure!(
        files == 1 && is_same,
        "{files} files are left, and the last backup is the same: {is_same}"
    );
    member.stop()?;
    Ok(())
}
