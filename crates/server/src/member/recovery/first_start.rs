//! The first start of an initial member of a new cluster. A member whose whole disk was lost looks
//! the same, so this one announces itself as new until a majority has accepted that. See
//! `newcomer.rs` of `ferrod-peer`.
//!
//! A file in the member's directory records that the announcement is necessary. It is created
//! before the log.

use std::path::Path;
use std::time::Duration;

use ferrod_node::{MemberId, clear_newcomer};
use ferrod_peer::Newcomer;

use crate::error::Error;
use crate::member::open::Opened;
use ferrod_engine::Engine;

/// Interval of checking how many members have accepted the announcement.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Waits until a majority, including this member, has accepted that it is new. If a member knows
/// better, this one stops.
///
/// # Errors
/// If too many members began with other data, or the file cannot be removed.
pub(in crate::member) async fn wait_until_accepted(
    opened: &Opened,
    dir: &Path,
) -> Result<(), Error> {
    let (engine, newcomer) = (&opened.engine, opened.newcomer());
    if !newcomer.is_newcomer() {
        return Ok(());
    }
    // The first entries add one member each. Before the last of them, this one may be a majority.
    while engine.node.status().applied < opened.committed_at_start() {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    while !is_accepted(engine, newcomer) {
        check_origins(engine, newcomer)?;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let cleared = clear_newcomer(dir);
    cleared.map_err(|source| Error::system("forget that the log is new", source))?;
    newcomer.confirm();
    Ok(())
}

fn is_accepted(engine: &Engine, newcomer: &Newcomer) -> bool {
    let members = &engine.cluster.load().members.present;
    let voters = members.values().filter(|member| !member.is_learner).count();
    newcomer.accepted_count() + 1 > voters / 2
}

/// Gives up if the members that began with the same data as this one cannot be a majority.
fn check_origins(engine: &Engine, newcomer: &Newcomer) -> Result<(), Error> {
    let members = &engine.cluster.load().members.present;
    let differing = newcomer.differing();
    let voters = members.values().filter(|member| !member.is_learner);
    let differences: Vec<&str> = voters
        .clone()
        .filter_map(|voter| differing.get(&MemberId(voter.id)))
        .map(String::as_str)
        .collect();
    if differences.is_empty() || 2 * differences.len() < voters.count() {
        return Ok(());
    }
    Err(Error::Start(format!(
        "the members of this cluster began with different data: {}; stop all of them, and restore the same backup with the same \
         --bump-revision on each one, into a new data directory",
        differences.join("; ")
    )))
}
