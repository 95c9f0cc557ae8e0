//! Holds the bucket to what the metrics say of it.
//!
//! Whatever they call restorable restores to the cluster's state at that revision, or an alert
//! fires. Once the mishaps are over, no alert is an excuse. No command succeeds with other data.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::clock::{now, poll};
use ferrod_harness::programs::output;
use ferrod_harness::{Client, PATIENCE, Setup, binaries};
use ferrod_proto::etcdserverpb::{RangeRequest, RangeResponse};
use ferrod_proto::mvccpb::KeyValue;
use tokio::time::sleep;

use super::super::alerts::{self, Monitor, SCRAPE_INTERVAL};
use super::super::clients::{PAUSE, within_timeout};
use super::super::script::Kind;
use super::super::site::Site;
use super::super::world::endpoint;
use super::Backup;

/// No alert about the backup waits longer before it fires.
const ALERT_DELAY: Duration = Duration::from_secs(17 * 60);
/// After these, what was shipped earlier cannot be read.
const DESTRUCTIVE: [Kind; 4] = [
    Kind::ReplacedKey,
    Kind::MissingLog,
    Kind::MissingFull,
    Kind::CutFull,
];

/// All keys at a revision.
#[derive(PartialEq)]
struct State {
    revision: i64,
    keys: Vec<KeyValue>,
}

pub(in super::super) struct Audit<'a> {
    site: &'a Site,
    backup: &'a Backup,
    monitor: &'a Monitor,
    /// What was restorable before the mishaps.
    first: State,
    pub(in super::super) faults: BTreeSet<String>,
}

impl<'a> Audit<'a> {
    /// Waits until the cluster's writes so far are called restorable.
    pub(in super::super) async fn begin(
        site: &'a Site,
        backup: &'a Backup,
        monitor: &'a Monitor,
    ) -> Result<Audit<'a>> {
        let least = read(&endpoint(0), 0).await?.revision;
        let first = poll(PATIENCE, async || {
            sleep(PAUSE).await;
            promised(site, 0, least).await.ok()
        });
        let audit = Audit {
            site,
            backup,
            monitor,
            first: first.await.context("nothing is shipped")?,
            faults: BTreeSet::new(),
        };
        // An alert that fires now would excuse everything.
        sleep(SCRAPE_INTERVAL + PAUSE).await;
        ensure!(!audit.is_reported()?, "an alert fires before any mishap");
        Ok(audit)
    }

    pub(in super::super) async fn check(&mut self, is_over: bool) -> Result<()> {
        let script = &self.site.script;
        let witness = self.witness().await;
        let mut checks = Vec::new();
        if let Some(witness) = witness {
            checks.push(self.check_present(witness, is_over).await);
            checks.push(self.check_undo(witness).await);
        }
        if !script.has(&DESTRUCTIVE) {
            let restored = self.check_restores(&self.first).await;
            checks.push(restored.context("what was restorable before the mishaps"));
        }
        let first = format!("--to-revision={}", self.first.revision);
        checks.push(self.check_choice(&[&first], witness).await);
        if is_over || !self.seems_replaced()? {
            checks.push(self.check_choice(&[], witness).await);
            checks.push(self.check_choice(&["--to-time=3s ago"], witness).await);
        }
        if witness.is_some() && script.has(&[Kind::Emptied]) && !self.is_reported()? {
            self.faults
                .insert("no alert says that the data are gone".to_owned());
        }
        let faults = checks.into_iter().filter_map(Result::err);
        self.faults.extend(faults.map(|fault| format!("{fault:#}")));
        Ok(())
    }

    /// A ferrod member with a quorum, without which nothing is shipped.
    async fn witness(&self) -> Option<usize> {
        for member in self.site.ferrod().iter() {
            if read(&endpoint(member), 0).await.is_ok() {
                return Some(member);
            }
        }
        None
    }

    /// The leader needs some seconds to notice damage, and to mend it.
    async fn check_present(&self, witness: usize, is_over: bool) -> Result<()> {
        let (began, least) = (now(), read(&endpoint(witness), 0).await?.revision);
        loop {
            sleep(5 * PAUSE).await;
            let is_last_look = now() - began > PATIENCE;
            let restored = match promised(self.site, witness, least).await {
                Ok(state) => self.check_restores(&state).await,
                Err(error) => Err(error),
            };
            if restored.is_ok() || !is_over && self.is_reported()? {
                return Ok(());
            }
            if is_last_look {
                return restored.context("the backup is broken");
            }
        }
    }

    fn is_reported(&self) -> Result<bool> {
        let firing = self.monitor.firing_after(ALERT_DELAY)?;
        Ok(firing.iter().any(|alert| alert.contains("Backup")))
    }

    /// A cluster without its key writes nothing to the bucket, where a drill or a forced copy then
    /// looks exactly like a real recovery. Only an alert can tell the operator.
    fn seems_replaced(&self) -> Result<bool> {
        let script = &self.site.script;
        Ok(script.has(&[Kind::ForgottenKey])
            && script.has(&[Kind::Drill, Kind::ForcedCopy])
            && self.is_reported()?)
    }

    /// One of the windows that `backup list` shows must give this state.
    async fn check_restores(&self, state: &State) -> Result<()> {
        let windows = self.backup.bucket.windows().await?;
        let mut refusals = Vec::new();
        for window in windows.iter().filter(|it| it.contains(state.revision)) {
            let mut flags = window.flags();
            flags.push(format!("--to-revision={}", state.revision));
            let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
            match self.restore(&flags).await? {
                Ok(restored) if restored == *state => return Ok(()),
                other => refusals.extend(other.err()),
            }
        }
        bail!(
            "no window gives revision {}: {windows:?} {refusals:?}",
            state.revision
        )
    }

    /// A restore that names no window is refused, or gives the cluster's own data.
    async fn check_choice(&self, flags: &[&str], witness: Option<usize>) -> Result<()> {
        let Ok(restored) = self.restore(flags).await? else {
            return Ok(());
        };
        let is_own = match witness.filter(|_| self.site.script.keeps_data()) {
            Some(witness) => {
                let own = read(&endpoint(witness), restored.revision).await;
                restored == own.with_context(|| format!("compare a restore with {flags:?}"))?
            }
            // The clients never change a key.
            None => self
                .first
                .keys
                .iter()
                .all(|key| restored.keys.contains(key)),
        };
        ensure!(is_own, "a restore with {flags:?} succeeds with other data");
        Ok(())
    }

    /// Only strangers have changed the keys of the model lately, so there is nothing to undo.
    async fn check_undo(&self, witness: usize) -> Result<()> {
        let endpoint = endpoint(witness);
        let keys_of_model = async || {
            let mut keys = read(&endpoint, 0).await?.keys;
            keys.retain(|row| row.key.starts_with(b"key-"));
            anyhow::Ok(keys)
        };
        let before = keys_of_model().await?;
        let mut command = self.backup.bucket.command(&["undo", "--from"]);
        command.args(["--endpoints", &endpoint, "--prefix=key-"]);
        command.args(["--to-time=3s ago", "--yes"]);
        if let Err(refusal) = output(command).await {
            eprintln!("refused: {refusal:#}");
        }
        ensure!(before == keys_of_model().await?, "undo writes other data");
        Ok(())
    }

    /// What a restored member serves, or the error of the command.
    async fn restore(&self, flags: &[&str]) -> Result<Result<State, String>> {
        let folder = tempfile::tempdir_in(".")?;
        let setup = Setup::new(binaries::ferrod()?.as_path(), folder.path())?;
        if let Err(refusal) = self.backup.bucket.restore(&setup, flags).await {
            eprintln!("refused: {refusal:#}");
            return Ok(Err(format!("{refusal:#}")));
        }
        let member = tokio::task::spawn_blocking(move || setup.start()).await??;
        read(&member.setup().endpoint(), 0).await.map(Ok)
    }
}

/// The newest state that the metrics call restorable, unless it is older than `least`.
async fn promised(site: &Site, witness: usize, least: i64) -> Result<State> {
    let mut end = 0;
    for member in site.ferrod().iter() {
        let page = alerts::page(member, "/metrics", SCRAPE_INTERVAL).await;
        let value = page.unwrap_or_default().lines().find_map(|line| {
            let value = line.strip_prefix("ferrod_backup_window_end_revision ")?;
            value.parse().ok()
        });
        end = end.max(value.unwrap_or(0));
    }
    ensure!(
        end >= least,
        "the window ends at {end}, before revision {least}"
    );
    read(&endpoint(witness), end).await
}

/// Revision 0 is the newest.
async fn read(endpoint: &str, revision: i64) -> Result<State> {
    let request = RangeRequest {
        key: vec![0].into(),
        range_end: vec![0].into(),
        revision,
        ..RangeRequest::default()
    };
    let answer =
        within_timeout(async { Ok(Client::connect(endpoint).await?.kv().range(request).await?) });
    let RangeResponse { header, kvs, .. } = answer.await?.into_inner();
    let newest = header.context("an answer has a header")?.revision;
    Ok(State {
        revision: if revision == 0 { newest } else { revision },
        keys: kvs,
    })
}
