//! The members of a fixture.
//!
//! Their URLs are stored in their data, so they must be the same on every machine. They are unix
//! sockets in the working directory, which is the folder of the test.

use std::path::Path;

use anyhow::{Context, Result};
use ferrod_harness::{Member, Program, Setup};

use super::{BACKUP, BUCKET, MEMBERS_FILE};
use crate::released::Programs;

/// Members `m1`, `m2` and so on, with their data in `m1/data` and so on.
pub(super) struct Members(Vec<Member>);

impl Members {
    /// Starts `count` members of `server`, and waits until all serve.
    pub(super) async fn start(server: &Path, folder: &Path, count: usize) -> Result<Members> {
        Members::spawn(server.into(), folder, count)?.wait().await
    }

    pub(super) fn spawn(server: Program, folder: &Path, count: usize) -> Result<Members> {
        let launcher = vec!["env".into(), "--chdir".into(), folder.into()];
        let cluster: Vec<String> = (1..=count).map(name_and_url).collect();
        let program = server.launcher(launcher).flag("--bcrypt-cost=4");
        let mut members = Vec::new();
        for number in 1..=count {
            let (name, url) = (format!("m{number}"), peer_url(number));
            let setup = Setup::named(&name, program.clone(), &folder.join(&name))?
                .flag(format!("--listen-peer-urls={url}"))
                .flag(format!("--initial-advertise-peer-urls={url}"))
                .flag(format!("--advertise-client-urls=unix://{name}:2379"));
            let setup = match folder.join(MEMBERS_FILE).exists() {
                true => setup
                    .with_members_file()
                    .flag(format!("--members-file={MEMBERS_FILE}")),
                false => setup.flag(format!("--initial-cluster={}", cluster.join(","))),
            };
            members.push(setup.spawn()?);
        }
        Ok(Members(members))
    }

    pub(super) async fn wait(self) -> Result<Members> {
        let wait = || self.0.into_iter().map(Member::wait).collect::<Result<_>>();
        Ok(Members(tokio::task::spawn_blocking(wait).await??))
    }

    pub(super) fn setups(&self) -> impl Iterator<Item = &Setup> {
        self.0.iter().map(Member::setup)
    }

    /// Where clients reach the first member.
    pub(super) fn endpoint(&self) -> String {
        self.0[0].setup().endpoint()
    }

    pub(super) async fn stop(self) -> Result<()> {
        // A member that stops waits for its clients, which are on this thread.
        let stop = || self.0.into_iter().try_for_each(|m| m.stop().map(drop));
        tokio::task::spawn_blocking(stop).await?
    }

    pub(super) fn kill(self) -> Result<()> {
        self.0.into_iter().try_for_each(Member::kill)
    }
}

/// How many members have data in `folder`.
pub(super) fn count(folder: &Path) -> usize {
    let has_data = |number: &usize| folder.join(format!("m{number}/data")).exists();
    (1..).take_while(has_data).count()
}

pub(super) fn peer_url(number: usize) -> String {
    format!("unix://m{number}:2380")
}

pub(super) fn bucket_url(folder: &Path) -> String {
    format!("file://{}", folder.join(BUCKET).display())
}

fn name_and_url(number: usize) -> String {
    format!("m{number}={}", peer_url(number))
}

/// Makes the data directory of a sole member from the backup in `folder`.
pub(super) fn restore(programs: &Programs, folder: &Path, flags: &[&str]) -> Result<()> {
    let (kind, source) = match folder.join(BUCKET).exists() {
        true => ("backup", bucket_url(folder)),
        false => ("snapshot", folder.join(BACKUP).display().to_string()),
    };
    let folder = folder.to_str().context("the folder's name is no text")?;
    let command = [
        "ferroctl",
        kind,
        "restore",
        &source,
        &format!("--data-dir={folder}/m1/data"),
        "--name=m1",
        &format!("--initial-cluster={}", name_and_url(1)),
        &format!("--initial-advertise-peer-urls={}", peer_url(1)),
    ];
    programs.run(&[&command, flags].concat()).map(drop)
}
