//! Directories as operators have them: volumes with `lost+found` that belong to the service, and
//! paths as shells complete them.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use ferrod_harness::{Setup, run_test};

use super::{Ferroctl, at, restore};

const SERVICE: u32 = 12345;

/// Restores to volumes and to new directories, and then works on the stopped member.
///
/// # Errors
/// When a directory is refused, or a file has another owner than its volume.
pub fn on_volumes(ferrod: &Path, ferroctl: &Path) -> Result<()> {
    let ctl = &Ferroctl(ferroctl);
    run_test(async |folder| {
        let old = Setup::new(ferrod, &folder.join("old"))?;
        let (_member, on, file) = (old.start()?, at(&old), folder.join("backup.db"));
        ctl.succeeds(&format!("{on} put key saved")).await?;
        let save = format!("{on} snapshot save {}", file.display());
        ctl.fails(&format!("{save}/"), "is a directory").await?;
        ctl.succeeds(&save).await?;

        let cases = [
            (true, "log/"),
            (false, "more/log/"),
            (false, "data/log/."),
            (false, "data/member/wal/"),
        ];
        for (number, (are_volumes, wal)) in cases.into_iter().enumerate() {
            let home = folder.join(format!("new-{number}"));
            let wal_flag = format!("--wal-dir={}/{wal}", home.display());
            let new = Setup::new(ferrod, &home)?.flag(&wal_flag);
            let dir = new.data_dir();
            if are_volumes {
                for volume in [&dir, &home.join("log")] {
                    fs::create_dir_all(volume.join("lost+found"))?;
                    give_to_service(volume);
                }
            }
            give_to_service(&home);
            ctl.succeeds(&format!("{}/ {wal_flag}", restore(&file, &new)))
                .await?;
            ctl.succeeds(&format!("defrag --data-dir={}/", dir.display()))
                .await?;
            ctl.succeeds(&format!("hashkv {}/member/snap/db", dir.display()))
                .await?;
            let foreign = of_others(&home, home.metadata()?.uid())?;
            ensure!(foreign.is_empty(), "another user owns {foreign:?}");
            let _member = new.start()?;
            let found = ctl.succeeds(&format!("{} get key", at(&new))).await?;
            ensure!(found == "key\nsaved\n", "{found}");
        }

        // A restore that fails leaves the volume as it was.
        let (new, volume) = (
            Setup::new(ferrod, &folder.join("failed"))?,
            folder.join("log"),
        );
        fs::create_dir_all(volume.join("lost+found"))?;
        fs::write(&file, "no backup")?;
        let line = format!("{} --wal-dir={}", restore(&file, &new), volume.display());
        ctl.fails(&line, "missing hash").await?;
        ensure!(!new.data_dir().exists() && fs::read_dir(&volume)?.count() == 1);
        Ok(())
    })
}

/// Only root can give files away. For other users, all have the same owner.
fn give_to_service(dir: &Path) {
    let _refused = chown(dir, Some(SERVICE), Some(SERVICE));
}

fn of_others(dir: &Path, owner: u32) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(of_others(&path, owner)?);
        }
        if path.metadata()?.uid() != owner && !path.ends_with("lost+found") {
            found.push(path);
        }
    }
    Ok(found)
}
