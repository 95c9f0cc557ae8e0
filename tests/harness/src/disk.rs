//! A small disk, and the contents of a folder.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::not_run::NotRun;
use crate::{Program, native};

/// Returns the content of all files in a folder.
pub fn contents(folder: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let mut all = BTreeMap::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            all.extend(contents(&path)?);
        } else {
            all.insert(path.clone(), std::fs::read(&path)?);
        }
    }
    Ok(all)
}

/// A disk whose syncs can be held up.
#[derive(Debug)]
pub struct PausingDisk(PathBuf);

impl PausingDisk {
    /// Puts a program on such a disk.
    pub fn under(program: Program, folder: &Path) -> Result<(PausingDisk, Program)> {
        let (launcher, pause) = (folder.join("slow_sync"), folder.join("pause"));
        native::build("slow_sync", &launcher, &[])?;
        let program = program
            .inside([launcher.into(), "0".into()])
            .variable("SYNC_PAUSE", pause.to_string_lossy());
        Ok((PausingDisk(pause), program))
    }

    /// Holds up all syncs, until this is dropped.
    pub fn pause(&self) -> Result<()> {
        Ok(std::fs::write(&self.0, "")?)
    }
}

impl Drop for PausingDisk {
    fn drop(&mut self) {
        let _may_not_be_paused = std::fs::remove_file(&self.0);
    }
}

/// A file system in memory, unmounted when dropped.
#[derive(Debug)]
pub struct SmallDisk {
    folder: PathBuf,
}

impl SmallDisk {
    /// Mounts a disk of this size, such as `64m`, on the folder.
    pub fn mount(folder: &Path, size: &str) -> Result<Self> {
        mount(
            &["-t", "tmpfs", "-o", &format!("size={size}"), "tmpfs"],
            folder,
        )
        .context(NotRun::because("no small disk can be mounted"))?;
        Ok(Self {
            folder: folder.to_owned(),
        })
    }

    /// Leaves no room for anything.
    pub fn fill(&self) -> Result<()> {
        const BLOCK: [u8; 4096] = [1; 4096];
        let mut options = std::fs::OpenOptions::new();
        let mut ballast = options.create(true).append(true).open(self.ballast())?;
        loop {
            match ballast.write_all(&BLOCK) {
                Ok(()) => {}
                Err(error) if error.kind() == std::io::ErrorKind::StorageFull => return Ok(()),
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Deletes the file that [`SmallDisk::fill`] has written.
    pub fn empty(&self) -> Result<()> {
        Ok(std::fs::remove_file(self.ballast())?)
    }

    fn ballast(&self) -> PathBuf {
        self.folder.join("ballast")
    }

    /// Gives the disk another size.
    pub fn grow(&self, size: &str) -> Result<()> {
        mount(&["-o", &format!("remount,size={size}")], &self.folder)
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Lazily: a process that still ends must not keep the test from ending.
        let _ = Command::new("umount").arg("-l").arg(&self.folder).status();
    }
}

fn mount(args: &[&str], folder: &Path) -> Result<()> {
    let output = Command::new("mount").args(args).arg(folder).output()?;
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(())
}
