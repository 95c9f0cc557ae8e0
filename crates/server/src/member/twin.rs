//! Finds a copy of the directory of a member that runs elsewhere.
//!
//! Two processes with one ID could vote twice. And since the copy counts the later start, the others
//! would take the real member for an old copy, which then gives up its data.
//!
//! Directories that were moved or swapped are welcome, so only the answer of the real member proves a
//! copy. A file remembers that for the times when the real member is down.

use std::time::Duration;

use ferrod_config::Config;
use ferrod_datadir::{StateFile, layout};
use ferrod_node::MemberId;
use ferrod_peer::internal::Occupant;
use ferrod_replica::internal::autopilot::Owner;
use ferrod_store::Member;
use futures_util::future::join_all;

use super::open::{Opened, texts};

/// Has the peer URLs of the real member. Only its existence counts.
const FILE: StateFile = StateFile::named(layout::COPY);
/// Leaves time for a dead name server.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(6);
const APPLIED_POLL: Duration = Duration::from_millis(2);

/// Where the member is that this directory belongs to.
pub(super) async fn owner(config: &Config, opened: &Opened) -> Owner {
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
        return Owner::Here;
    };
    if !FILE.path(&dir).exists() {
        let members = Vec::from_iter(engine.cluster.load().members.present.values().cloned());
        match occupant(opened, &owner).await {
            Occupant::Expected => {}
            Occupant::Unknown if members.iter().any(|member| is_at(member, &advertised)) => {
                let majority_at = could_serve(opened, &members, &advertised)
                    .await
                    .then(|| engine.clock.now());
                return Owner::Silent {
                    name: owner.name,
                    majority_at,
                };
            }
            Occupant::Unknown | Occupant::Other => return Owner::Here,
        }
        if let Err(error) = FILE.write(&dir, &owner.peer_urls) {
            tracing::error!(%error, "failed to note that this directory is a copy");
        }
    }
    Owner::Elsewhere(format!(
        "{} is a copy of the directory of member {}, which was found running at {}: start this member on its own directory, or \
         remove it and add it again with a new one. If that member is gone for good and this copy is to take its place, delete {}",
        config.data_dir.display(),
        engine.member,
        owner.peer_urls.join(","),
        FILE.path(&dir).display()
    ))
}

fn is_at(member: &Member, urls: &[String]) -> bool {
    member.peer_urls.iter().any(|url| urls.contains(url))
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
