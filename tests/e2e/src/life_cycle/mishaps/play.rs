//! One script on one lineup: founds the cluster, lets the mishaps happen, and looks who serves.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::{Client, PATIENCE, Program, binaries};
use ferrod_proto::etcdserverpb::StatusRequest;
use futures_util::future::{join_all, select_all};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::alerts::{self, Monitor, SCRAPE_INTERVAL};
use super::bucket::{Audit, Backup};
use super::clients::{Clients, PAUSE, within_timeout};
use super::data::Requests;
use super::judge;
use super::mishap::Mishaps;
use super::outcome::{Outage, Outcome, Phases};
use super::script::{Kind, Lineup, Members, Script};
use super::site::Site;
use super::world::{self, endpoint};
use crate::life_cycle::contents::Contents;
use crate::worker::Worker;

/// The level of the newest release, above which it refuses the data.
const HOLD_FOR_ROLLBACK: &str = "--max-cluster-level=5";
/// How long a state lasts before it is looked at: several restarts of a member that ends at once,
/// and longer than etcd keeps a silent connection.
const DWELL: Duration = Duration::from_secs(6);
/// How long etcd is given to serve. ferrod gets more, so that a busy machine fails no script.
const ETCD_PATIENCE: Duration = Duration::from_secs(20);
/// After a minute, and the scrapes that see its beginning and its end, an alert must fire.
const ALERT_LIMIT: Duration = Duration::from_secs(60 + 2 * SCRAPE_INTERVAL.as_secs());

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Play {
    pub(super) script: Script,
    pub(super) lineup: Lineup,
    /// Who is waited for.
    pub(super) awaited: Phases<Members>,
    pub(super) subject: PathBuf,
    pub(super) folder: PathBuf,
}

impl Play {
    /// Lets another process of this program call [`Play::run`]. Only the logs are kept.
    pub(super) fn run_in_own_world(&self) -> Result<Outcome> {
        fs::create_dir_all(&self.folder)?;
        let log = self.folder.join("play.log");
        let output = world::command()
            .arg(std::env::current_exe()?)
            .args(["mishaps", "--play", &serde_json::to_string(self)?])
            // Flags and mishaps name files in it.
            .current_dir(&self.folder)
            .stderr(fs::File::create(&log)?)
            .output()?;
        let data = self
            .script
            .machines()
            .iter()
            .map(|member| format!("m{}/data", member + 1));
        for name in data.chain(["saved", "other"].map(str::to_owned)) {
            let _may_not_exist = fs::remove_dir_all(self.folder.join(name));
        }
        ensure!(output.status.success(), "{}", fs::read_to_string(log)?);
        Ok(serde_json::from_slice(&output.stdout)?)
    }

    pub(super) async fn run(&self) -> Result<Outcome> {
        let has_backup = self.script.has_bucket() && self.lineup != Lineup::Etcd;
        let backup = has_backup.then(|| Backup::new(&self.folder)).transpose()?;
        let mut subject = Program::new(&self.subject);
        if self.script.has(&[Kind::OldImage]) {
            subject = subject.flag(HOLD_FOR_ROLLBACK);
        }
        let subject = match &backup {
            Some(backup) => backup.program(subject),
            None => subject,
        };
        let mut site = Site::new(&self.script, self.lineup, subject, &self.folder).await?;
        site.found().await.context("found the cluster")?;
        let leader = endpoint(self.script.leader);
        let mut contents = Contents::begin(&leader).await?;
        if self.script.is_secure {
            contents
                .set_auth(&contents.connect(&leader).await?, true)
                .await?;
        }
        if !self.script.has(&[Kind::NoKeys]) {
            contents.write(&contents.connect(&leader).await?, 1).await?;
        }
        let day = Day {
            play: self,
            user: self.start_user(&site).await?,
            site,
            backup,
            contents,
            clients: Clients::new(&self.script, self.lineup),
            monitor: Monitor::new()?,
        };
        let machines = self.script.machines().iter();
        let clients = select_all(machines.map(|member| Box::pin(day.clients.work_at(member))));
        tokio::select! {
            outcome = day.live() => outcome,
            failed = day.site.supervise() => match failed? {},
            (never, ..) = clients => match never {},
            never = day.monitor.watch(self.script.all()), if self.lineup != Lineup::Etcd => match never {},
        }
    }

    /// Starts etcd's Go client with all endpoints, unless its keys would disturb the script.
    async fn start_user(&self, site: &Site) -> Result<Option<Worker>> {
        if self.script.has(&[Kind::NoKeys]) || self.script.has_bucket() {
            return Ok(None);
        }
        let mut user = Command::new(binaries::installed("go", "user")?);
        match &site.security {
            Some(security) => security.secure_user(&mut user, self.script.all()),
            None => _ = user.args(self.script.all().iter().map(endpoint)),
        }
        Worker::start_user(user.stderr(fs::File::create("user.log")?))
            .await
            .map(Some)
    }
}

/// A play under way.
struct Day<'a> {
    play: &'a Play,
    site: Site,
    backup: Option<Backup>,
    /// What was written before the mishaps.
    contents: Contents,
    clients: Clients,
    user: Option<Worker>,
    monitor: Monitor,
}

impl Day<'_> {
    async fn live(&self) -> Result<Outcome> {
        let script = &self.play.script;
        let mut mishaps = Mishaps::new(&self.site, &self.clients, self.backup.as_ref());
        let mut outcome = Outcome::default();
        let serving = self
            .serving(script.all(), PATIENCE, &mishaps.requests)
            .await;
        let errors = self.clients.errors.take();
        ensure!(serving == script.all(), "before any mishap: {errors:?}");
        let mut audit = match &self.backup {
            Some(backup) => Some(Audit::begin(&self.site, backup, &self.monitor).await?),
            None => None,
        };
        for mishap in &script.mishaps {
            mishaps.prepare(mishap).await?;
        }
        for mishap in &script.mishaps {
            self.site.note(&format!("{mishap} begins"))?;
            mishaps
                .begin(mishap)
                .await
                .with_context(|| format!("begin {mishap}"))?;
        }
        self.observe(0, &mut mishaps.requests, &mut outcome).await?;
        if let Some(audit) = &mut audit {
            audit.check(false).await?;
        }
        for mishap in script.mishaps.iter().rev() {
            self.site.note(&format!("{mishap} ends"))?;
            mishaps
                .end(mishap)
                .await
                .with_context(|| format!("end {mishap}"))?;
        }
        self.observe(1, &mut mishaps.requests, &mut outcome).await?;
        if let Some(audit) = &mut audit {
            audit.check(true).await?;
        }
        let has_panicked = |member: &usize| {
            self.site
                .setup(*member)
                .log()
                .lines()
                .any(is_panic_of_ferrod)
        };
        Ok(Outcome {
            wrong: self.clients.wrong.take(),
            requests: mishaps.requests.answers,
            backup_faults: audit.map(|audit| audit.faults).unwrap_or_default(),
            lacks_flag: mishaps.lacks_flag,
            panicked: script.machines().iter().filter(has_panicked).collect(),
            ..outcome
        })
    }

    async fn observe(
        &self,
        phase: usize,
        requests: &mut Requests,
        outcome: &mut Outcome,
    ) -> Result<()> {
        let Play { script, lineup, .. } = self.play;
        if !script.keeps_writes(*lineup) {
            // Answers of processes that were just killed may still be on their way.
            sleep(PAUSE).await;
            self.clients.forget_writes();
        }
        if !script.keeps_writes(*lineup) || script.unreliable(*lineup).count() > 0 {
            requests.written.clear();
        }
        sleep(DWELL).await;
        let patience = if *lineup == Lineup::Etcd {
            ETCD_PATIENCE
        } else {
            PATIENCE
        };
        outcome.serving[phase] = self
            .serving(self.play.awaited[phase], patience, requests)
            .await;
        outcome.errors[phase] = self.clients.errors.borrow().clone();
        if let Some(user) = &self.user
            && script.is_majority(outcome.serving[phase])
        {
            outcome.user_errors[phase] = Some(user.errors().await?);
        }
        if *lineup != Lineup::Etcd {
            outcome.outages.extend(self.sit_out_outage().await?);
            self.note_alarms(outcome).await;
        }
        Ok(())
    }

    /// Waits for members to serve, and returns all that do.
    async fn serving(&self, awaited: Members, patience: Duration, requests: &Requests) -> Members {
        let (began, mut checked) = (now(), Members::default());
        self.clients.forget_rounds();
        sleep(8 * PAUSE).await;
        loop {
            for member in self.clients.serving().without(checked).iter() {
                match within_timeout(self.check(member, requests)).await {
                    Ok(()) => checked = checked.with(Members::from_iter([member])),
                    Err(error) => self.clients.note_error(member, &error),
                }
            }
            checked = checked.among(self.clients.serving());
            let missing = judge::missing(&self.play.script, awaited, checked);
            if missing.count() == 0 || now() - began > patience {
                return checked;
            }
            sleep(PAUSE).await;
        }
    }

    async fn check(&self, member: usize, requests: &Requests) -> Result<()> {
        self.clients.check_all(member).await?;
        if let Some(what) = self.contents.lost_at(&endpoint(member)).await? {
            self.clients
                .note_wrong(member, format!("has lost {what}"))?;
        }
        if let Some(key) = requests.lost_at(member).await? {
            self.clients
                .note_wrong(member, format!("has lost {key:?}"))?;
        }
        Ok(())
    }

    /// If no write is acknowledged, waits until an alert is due.
    async fn sit_out_outage(&self) -> Result<Option<Outage>> {
        while self.clients.outage() < ALERT_LIMIT {
            if self.clients.outage() < DWELL {
                return Ok(None);
            }
            sleep(PAUSE).await;
        }
        let alerts = self.monitor.firing_after(Duration::ZERO)?;
        let script = &self.play.script;
        let others = script
            .etcd(self.play.lineup)
            .with(script.struck_by(&[Kind::OldImage]));
        let ask = async |member| alerts::page(member, "/health", DWELL).await.map(|_| member);
        let healthy = join_all(script.all().without(others).iter().map(ask)).await;
        let healthy = healthy.into_iter().flatten().collect();
        // The outage may just be ending.
        sleep(3 * PAUSE).await;
        Ok((self.clients.outage() > ALERT_LIMIT).then_some(Outage { alerts, healthy }))
    }

    /// Asks for the status, because the list of alarms needs a quorum.
    async fn note_alarms(&self, outcome: &mut Outcome) {
        let errors_of = |member| {
            within_timeout(async move {
                let mut maintenance = Client::connect(&endpoint(member)).await?.maintenance();
                Ok(maintenance
                    .status(StatusRequest {})
                    .await?
                    .into_inner()
                    .errors)
            })
        };
        let all = self.play.script.all();
        for error in join_all(all.iter().map(errors_of))
            .await
            .iter()
            .flatten()
            .flatten()
        {
            let is_named = |member: &usize| error.contains(&self.site.ids[*member].to_string());
            let named: Members = all.iter().filter(is_named).collect();
            let named = if named.count() == 0 { all } else { named };
            if error.contains("alarm:NOSPACE") {
                outcome.no_space = outcome.no_space.with(named);
            } else if error.contains("alarm:CORRUPT") {
                outcome.corrupt = outcome.corrupt.with(named);
            }
        }
    }
}

fn is_panic_of_ferrod(line: &str) -> bool {
    line.contains(r#""level":"panic""#) && line.contains(".rs:")
        || line.contains("overflowed its stack")
}
