//! Adding and removing members.

use anyhow::{Context, Result};
use ferrod_proto::etcdserverpb::{MemberAddRequest, MemberRemoveRequest};

use super::{Cluster, Slot};
use crate::clock::poll;
use crate::{Member, PATIENCE};

/// Refusals of a change that passes once the members have been connected for a while.
const UNHEALTHY: [&str; 2] = [
    "etcdserver: unhealthy cluster",
    "etcdserver: re-configuration failed due to not enough started members",
];

impl Cluster {
    /// Adds a member through another one, and returns its ID. It is the last one now, and does not
    /// run yet.
    ///
    /// # Errors
    /// When the cluster refuses it.
    pub async fn add(&mut self, through: usize, is_learner: bool) -> Result<u64> {
        let joining = self.prepare_joining()?;
        let request = MemberAddRequest {
            peer_urls: vec![self.setup(joining).advertised_url()],
            is_learner,
        };
        let client = self.client(through).await?;
        let added = until_healthy(async || client.cluster().member_add(request.clone()).await);
        let added = added.await.inspect_err(|_| self.forget(joining));
        let added = added.context("add a member")?.into_inner();
        Ok(added.member.context("the new member")?.id)
    }

    /// Prepares a member that joins, and returns its number. The caller tells the cluster about it.
    ///
    /// # Errors
    /// When no port is free or a folder cannot be made.
    pub fn prepare_joining(&mut self) -> Result<usize> {
        let setup = self.next_setup()?.flag("--initial-cluster-state=existing");
        let others = self.members.iter().map(|slot| slot.setup.name_and_url());
        self.members.push(Slot::new(setup.others(others.collect())));
        Ok(self.members.len() - 1)
    }

    /// Kills a member for good, without telling the cluster. Higher numbers fall by one.
    pub fn forget(&mut self, member: usize) {
        self.members.remove(member);
        self.update_endpoints();
    }

    /// Removes a member through another one, or itself, and returns its process. Higher numbers
    /// fall by one.
    ///
    /// # Errors
    /// When the cluster refuses that.
    pub async fn remove(&mut self, member: usize, through: usize) -> Result<Member> {
        let id = self.id(member).await?;
        let client = self.client(through).await?;
        // The load should not use a member that is about to be removed.
        let process = self.take(member)?;
        let request = MemberRemoveRequest { id };
        let removed = until_healthy(async || client.cluster().member_remove(request).await);
        removed.await.context("remove a member")?;
        self.members.remove(member);
        Ok(process)
    }
}

/// Repeats a change of members while the cluster is not healthy enough for it.
pub async fn until_healthy<T, E>(mut change: impl AsyncFnMut() -> Result<T, E>) -> Result<T>
where
    E: std::error::Error + Send + Sync + 'static,
{
    let changed = poll(PATIENCE, async || match change().await {
        Err(error) if UNHEALTHY.iter().any(|it| error.to_string().contains(it)) => None,
        outcome => Some(outcome),
    });
    Ok(changed.await.context("the cluster stays unhealthy")??)
}
