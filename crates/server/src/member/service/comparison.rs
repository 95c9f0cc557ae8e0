//! Connects the comparison of members to the configuration, the directory and the start of this one.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use ferrod_backup::HeldCalls;
use ferrod_config::{Config, Gate};
use ferrod_engine::corruption_check::CorruptionChecker;
use ferrod_node::MemberId;
use ferrod_recovery::internal::differs;
use ferrod_recovery::unconfirmed;
use ferrod_replica::internal::referee::{Settings, Start};
use futures_util::FutureExt as _;
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use crate::error::Error;
use crate::member::open::Opened;

/// The decision whether this member may serve.
pub(super) struct PendingDecision {
    start: oneshot::Sender<Start>,
    decided: oneshot::Receiver<Result<(), String>>,
}

impl PendingDecision {
    /// Returns when the member may serve. One that is wrong is stopped meanwhile.
    pub(super) async fn wait(self, member: MemberId, start: Start) {
        if start.is_strict {
            tracing::info!("local-member-id" = %member, "starting initial corruption check");
        }
        if self.start.send(start).is_err() || self.decided.await != Ok(Ok(())) {
            std::future::pending().await
        }
        if start.is_strict {
            tracing::info!("local-member-id" = %member, "initial corruption checking passed; no corruption");
        }
    }
}

/// Takes up what earlier comparisons have stored. Call this before anybody can connect.
///
/// # Errors
/// If a file cannot be read.
pub(super) fn resume(opened: &Opened, member_dir: &Path) -> Result<Arc<CorruptionChecker>, Error> {
    let engine = &opened.engine;
    let verdict = differs::read(member_dir)
        .map_err(|source| Error::system("read whether this member differs", source))?;
    if let Some(reason) = verdict {
        tracing::error!(
            reason,
            "this member is fenced: it votes, but serves no client"
        );
        engine.recovery.fence(&reason);
        engine.metrics.server.recovering.set(1);
    }
    let ahead = unconfirmed::ahead(member_dir)
        .map_err(|source| Error::system("read which members are ahead", source))?;
    let (summaries, origin) = (opened.summaries.clone(), opened.newcomer().origin());
    Ok(Arc::new(CorruptionChecker::new(
        engine.clone(),
        summaries,
        origin,
        ahead,
    )))
}

/// Adds the comparison to the tasks of the member.
pub(super) fn spawn(
    checker: Arc<CorruptionChecker>,
    opened: &Opened,
    config: &Config,
    tasks: &mut JoinSet<()>,
) -> PendingDecision {
    let settings = Settings {
        compactions: config.checks.compactions,
        all_rows: config.checks.newest,
        wants_alarms: config.checks.newest.is_some()
            || config.gates.set_value(Gate::CompactHashCheck) == Some(true),
        ..checker.settings()
    };
    let ((start, started), (decision, decided)) = (oneshot::channel(), oneshot::channel());
    let (services, member_dir) = (opened.services.clone(), config.member_dir());
    let on_behind =
        move |ahead: &BTreeSet<u64>| note_behind(&services.held_calls, &member_dir, ahead);
    let task = async move {
        checker
            .drive(settings, started.map(Result::ok), on_behind, decision)
            .await;
    };
    tasks.spawn(task.boxed());
    PendingDecision { start, decided }
}

/// Remembers which members are ahead, so that a restart without them does not let this one serve.
fn note_behind(held_calls: &HeldCalls, member_dir: &Path, ahead: &BTreeSet<u64>) {
    held_calls.note_unconfirmed();
    // A member must be able to start on a full disk.
    if let Err(error) = unconfirmed::mark_behind(member_dir, ahead) {
        tracing::warn!(%error, "failed to note that this member may lack data");
    }
    let ids: Vec<String> = ahead.iter().map(|id| MemberId(*id).to_string()).collect();
    tracing::error!(
        members = ids.join(","),
        path = %unconfirmed::path(member_dir).display(),
        "serving no client until these members agree, because they may have data that this one lacks; \
         if they are lost for good, stop all members and remove this file on each"
    );
}
