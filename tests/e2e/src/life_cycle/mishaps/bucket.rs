//! The continuous backup of a play, and what happens to its bucket.

mod audit;
mod stranger;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use ferrod_harness::s3::{Fault, Network};
use ferrod_harness::{Program, binaries};

use super::script::{Kind, Script};
use crate::continuous_backup::Storage;
use crate::continuous_backup::bucket::Bucket;
pub(super) use audit::Audit;
pub(super) use stranger::{Running, Stranger};

/// A cluster with these flags soon removes all files that it takes for its own.
pub(super) const SHORT_RETENTION: [&str; 2] = ["--backup-interval=1s", "--backup-keep=1"];

/// An encrypted bucket on the small S3 server.
pub(super) struct Backup {
    bucket: Bucket,
    key_file: PathBuf,
}

impl Backup {
    pub(super) fn new(folder: &Path) -> Result<Backup> {
        let bucket = Bucket::new(Storage::S3, folder, &binaries::ferroctl()?)?;
        Ok(Backup {
            bucket: bucket.encrypted(folder)?,
            key_file: folder.join("backup.key"),
        })
    }

    /// A server that ships to the bucket. The variable is no flag, because the newest release would
    /// refuse that.
    pub(super) fn program(&self, program: Program) -> Program {
        let program = self.bucket.program(program);
        program.variable("ETCD_BACKUP_CHECK_INTERVAL", "2s")
    }

    /// A server that has the bucket, but no key.
    pub(super) fn program_without_key(&self, binary: &Path) -> Result<Program> {
        let server = self.bucket.s3()?;
        let program = Program::new(binary).flag(format!("--backup-url={}", server.url()));
        Ok(program.variables(server.env()))
    }

    /// Puts a new key in the place of the old one, which is lost.
    pub(super) fn replace_key(&self) -> Result<()> {
        Ok(fs::write(&self.key_file, "8d03b6f1c74a59e2".repeat(4))?)
    }

    /// Gives the server the faults of all of the script's mishaps that concern its network.
    pub(super) fn spoil_network(&self, script: &Script) -> Result<()> {
        let server = self.bucket.s3()?;
        let has = |kind| script.has(&[kind]);
        let share = |kind, share| if has(kind) { share } else { 0.0 };
        server.set_network(Network {
            delay: Duration::from_millis(if has(Kind::SlowBucket) { 300 } else { 0 }),
            bytes_per_second: has(Kind::ThrottledBucket).then_some(20_000),
            failing_share: share(Kind::BucketErrors, 0.15),
            hanging_share: share(Kind::HungRequests, 0.03),
        });
        if has(Kind::BucketErrors) {
            server.inject(Fault::SlowDown, 8, None);
        }
        if has(Kind::HungRequests) {
            server.inject(Fault::Hang, 2, None);
        }
        Ok(())
    }

    pub(super) fn mend_network(&self) -> Result<()> {
        self.bucket.s3()?.set_network(Network::default());
        Ok(())
    }

    /// Removes the older half of the log files, as a rule of the bucket would.
    pub(super) fn expire_log(&self) -> Result<()> {
        let files = self.files("log")?;
        let mut older = files.iter().take(files.len().div_ceil(2));
        Ok(older.try_for_each(fs::remove_file)?)
    }

    pub(super) fn remove_full_backups(&self) -> Result<()> {
        Ok(self.files("full")?.iter().try_for_each(fs::remove_file)?)
    }

    pub(super) fn cut_full_backups(&self) -> Result<()> {
        for path in self.files("full")? {
            let file = fs::File::options().write(true).open(path)?;
            file.set_len(file.metadata()?.len() / 2)?;
        }
        Ok(())
    }

    /// The files in all folders of this name, in the order of their indexes.
    fn files(&self, folder_name: &str) -> Result<Vec<PathBuf>> {
        let (mut unread, mut files) = (vec![self.bucket.s3()?.directory()], Vec::new());
        while let Some(folder) = unread.pop() {
            for entry in fs::read_dir(&folder).context("read the bucket")? {
                let path = entry?.path();
                if path.is_dir() {
                    unread.push(path);
                } else if folder.ends_with(folder_name) {
                    files.push(path);
                }
            }
        }
        files.sort_by(|one, other| one.file_name().cmp(&other.file_name()));
        Ok(files)
    }
}
