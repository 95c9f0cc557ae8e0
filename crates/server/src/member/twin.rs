//! Refuses a copy of the directory of a member that runs elsewhere.
//!
//! Two processes with one ID could vote twice. And since the copy counts the later start, the others
//! would take the real member for an old copy, which then gives up its data.
//!
//! Directories that were moved or swapped are welcome, so only the answer of the real member proves a
//! copy. A file remembers that for the times when the real member is down.
//!
//! While nobody answers for the owner, a directory at the URL of another member may be a copy or one
//! half of a swap. It waits for as long as it could not serve anyway, and a little longer.

use std::time::Duration;

use ferrod_config::Config;
use ferrod_datadir::{StateFile, layout};
use ferrod_node::MemberId;
use ferrod_peer::internal::{Occupant, Waiter};
use ferrod_store::Member;
use futures_util::future::join_all;
use tokio::time::Instant;

use super::listeners::Listeners;
use super::open::{Opened, texts};
use crate::error::Error;

/// Has the peer URLs of the real member. Only its existence counts.
const FILE: StateFile = StateFile::named(layout::COPY);
/// Leaves time for a dead name server.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(6);
const APPLIED_POLL: Duration = Duration::from_millis(2);
const OWNER_POLL: Duration = Duration::from_millis(500);
/// How much later than the others the owner may start.
const OWNER_GRACE: Duration = Duration::from_secs(15);

/// Checks a member with data before it talks to the others.
///
/// # Errors
/// If its directory is a copy.
pub(super) async fn refuse(
    config: &Config,
    opened: &Opened,
    listeners: &Listeners,
) -> Result<(), Error> {
    let (engine, dir) = (&opened.engine, config.member_dir());
    let advertised = texts(&config.advertise_peer_urls);
    let is_elsewhere = |owner: &Member| owner.name != config.name && !is_at(owner, &advertised);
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
        // The other half of a swap asks the same question here.
        let mut answering = listeners.answer_as(Waiter::Undecided(opened.identity()))?;
        let found = look_for_owner(opened, &owner, &advertised).await;
        answering.shutdown().await;
        if found != Occupant::Expected {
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

fn is_at(member: &Member, urls: &[String]) -> bool {
    member.peer_urls.iter().any(|url| urls.contains(url))
}

/// Who has the URLs of the owner. Waits for an answer if this process has those of another member.
async fn look_for_owner(opened: &Opened, owner: &Member, advertised: &[String]) -> Occupant {
    let members: Vec<Member> = opened
        .engine
        .cluster
        .load()
        .members
        .present
        .values()
        .cloned()
        .collect();
    let mut found = occupant(opened, owner).await;
    if found != Occupant::Unknown || !members.iter().any(|member| is_at(member, advertised)) {
        return found;
    }
    tracing::warn!(
        owner = owner.name.as_str(),
        "owner-peer-urls" = owner.peer_urls.join(","),
        "waiting for the owner of this data directory, which may be a copy: start the other members, or start this one on its \
         own directory. If the owner is gone for good, start this member with the owner's --name"
    );
    let mut majority_since = None;
    while found == Occupant::Unknown {
        tokio::time::sleep(OWNER_POLL).await;
        majority_since = could_serve(opened, &members, advertised)
            .await
            .then(|| majority_since.unwrap_or_else(Instant::now));
        found = occupant(opened, owner).await;
        if majority_since.is_some_and(|since: Instant| since.elapsed() >= OWNER_GRACE) {
            break;
        }
    }
    found
}

/// Whether the voters that answer would be a majority with this process.
async fn could_serve(opened: &Opened, members: &[Member], advertised: &[String]) -> bool {
    let voters = members.iter().filter(|member| !member.is_learner);
    let others = voters
        .clone()
        .filter(|voter| voter.id != opened.engine.member.0 && !is_at(voter, advertised));
    let found = join_all(others.map(|voter| occupant(opened, voter))).await;
    let running = found.iter().filter(|found| **found != Occupant::Unknown);
    running.count() + 1 > voters.count() / 2
}

async fn occupant(opened: &Opened, member: &Member) -> Occupant {
    let (dialer, cluster) = (opened.dialer(), opened.engine.cluster_id);
    let ask = member
        .peer_urls
        .iter()
        .map(|url| dialer.occupant(cluster, MemberId(member.id), url, ANSWER_TIMEOUT));
    join_all(ask)
        .await
        .into_iter()
        .max()
        .unwrap_or(Occupant::Unknown)
}
