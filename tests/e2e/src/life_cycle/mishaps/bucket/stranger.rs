//! Another cluster that writes to the same bucket: a copy, a twin or a drill.
//!
//! It has the flags and addresses of the real cluster, and so its ID. That takes a network of its
//! own, from which it reaches the bucket as a directory.

use std::convert::Infallible;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use anyhow::{Context, Result, bail};
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::member_dir;
use ferrod_harness::programs::{member_flags, output};
use ferrod_harness::{Client, PATIENCE, Program, binaries};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::super::clients::{PAUSE, within_timeout};
use super::super::mishap::replace;
use super::super::script::{Kind, Lineup, Mishap, Script};
use super::super::site::Site;
use super::super::world::{self, endpoint};
use super::{Backup, SHORT_RETENTION};
use crate::continuous_backup::bucket::reported_revision;

/// The file that says that the stranger has written, or that its restore was refused.
const BEGUN: &str = "begun";
const COPY: &str = "copy";

#[derive(Debug, Serialize, Deserialize)]
pub(in super::super) struct Stranger {
    kind: Kind,
    /// The member that is copied, and that is written to.
    member: usize,
    script: Script,
    subject: PathBuf,
    folder: PathBuf,
    url: String,
    key_flag: String,
}

/// Dropping it kills the stranger's members.
pub(in super::super) struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _may_have_ended = self.0.kill().and_then(|()| self.0.wait());
    }
}

impl Stranger {
    /// Lets another process of this program call [`Stranger::run`].
    pub(in super::super) async fn start(
        site: &Site,
        backup: &Backup,
        mishap: &Mishap,
    ) -> Result<Running> {
        let ferrod = site.ferrod();
        let mut choices = mishap.who.among(ferrod).iter().chain(ferrod.iter());
        let mut stranger = Stranger {
            kind: mishap.kind,
            member: choices.next().context("a member runs ferrod")?,
            script: site.script.clone(),
            subject: site.subject.path().to_owned(),
            folder: std::path::absolute(mishap.to_string())?,
            url: format!("file://{}", backup.bucket.s3()?.directory().display()),
            key_flag: format!("--backup-key-file={}", backup.key_file.display()),
        };
        stranger.script.mishaps.clear();
        let (folder, member) = (&stranger.folder, stranger.member);
        fs::create_dir_all(folder)?;
        if mishap.kind == Kind::ForcedCopy {
            let copy = || replace(&folder.join(COPY), &member_dir(&site.setup(member)));
            site.while_paused(member, copy)?;
        }
        let mut command = world::command();
        command.arg(std::env::current_exe()?).current_dir(folder);
        command.args(["mishaps", "--stranger", &serde_json::to_string(&stranger)?]);
        let running = Running(command.spawn()?);
        let begun = poll(2 * PATIENCE, async || {
            sleep(PAUSE).await;
            folder.join(BEGUN).exists().then_some(())
        });
        begun.await.context("the other cluster does not start")?;
        Ok(running)
    }

    pub(in super::super) async fn run(&self) -> Result<()> {
        let flags = [
            &format!("--backup-url={}", self.url),
            self.key_flag.as_str(),
        ];
        let flags = flags.into_iter().chain(SHORT_RETENTION);
        let program = flags.fold(Program::new(&self.subject), Program::flag);
        let mut site = Site::new(&self.script, Lineup::Ferrod, program, &self.folder).await?;
        match self.kind {
            Kind::Twin => site.found().await?,
            Kind::ForcedCopy => {
                replace(&member_dir(&site.setup(self.member)), Path::new(COPY))?;
                site.change(self.script.all(), |machine| machine.is_off = true);
                site.change([self.member].into_iter().collect(), |machine| {
                    machine.is_off = false;
                    machine.flags.push("--force-new-cluster".to_owned());
                });
            }
            Kind::Drill | Kind::DrillWithToken => {
                if let Err(error) = self.restore(&site).await {
                    eprintln!("there is no drill: {error:#}");
                    return Ok(fs::write(BEGUN, "")?);
                }
            }
            other => bail!("{other:?} starts no cluster"),
        }
        tokio::select! {
            failed = site.supervise() => match failed? {},
            failed = self.write() => match failed? {},
        }
    }

    /// All members get the moment that the first one has got.
    async fn restore(&self, site: &Site) -> Result<()> {
        let mut moment = None;
        for member in self.script.all().iter() {
            let setup = site.setup(member);
            let mut command = Command::new(binaries::ferroctl()?);
            command.args(["backup", "restore", &self.url, &self.key_flag]);
            command.args(self.script.deployment.token_flag());
            command.args(
                (self.kind == Kind::DrillWithToken).then_some("--initial-cluster-token=drill"),
            );
            command.args(&moment).args(member_flags(&setup));
            let revision = reported_revision(&output(command).await?)?;
            moment = Some(format!("--to-revision={revision}"));
        }
        Ok(())
    }

    /// Overwrites a key of the model, faster than the real cluster's revision grows.
    async fn write(&self) -> Result<Infallible> {
        loop {
            let written = within_timeout(async {
                let client = Client::connect(&endpoint(self.member)).await?;
                for _ in 0..8 {
                    client.put("key-0", "of a stranger").await?;
                }
                Ok(())
            });
            if written.await.is_ok() {
                fs::write(BEGUN, "")?;
            }
            sleep(PAUSE).await;
        }
    }
}
