//! The start of a member that has lost data, or that may be about to.
//!
//! If a start finds damage, or the marker of damage that was found before, the member recovers from
//! its peers. First it stores the marker. Then it asks the other members how to recover
//! (`ask_peers.rs`), for as long as it takes, and changes nothing until a leader has answered. Then
//! it renames the damaged log and database (`quarantine.rs`), begins an empty log under the same
//! identity, and starts. It neither votes nor answers clients until it has caught up. Each step is
//! recorded in the marker before the next one, so a later start continues after a crash.
//! `docs/internals/recovery.md` explains why this is safe.
//!
//! With fewer than three voters, the others could not tell what was lost. Such a member refuses to
//! start, and changes nothing.
//!
//! A member whose log is right and whose state is wrong needs none of this (`replace_state.rs`).

mod ask_peers;
mod damage;
pub(super) mod first_start;
pub(super) mod force_new_cluster;
mod local_evidence;
mod quarantine;
mod replace_state;
mod stale_log;
pub(super) mod unavailable;
pub(super) mod unclean_shutdowns;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ferrod_config::Config;
use ferrod_config::ids::ClusterId;
use ferrod_datadir::DataDir;
use ferrod_env::{Disk, RealDisk};
use ferrod_node::{DurableLog, LogIndex, Term};
use ferrod_proto::peer::{RecoverRequest, peer_request, peer_response};
use ferrod_recovery::internal::differs;
use ferrod_recovery::{RecoveryMarker, ReplacementPlan};
use ferrod_wal::Identity;

use super::join::NewMember;
use super::listeners::Listeners;
use super::open::{self, Opened, log_options};
use super::start_counter::StartCounter;
use crate::error::Error;
pub(super) use damage::{
    OpenError, of_backend, of_foreign_backend, of_lost_backend, of_node, of_store,
};
use ferrod_engine::Engine;
use local_evidence::has_peers;
use quarantine::quarantine;
use unavailable::Notice;

/// Limit of attempts to open the member. If even a new log is damaged, recovery cannot help.
const ATTEMPTS_MAX: u32 = 3;
/// Interval of checking whether the member has recovered.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Number of these checks after which the leader is told again how far the log of this member goes.
const POLLS_PER_REPORT: u32 = 20;
/// Timeout for the answer of a member. A leader first needs the confirmation of a majority.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(8);

/// How a recovering member starts.
#[derive(Debug, Clone)]
pub(super) struct RecoveringStart {
    /// The damage, for the administrator.
    pub(super) reason: String,
    /// The member has recovered when it has applied this entry.
    pub(super) until: LogIndex,
}

/// Reads the marker of a recovering member, if there is one.
///
/// # Errors
/// If the file cannot be read.
pub(super) fn read_marker(config: &Config) -> Result<Option<RecoveryMarker>, Error> {
    let dir = config.member_dir();
    RecoveryMarker::read(&dir).map_err(|source| system("read", &RecoveryMarker::path(&dir), source))
}

/// Everything that is needed to open a member.
pub(super) struct MemberOpener<'a> {
    pub(super) config: &'a Config,
    /// Number of runtimes for clients.
    pub(super) runtimes: usize,
    /// For a directory without data.
    pub(super) new: Option<NewMember>,
    pub(super) dir: &'a DataDir,
    /// Where a recovering member tells clients why it does not answer them.
    pub(super) listeners: &'a Listeners,
}

impl MemberOpener<'_> {
    /// Opens the member. If it finds damage, it first asks the other members how to recover, for as
    /// long as it takes.
    ///
    /// # Errors
    /// The inner one describes damage from which it cannot recover, as in a cluster with too few other
    /// members.
    pub(super) async fn open(
        &self,
        marker: Option<RecoveryMarker>,
    ) -> Result<Result<Opened, String>, Error> {
        let (config, dir) = (self.config, self.dir);
        force_new_cluster::check(config)?;
        let mut recovering = match marker {
            Some(marker) => Some(self.resume(marker).await?),
            None => None,
        };
        let (mut attempts, starts) = (0, StartCounter::default());
        loop {
            let opened = self.replace_state().await.and_then(|()| {
                let (new, dialer) = (self.new.as_ref(), self.listeners.dialer());
                stale_log::open_without(dir, || {
                    open::open(
                        config,
                        self.runtimes,
                        new,
                        dir,
                        &starts,
                        recovering.as_ref(),
                        dialer,
                    )
                })
            });
            let damage = match opened {
                Ok(opened) => return Ok(Ok(opened)),
                Err(OpenError::Other(error)) => return Err(error),
                Err(OpenError::Damage(damage)) => damage,
            };
            attempts += 1;
            let may_recover = attempts < ATTEMPTS_MAX
                && !config.cluster.force_new
                && has_peers(config, dir, damage.backend_is_readable);
            let reason = ferrod_logging::error_chain(&Error::from(damage));
            if !may_recover {
                let refusal = format!(
                    "{reason}; the data of this member are damaged, and it cannot get them from peers: go on with an intact \
                     member or a backup; {}",
                    config.directories().last_resort()
                );
                // If even new files are damaged, the disk is to blame.
                return if attempts == 1 {
                    Ok(Err(refusal))
                } else {
                    Err(Error::Start(refusal))
                };
            }
            let marker = RecoveryMarker { reason, plan: None };
            write(config, &marker)?;
            recovering = Some(self.resume(marker).await?);
        }
    }

    /// Continues the recovery after the last step that the marker records.
    async fn resume(&self, mut marker: RecoveryMarker) -> Result<RecoveringStart, Error> {
        let (config, dir) = (self.config, self.dir);
        tracing::error!(
            reason = marker.reason,
            "this member is recovering: its data are damaged, so it gets them from its peers"
        );
        // The recovery replaces the database, too.
        replace_state::remove_marker(config)?;
        let mut plan = match marker.plan {
            Some(plan) => plan,
            None => {
                let _unavailable = self
                    .listeners
                    .serve_notice(&Notice::recovering(&marker.reason))?;
                ask_peers::until_answered(config, dir, self.listeners).await?
            }
        };
        marker.plan = Some(plan);
        write(config, &marker)?;
        if !plan.aside {
            quarantine(dir, plan.number)?;
            let member_dir = config.member_dir();
            differs::clear(&member_dir)
                .map_err(|source| system("remove", &differs::path(&member_dir), source))?;
            plan.aside = true;
            marker.plan = Some(plan);
            write(config, &marker)?;
        }
        begin_log(config, dir, &plan)?;
        Ok(RecoveringStart {
            reason: marker.reason,
            until: LogIndex(plan.until),
        })
    }
}

fn write(config: &Config, marker: &RecoveryMarker) -> Result<(), Error> {
    let dir = config.member_dir();
    let written = marker.write(&dir);
    written.map_err(|source| system("write", &RecoveryMarker::path(&dir), source))
}

fn system(doing: &str, path: &Path, source: std::io::Error) -> Error {
    Error::system(format!("{doing} {}", path.display()), source)
}

/// Begins the new log, unless an earlier attempt has done so.
fn begin_log(config: &Config, dir: &DataDir, plan: &ReplacementPlan) -> Result<(), Error> {
    dir.claim_wal_again()?;
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    let identity = Identity {
        cluster: plan.cluster,
        member: plan.member,
    };
    let term = Term(plan.term);
    let begun = DurableLog::recreate(disk, &dir.wal, log_options(config), identity, term);
    match begun {
        Ok(_) | Err(ferrod_node::LogError::Wal(ferrod_wal::Error::Exists { .. })) => Ok(()),
        Err(source) => Err(Error::system("create the log", source)),
    }
}

/// Waits until a recovering member has caught up, and removes the marker. Meanwhile it regularly
/// tells the leader how far its log goes.
///
/// # Errors
/// If the marker cannot be removed.
pub(super) async fn wait_until_caught_up(opened: &Opened, config: &Config) -> Result<(), Error> {
    let engine = &opened.engine;
    let mut polls = 0_u32;
    while engine.node.status().recovering {
        if polls.is_multiple_of(POLLS_PER_REPORT) {
            report_log_end(opened).await;
        }
        polls = polls.wrapping_add(1);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let dir = config.member_dir();
    RecoveryMarker::remove(&dir)
        .map_err(|source| system("remove", &RecoveryMarker::path(&dir), source))
}

/// Lets a member that has caught up, and whose state was compared, answer clients.
pub(super) fn finish(engine: &Engine) {
    engine.recovery.finish();
    engine.metrics.server.recovering.set(0);
    tracing::info!(
        "applied-index" = engine.node.status().applied.0,
        "this member has recovered from its peers"
    );
}

/// Tells all other members how far the log of this member goes, because the leader may assume that
/// it goes further. A new leader may answer with a lower index than an earlier one, and the
/// recovery then ends sooner.
async fn report_log_end(opened: &Opened) {
    let engine = &opened.engine;
    let (local, last) = (engine.member.0, engine.node.status().last.0);
    let requests = opened.directory().all().into_iter().map(|peer| async move {
        let content = peer_request::Content::Recover(RecoverRequest {
            member: local,
            last,
        });
        let cluster = ClusterId(engine.cluster_id.0);
        let (dialer, urls) = (opened.dialer(), peer.urls());
        dialer
            .request(cluster, peer.id(), &urls, content, ANSWER_TIMEOUT)
            .await
    });
    for response in futures_util::future::join_all(requests).await {
        if let Ok(response) = response
            && let Some(peer_response::Content::Recover(response)) = response.content
            && let Some(confirmed) = response.confirmed
        {
            engine.node.lower_recovery_target(LogIndex(confirmed.last));
        }
    }
}
