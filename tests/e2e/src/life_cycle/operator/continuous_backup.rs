//! Operations with the continuous backup, and undo.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::programs::output;
use ferrod_harness::{HOLD, Program, binaries};

use super::super::contents::Contents;
use super::Operator;
use crate::continuous_backup::bucket::{Bucket, Window};
use crate::continuous_backup::{Storage, wait_shipped};

/// Three of the model's keys have this prefix, and the others must stay as they are.
const NARROW_PREFIX: &str = "key-1";
const WIDE_PREFIX: &str = "key-";

/// The bucket of all clusters of a life, and what it must have of the present one.
#[derive(Default)]
pub(super) struct ContinuousBackup {
    /// Made when it is first needed.
    bucket: Option<Bucket>,
    is_on: bool,
    /// States that were shipped, each right after its last revision.
    moments: Vec<Contents>,
}

impl ContinuousBackup {
    /// After this, no earlier state is restored.
    pub(super) fn forget_moments(&mut self) {
        self.moments.clear();
    }

    fn bucket(&self) -> Result<&Bucket> {
        self.bucket.as_ref().context("there is no bucket")
    }
}

impl Operator {
    /// The program of a member that is neither an etcd nor an earlier release.
    pub(super) fn ferrod(&self) -> Program {
        match &self.continuous.bucket {
            Some(bucket) if self.continuous.is_on => bucket.program(self.program.clone()),
            _ => self.program.clone(),
        }
    }

    /// Restarts the members one by one, with or without the flags of the bucket.
    pub(super) async fn set_shipping(&mut self, is_on: bool, choice: u8) -> Result<()> {
        if self.continuous.bucket.is_none() {
            let storage = [Storage::S3, Storage::File][usize::from(choice % 2)];
            let bucket = Bucket::new(storage, &self.folder, &binaries::ferroctl()?)?;
            self.continuous.bucket = Some(match choice % 4 < 2 {
                true => bucket.encrypted(&self.folder)?,
                false => bucket,
            });
        }
        self.continuous.is_on = is_on;
        let program = match self.is_held {
            true => self.ferrod().flag(HOLD),
            false => self.ferrod(),
        };
        for member in self.cluster.members() {
            self.cluster.stop(member).await?;
            self.set_program(member, &program);
            self.cluster.restart(member).await?;
        }
        Ok(())
    }

    /// Waits until the bucket has caught up, if the cluster ships. A full backup that begins a window
    /// is then older than the next write.
    pub(super) async fn wait_for_bucket(&self) -> Result<()> {
        match self.continuous.is_on {
            true => wait_shipped(&self.cluster, self.contents.revision()).await,
            false => Ok(()),
        }
    }

    /// Waits until the present state can be restored, and remembers it. The last change must have
    /// been a put.
    pub(super) async fn note_moment(&mut self) -> Result<()> {
        if self.continuous.is_on {
            self.wait_for_bucket().await?;
            self.continuous.moments.push(self.contents.clone());
        }
        Ok(())
    }

    /// The generation that is being shipped, if any is.
    pub(super) async fn generation(&self) -> Result<Option<u64>> {
        if !self.continuous.is_on {
            return Ok(None);
        }
        let cluster = self.cluster_id().await?;
        let windows = self.continuous.bucket()?.windows().await?;
        let is_present = |w: &&Window| w.cluster == cluster && w.contains(self.contents.revision());
        let present = windows.iter().rfind(is_present);
        let present = present.with_context(|| format!("the present is not in {windows:#?}"))?;
        Ok(Some(present.generation))
    }

    async fn cluster_id(&self) -> Result<String> {
        let header = self.client(0).await?.status().await?.header;
        let id = header.context("an answer has a header")?.cluster_id;
        Ok(format!("{id:x}"))
    }

    /// One of the shipped states, and the flags that name it.
    async fn choose_moment(&self, choice: u8) -> Result<(Contents, [String; 2])> {
        let moments = &self.continuous.moments;
        ensure!(!moments.is_empty(), "nothing was shipped");
        let moment = moments[usize::from(choice) % moments.len()].clone();
        let flags = [
            format!("--cluster-id={}", self.cluster_id().await?),
            format!("--to-revision={}", moment.revision()),
        ];
        Ok((moment, flags))
    }

    pub(super) async fn restore_from_bucket(&mut self, choice: u8) -> Result<()> {
        let (moment, flags) = self.choose_moment(choice).await?;
        let flags = flags.each_ref().map(String::as_str);
        self.give_up_cluster(3)?;
        self.contents = moment;
        for member in self.cluster.members() {
            let bucket = self.continuous.bucket()?;
            bucket.restore(self.cluster.setup(member), &flags).await?;
        }
        self.cluster.start_all().await
    }

    /// Verifies a moment, and everything up to the newest one.
    pub(super) async fn verify_bucket(&self, choice: u8) -> Result<()> {
        let (moment, [cluster, to_revision]) = self.choose_moment(choice).await?;
        let bucket = self.continuous.bucket()?;
        let reached = bucket.verify(&[&cluster, &to_revision]).await?;
        ensure!(reached == moment.revision(), "it has reached {reached}");
        let newest = bucket.verify(&[&cluster]).await?;
        ensure!(
            newest >= self.contents.revision(),
            "it has reached {newest}"
        );
        Ok(())
    }

    /// What an operator does with the bucket while this etcd leads. Any ferrod beside it ships.
    pub(super) async fn use_bucket_beside(&mut self, etcd: usize, choice: u8) -> Result<()> {
        let is_shipped = self.continuous.is_on && self.cluster.members().len() > 1;
        if is_shipped {
            self.wait_for_bucket().await?;
            self.write_and_check(choice).await?;
            self.note_moment().await?;
            self.verify_bucket(choice).await?;
        }
        self.undo_from(etcd, is_shipped, choice).await?;
        self.write_and_check(choice).await
    }

    /// Uses the bucket in three of four cases, if there is one.
    pub(super) async fn undo(&mut self, member: usize, choice: u8) -> Result<()> {
        let uses_bucket = self.continuous.is_on && choice % 4 != 3;
        self.undo_from(member, uses_bucket, choice).await
    }

    /// Changes keys and leases, and sets the keys back. Before the bucket is used, the history is
    /// compacted.
    async fn undo_from(&mut self, member: usize, uses_bucket: bool, choice: u8) -> Result<()> {
        let client = self.client(member).await?;
        let past = self.contents.clone();
        for round in 0..3 {
            self.contents
                .write(&client, round + u64::from(choice))
                .await?;
        }
        let mut command = match uses_bucket {
            true => {
                self.contents.compact(&client).await?;
                self.continuous.bucket()?.command(&["undo", "--from"])
            }
            false => {
                let mut command = Command::new(binaries::ferroctl()?);
                command.arg("undo");
                command
            }
        };
        let prefix = [WIDE_PREFIX, WIDE_PREFIX, NARROW_PREFIX][usize::from(choice / 4 % 3)];
        command
            .arg(format!(
                "--endpoints={}",
                self.cluster.setup(member).endpoint()
            ))
            .args(self.contents.user_flag())
            .arg(format!("--prefix={prefix}"))
            .arg(format!("--to-revision={}", past.revision()))
            .arg("--yes");
        output(command).await?;
        self.contents.follow_undo(&client, &past, prefix).await
    }
}
