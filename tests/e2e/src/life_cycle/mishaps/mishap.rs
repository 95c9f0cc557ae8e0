//! Lets mishaps begin and end. A request that fails meanwhile is no error of the test: the clients
//! find out what that has cost.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::member_dir;
use ferrod_harness::programs::{restore, restore_with, text, tool};
use ferrod_harness::{Client, Cluster, Program, binaries, page_cache};
use ferrod_proto::etcdserverpb::{
    DefragmentRequest, MemberAddRequest, MemberRemoveRequest, MoveLeaderRequest, SnapshotRequest,
};
use rustix::process::Signal;
use tokio::time::{sleep, timeout};

use super::bucket::{Backup, Running, SHORT_RETENTION, Stranger};
use super::clients::{Clients, PAUSE, within_timeout};
use super::data::{self, Readers, Requests};
use super::script::{Deployment, Kind, Members, Mishap};
use super::security::pair_flags;
use super::site::Site;
use super::world::endpoint;
use crate::amplification::Flood;

/// How long an operator waits for a member before the next step.
const OPERATOR_PATIENCE: Duration = Duration::from_secs(12);
const YEAR_SECONDS: i64 = 365 * 86_400;
const AT_ONCE: Option<Duration> = Some(Duration::ZERO);
const LATE: Option<Duration> = Some(Duration::from_secs(3));

/// Carries out the mishaps of a script.
pub(super) struct Mishaps<'a> {
    site: &'a Site,
    clients: &'a Clients,
    /// `None` without mishaps of the bucket, and for etcd.
    backup: Option<&'a Backup>,
    strangers: Vec<Running>,
    readers: Option<Readers>,
    flood: Option<Flood>,
    pub(super) requests: Requests,
    pub(super) lacks_flag: bool,
}

impl<'a> Mishaps<'a> {
    pub(super) fn new(
        site: &'a Site,
        clients: &'a Clients,
        backup: Option<&'a Backup>,
    ) -> Mishaps<'a> {
        Mishaps {
            site,
            clients,
            backup,
            strangers: Vec::new(),
            readers: None,
            flood: None,
            requests: Requests::default(),
            lacks_flag: false,
        }
    }

    /// Takes the snapshots of volumes that a mishap needs, while all is well.
    pub(super) async fn prepare(&self, mishap: &Mishap) -> Result<()> {
        if !matches!(mishap.kind, Kind::Revert | Kind::RevertOlder) {
            return Ok(());
        }
        for member in mishap.who.iter() {
            let save = || replace(&saved(mishap, member), &self.dir(member));
            self.site.while_paused(member, save)?;
            if mishap.kind == Kind::RevertOlder {
                self.roll(Members::from_iter([member])).await;
            }
        }
        // The snapshots must lack some writes.
        sleep(3 * PAUSE).await;
        Ok(())
    }

    pub(super) async fn begin(&mut self, mishap: &Mishap) -> Result<()> {
        let (site, world, who) = (self.site, &self.site.world, mishap.who);
        let each = |act: &dyn Fn(usize) -> Result<()>| who.iter().try_for_each(act);
        let in_bucket = |act: &dyn Fn(&Backup) -> Result<()>| self.backup.map_or(Ok(()), act);
        let restart_with_names = |delays| {
            world.delay_names(delays);
            site.kill(who);
        };
        match mishap.kind {
            Kind::Wipe => {
                site.kill(who);
                each(&|member| remove(&self.dir(member)))?;
            }
            Kind::WipeRunning => each(&|member| remove(&self.dir(member)))?,
            Kind::Copy => {
                let source = site.script.all().without(who).first();
                site.kill(who);
                let copy = || each(&|member| replace(&self.dir(member), &self.dir(source)));
                site.while_paused(source, copy)?;
            }
            Kind::Swap => {
                site.kill(who);
                each(&|member| replace(&saved(mishap, member), &self.dir(member)))?;
                for (member, next) in who.iter().zip(who.iter().skip(1).chain(who.iter())) {
                    replace(&self.dir(member), &saved(mishap, next))?;
                }
            }
            Kind::Revert | Kind::RevertOlder => {
                site.kill(who);
                each(&|member| replace(&self.dir(member), &saved(mishap, member)))?;
            }
            Kind::RestoreOne => {
                let (setup, file) = (site.setup(who.first()), "restored.db");
                tool(
                    &binaries::ferroctl()?,
                    &[
                        "snapshot",
                        "save",
                        file,
                        "--endpoints",
                        &endpoint(who.first()),
                    ],
                )?;
                // The backup must lack some writes.
                sleep(3 * PAUSE).await;
                site.kill(who);
                let built = format!("--data-dir={}", saved(mishap, who.first()).display());
                restore_with(
                    &binaries::etcd("etcdutl")?,
                    Path::new(file),
                    &setup,
                    &[&built],
                )?;
                replace(
                    &self.dir(who.first()),
                    &saved(mishap, who.first()).join("member"),
                )?;
            }
            Kind::StrayStore => {
                let program = if site.is_etcd(who.first()) {
                    Program::etcd()?
                } else {
                    Program::new(site.subject.path())
                };
                let mut stray = Cluster::start(program, &std::path::absolute("stray")?, 1).await?;
                stray.stop(0).await?;
                site.kill(who);
                replace(&self.dir(who.first()), &member_dir(stray.setup(0)))?;
                sleep(10 * PAUSE).await;
                site.restart(site.script.all().without(who).first()).await;
            }
            Kind::Flag => self.change_flag(mishap).await?,
            Kind::Scale => {
                site.change(site.script.strays(), |machine| machine.is_off = false);
                if site.script.deployment == Deployment::StatefulSet {
                    let (all, count) = (site.script.all(), site.script.machines().count());
                    sleep(10 * PAUSE).await;
                    site.change(all, |machine| machine.listed = count);
                    self.roll(all).await;
                }
            }
            Kind::OldImage => {
                let image = site
                    .subject
                    .clone()
                    .binary(binaries::installed("ferrod-0.1.1", "ferrod")?);
                self.set_image(who, Some(image)).await;
            }
            Kind::EtcdImage => self.set_image(who, Some(Program::etcd()?)).await,
            Kind::Repeat => self.repeat_commands(self.serving(who).await).await?,
            Kind::Interrupt => self.interrupt_commands(who).await,
            Kind::WrongCertificate => {
                let wrong = &site.security.as_ref().context("it needs +tls")?.wrong_pair;
                site.change(who, |machine| {
                    machine.flags.extend(pair_flags("peer-", wrong))
                });
                site.kill(who);
            }
            Kind::Down => {
                site.change(who, |machine| machine.is_off = true);
                site.kill(who);
            }
            Kind::LateNames => restart_with_names([LATE, LATE]),
            Kind::DeadNameServer => restart_with_names([None, AT_ONCE]),
            Kind::NoNames => restart_with_names([None, None]),
            Kind::ClosedPort => each(&|member| world.set_port_closed(member, true))?,
            Kind::ColdDisk => {
                let launcher = world.slow_syncs()?;
                site.change(who, |machine| machine.launcher.clone_from(&launcher));
                site.kill(who);
                each(&|member| page_cache::drop_cached(&site.setup(member).data_dir()))?;
            }
            Kind::FullDisk => each(&|member| world.disk(member).fill())?,
            Kind::BusyProcessor => site.change(who, |machine| machine.is_throttled = true),
            Kind::ClockAhead => each(&|member| world.set_clock(member, YEAR_SECONDS))?,
            Kind::ClockBehind => each(&|member| world.set_clock(member, -YEAR_SECONDS))?,
            Kind::StalledReader => {
                let readers = data::open_readers(self.serving(who).await);
                self.readers = within_timeout(readers).await.ok();
            }
            Kind::GreedyClient => {
                let url = endpoint(self.serving(who).await);
                log(within_timeout(Flood::of_keys(&url))
                    .await
                    .map(|flood| self.flood = Some(flood)));
            }
            Kind::NoKeys => {}
            Kind::LongNames => self.requests.try_long_names(self.serving(who).await).await,
            Kind::EdgeRequests => self.requests.try_limits(self.serving(who).await).await,
            Kind::Churn => log(data::churn(self.serving(who).await).await),
            Kind::ManyRows => log(data::many_rows(self.serving(who).await, 20_000).await),
            Kind::MillionRows => log(data::many_rows(self.serving(who).await, 1_000_000).await),
            Kind::LongChurn => log(data::long_churn(self.serving(who).await).await),
            Kind::MissingLog => in_bucket(&Backup::expire_log)?,
            Kind::MissingFull => in_bucket(&Backup::remove_full_backups)?,
            Kind::CutFull => in_bucket(&Backup::cut_full_backups)?,
            Kind::ReplacedKey => {
                in_bucket(&Backup::replace_key)?;
                self.roll(who).await;
            }
            Kind::ForgottenKey => {
                let image = self
                    .backup
                    .map(|it| it.program_without_key(site.subject.path()));
                self.set_image(who, image.transpose()?).await;
                self.move_leader(who.first()).await;
            }
            Kind::Drill | Kind::DrillWithToken | Kind::ForcedCopy | Kind::Twin => {
                if let Some(backup) = self.backup {
                    self.strangers
                        .push(Stranger::start(site, backup, mishap).await?);
                }
            }
            Kind::Emptied => {
                site.change(site.ferrod(), |machine| {
                    machine.flags.extend(SHORT_RETENTION.map(str::to_owned));
                });
                site.kill(who);
                each(&|member| remove(&self.dir(member)))?;
            }
            Kind::SlowBucket | Kind::ThrottledBucket | Kind::HungRequests | Kind::BucketErrors => {
                in_bucket(&|backup| backup.spoil_network(&site.script))?;
            }
        }
        Ok(())
    }

    /// Mends the world, and takes back what an operator can take back.
    pub(super) async fn end(&mut self, mishap: &Mishap) -> Result<()> {
        let (site, world, who) = (self.site, &self.site.world, mishap.who);
        let each = |act: &dyn Fn(usize) -> Result<()>| who.iter().try_for_each(act);
        match mishap.kind {
            Kind::WipeRunning => site.kill(who),
            Kind::StrayStore => {
                site.kill(who);
                each(&|member| remove(&self.dir(member)))?;
            }
            Kind::Flag | Kind::WrongCertificate | Kind::Emptied => {
                site.change(who, |machine| machine.flags.clear());
                site.kill(who);
            }
            Kind::Scale => {
                site.change(site.script.strays(), |machine| machine.is_off = true);
                site.kill(site.script.strays());
            }
            Kind::OldImage | Kind::EtcdImage | Kind::ForgottenKey => {
                self.set_image(who, None).await
            }
            Kind::Down => site.change(who, |machine| machine.is_off = false),
            Kind::LateNames | Kind::DeadNameServer | Kind::NoNames => {
                world.delay_names([AT_ONCE; 2])
            }
            Kind::ClosedPort => each(&|member| world.set_port_closed(member, false))?,
            Kind::FullDisk => each(&|member| world.disk(member).empty())?,
            Kind::BusyProcessor => {
                site.change(who, |machine| machine.is_throttled = false);
                who.iter()
                    .for_each(|member| site.signal(member, Signal::CONT));
            }
            Kind::ClockAhead | Kind::ClockBehind => each(&|member| world.set_clock(member, 0))?,
            Kind::StalledReader => self.readers = None,
            Kind::GreedyClient => self.flood = None,
            Kind::Drill | Kind::DrillWithToken | Kind::ForcedCopy | Kind::Twin => {
                self.strangers.clear()
            }
            Kind::SlowBucket | Kind::ThrottledBucket | Kind::HungRequests | Kind::BucketErrors => {
                self.backup.map_or(Ok(()), Backup::mend_network)?;
            }
            _ => {}
        }
        Ok(())
    }

    async fn change_flag(&mut self, mishap: &Mishap) -> Result<()> {
        let (member, flag) = (mishap.who.first(), format!("--{}", mishap.flag));
        if self.site.is_etcd(member) {
            let mut etcd = std::process::Command::new(binaries::etcd("etcd")?);
            let output = etcd.args([&flag, "--version"]).output()?;
            self.lacks_flag = text(&output).contains("flag provided but not defined");
        }
        if !self.lacks_flag {
            self.site
                .change(mishap.who, |machine| machine.flags.push(flag.clone()));
        }
        self.roll(mishap.who).await;
        self.move_leader(self.site.script.leader).await;
        self.requests.try_limits(member).await;
        Ok(())
    }

    async fn move_leader(&self, member: usize) {
        let target_id = self.site.ids[member];
        for asked in self.site.script.all().iter() {
            let moved = within_timeout(async {
                let mut maintenance = Client::connect(&endpoint(asked)).await?.maintenance();
                Ok(maintenance
                    .move_leader(MoveLeaderRequest { target_id })
                    .await?)
            });
            let _only_the_leader_agrees = moved.await;
        }
    }

    /// An etcd member only restarts, as for another patch release.
    async fn set_image(&self, who: Members, image: Option<Program>) {
        let ferrod = who.among(self.site.ferrod());
        self.site
            .change(ferrod, |machine| machine.image.clone_from(&image));
        self.roll(who).await;
    }

    async fn repeat_commands(&self, member: usize) -> Result<()> {
        let Ok(client) = Client::connect(&endpoint(member)).await else {
            return Ok(());
        };
        let add = MemberAddRequest {
            peer_urls: vec!["http://127.0.0.99:2380".to_owned()],
            is_learner: true,
        };
        let restorer = match self.site.is_etcd(member) {
            true => binaries::etcd("etcdutl")?,
            false => binaries::ferroctl()?,
        };
        // Members refuse changes until they have been connected for five seconds.
        sleep(Duration::from_secs(5)).await;
        let mut id = 0;
        for _ in 0..2 {
            let added =
                within_timeout(async { Ok(client.cluster().member_add(add.clone()).await?) });
            id = added
                .await
                .ok()
                .and_then(|it| it.into_inner().member)
                .map_or(id, |it| it.id);
            let (one, other) = tokio::join!(maintain(member), maintain(member));
            if let Ok(backup) = one.or(other) {
                fs::write("backup.db", backup)?;
                log(restore(
                    &restorer,
                    Path::new("backup.db"),
                    &self.site.setup(member),
                ));
            }
        }
        for _ in 0..2 {
            let request = MemberRemoveRequest { id };
            log(within_timeout(async { Ok(client.cluster().member_remove(request).await?) }).await);
        }
        Ok(())
    }

    async fn interrupt_commands(&self, who: Members) {
        for millis in [3, 20] {
            self.wait_for(who).await;
            let commands = futures_util::future::join_all(who.iter().map(maintain));
            let _interrupted = timeout(Duration::from_millis(millis), commands).await;
            self.site.kill(who);
        }
        for millis in [60, 90, 150, 300] {
            sleep(Duration::from_millis(millis)).await;
            self.site.kill(who);
        }
    }

    /// Restarts one member after the other.
    async fn roll(&self, who: Members) {
        for member in who.iter() {
            self.site.restart(member).await;
            self.wait_for(Members::from_iter([member])).await;
        }
    }

    async fn wait_for(&self, who: Members) {
        self.clients.forget_rounds();
        poll(OPERATOR_PATIENCE, async || {
            sleep(PAUSE).await;
            (self.clients.serving().among(who) == who).then_some(())
        })
        .await;
    }

    /// The member of a mishap, or one that serves if it does not.
    async fn serving(&self, who: Members) -> usize {
        self.wait_for(who).await;
        let serving = self.clients.serving();
        let mut choices = who.among(serving).iter().chain(serving.iter());
        choices.next().unwrap_or(who.first())
    }

    fn dir(&self, member: usize) -> PathBuf {
        member_dir(&self.site.setup(member))
    }
}

/// Compacts, defragments and takes a backup, all at once.
async fn maintain(member: usize) -> Result<Vec<u8>> {
    let client = Client::connect(&endpoint(member)).await?;
    let defragment = async {
        Ok(client
            .maintenance()
            .defragment(DefragmentRequest {})
            .await?)
    };
    let back_up = async {
        let mut stream = client
            .maintenance()
            .snapshot(SnapshotRequest {})
            .await?
            .into_inner();
        let mut backup = Vec::new();
        while let Some(part) = stream.message().await? {
            backup.extend(part.blob);
        }
        Ok(backup)
    };
    let (_, _, backup) = tokio::join!(
        data::compact(&client),
        within_timeout(defragment),
        within_timeout(back_up)
    );
    backup
}

fn log<T>(done: Result<T>) {
    if let Err(error) = done {
        eprintln!("refused: {error:#}");
    }
}

/// Where a mishap keeps the copy of a directory.
fn saved(mishap: &Mishap, member: usize) -> PathBuf {
    PathBuf::from(format!("saved/{:?}-{member}", mishap.kind))
}

/// Replaces a directory by a copy of another one, which an earlier mishap may have removed.
pub(super) fn replace(dir: &Path, by: &Path) -> Result<()> {
    remove(dir)?;
    fs::create_dir_all(dir.parent().context("it has a parent")?)?;
    if by.exists() {
        tool(
            Path::new("cp"),
            &["-a", &by.to_string_lossy(), &dir.to_string_lossy()],
        )?;
    }
    Ok(())
}

/// The directory is renamed first, because a running member may add files to it.
fn remove(dir: &Path) -> Result<()> {
    if dir.exists() {
        let doomed = dir.with_extension("removed");
        fs::rename(dir, &doomed)?;
        fs::remove_dir_all(doomed)?;
    }
    Ok(())
}
