//! Refuses a copy of the directory of a member that runs elsewhere.
//!
//! Two processes with one ID could vote twice. And since the copy counts the later start, the others
//! would take the real member for an old copy, which then gives up its data.
//!
//! Directories that were moved or swapped are welcome, so only the answer of the real member proves a
//! copy. A file remembers that for the times when the real member is down.

use std::time::Duration;

use ferrod_config::Config;
use ferrod_datadir::{StateFile, layout};
use ferrod_store::Member;

use super::open::{Opened, texts};
use crate::error::Error;

/// Has the peer URLs of the real member. Only its existence counts.
const FILE: StateFile = StateFile::named(layout::COPY);
/// Leaves time for a dead name server.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(6);
const APPLIED_POLL: Duration = Duration::from_millis(2);

/// Checks a member with data before it talks to the others.
///
/// # Errors
/// If its directory is a copy.
pub(super) async fn refuse(config: &Config, opened: &Opened) -> Result<(), Error> {
    let (engine, dir) = (&opened.engine, config.member_dir());
    let advertised = texts(&config.advertise_peer_urls);
    let is_elsewhere = |owner: &Member| {
        owner.name != config.name && !owner.peer_urls.iter().any(|url| advertised.contains(url))
    };
    let owner = || {
        engine
            .cluster
            .load()
            .members
            .present
            .get(&engine.member.0)
            .cloned()
    };
    // The latest changes of members may be in the log alone.
    let replayed = async {
        while owner().as_ref().is_none_or(is_elsewhere) && opened.is_replaying() {
            tokio::time::sleep(APPLIED_POLL).await;
        }
    };
    let _or_the_disk_is_full = tokio::time::timeout(ANSWER_TIMEOUT, replayed).await;
    let owner = owner().filter(is_elsewhere);
    // A sole member has no peers that could be misled, and neither has a forced one.
    let has_peers = opened.members_count() > 1 && !config.cluster.force_new;
    let Some(owner) = owner.filter(|_| has_peers) else {
        let _mostly_missing = FILE.remove(&dir);
        return Ok(());
    };
    if !FILE.path(&dir).exists() {
        let asked = owner.peer_urls.iter().map(|url| {
            let dialer = opened.dialer();
            dialer.is_member_at(engine.cluster_id, engine.member, url, ANSWER_TIMEOUT)
        });
        if !futures_util::future::join_all(asked).await.contains(&true) {
            return Ok(());
        }
        if let Err(error) = FILE.write(&dir, &owner.peer_urls) {
            tracing::error!(%error, "failed to note that this directory is a copy");
        }
    }
    Err(Error::Start(format!(
        "{} is a copy of the directory of member {}, which was found running at {}: start this member on its own directory, or \
         remove it and add it again with a new one. If that member is gone for good and this copy is to take its place, delete {}",
        config.data_dir.display(),
        engine.member,
        owner.peer_urls.join(","),
        FILE.path(&dir).display()
    )))
}
