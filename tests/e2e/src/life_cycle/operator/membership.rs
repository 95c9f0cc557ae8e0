//! Adds and removes members by commands, as with etcd.

use std::process::ExitStatus;

use anyhow::{Context, Result, ensure};
use ferrod_client::{Error, KeyRange};
use ferrod_harness::clock::poll;
use ferrod_harness::{PATIENCE, Program, Setup, until_healthy};
use ferrod_proto::ApiError;

use super::{Operator, STRICT, learner};

impl Operator {
    /// Only the strict check may refuse a change until the members have been connected for a while.
    async fn reconfigure<T>(&self, change: impl AsyncFn() -> Result<T, Error>) -> Result<T> {
        match self.program.has_flag(STRICT) {
            true => until_healthy(change).await,
            false => Ok(change().await?),
        }
    }

    pub(super) async fn add(&mut self, through: usize, is_learner: bool) -> Result<()> {
        self.add_with(through, is_learner, None).await
    }

    pub(super) async fn add_with(
        &mut self,
        through: usize,
        is_learner: bool,
        etcd: Option<Program>,
    ) -> Result<()> {
        let client = self.client(through).await?;
        let new = self.cluster.prepare_joining()?;
        let urls = vec![self.cluster.setup(new).advertised_url()];
        let added = self
            .reconfigure(async || client.member_add(urls.clone(), is_learner).await)
            .await?;
        let id = added.member.context("the new member")?.id;
        if is_learner {
            let early = client
                .member_promote(id)
                .await
                .err()
                .and_then(|error| error.api());
            ensure!(
                early == Some(ApiError::LearnerNotReady),
                "a learner that never ran: {early:?}"
            );
        }
        let is_etcd = etcd.is_some();
        if is_etcd {
            // It asks only one member, and ends if that one has not applied the addition yet.
            for member in 0..new {
                self.client(member)
                    .await?
                    .get(KeyRange::single("any"))
                    .await?;
            }
        }
        let program = etcd.unwrap_or_else(|| self.ferrod());
        self.set_program(new, &program.flag("--initial-cluster-state=existing"));
        self.cluster.restart(new).await?;
        self.contents
            .check_stranger(&self.cluster.setup(new).endpoint())
            .await?;
        if is_learner {
            client
                .member_update(id, vec![self.cluster.setup(new).advertised_url()])
                .await?;
            if !is_etcd && !client.auth_status().await?.enabled {
                learner::serves_little(&self.cluster.client(new).await?).await?;
            }
            let promoted = poll(PATIENCE, async || match client.member_promote(id).await {
                Err(error) if error.api() == Some(ApiError::LearnerNotReady) => None,
                promoted => Some(promoted),
            });
            promoted.await.context("the learner does not catch up")??;
        }
        self.all_vote().await
    }

    /// Removes a ferrod that runs: as the leader by its own hand, or else through another member.
    pub(super) async fn dismiss(&mut self, member: usize, as_leader: bool) -> Result<()> {
        let (setup, mut through) = (
            self.cluster.setup(member).clone(),
            self.cluster.other_than(member),
        );
        if as_leader {
            self.move_leader(member).await?;
            let leader = self.client(member).await?.status().await?.leader;
            ensure!(leader == self.id(member).await?, "another member leads");
            let refused = self
                .client(through)
                .await?
                .move_leader(self.id(through).await?)
                .await;
            let refused = refused.err().and_then(|error| error.api());
            ensure!(
                refused == Some(ApiError::NotLeader),
                "a follower hands over: {refused:?}"
            );
            through = member;
        }
        let status = self.remove(member, through).await?;
        ensure!(status.success(), "a removed member ended with {status}");
        self.all_vote().await?;
        is_not_accepted(setup).await
    }

    pub(super) async fn remove(&mut self, member: usize, through: usize) -> Result<ExitStatus> {
        let id = self.id(member).await?;
        let client = self.client(through).await?;
        self.reconfigure(async || client.member_remove(id).await)
            .await?;
        let status = self.cluster.wait_end(member).await?;
        self.cluster.forget(member);
        Ok(status)
    }

    pub(super) async fn remove_lost(&mut self, member: usize) -> Result<()> {
        let id = self.id(member).await?;
        let client = self.client(self.cluster.other_than(member)).await?;
        self.cluster.forget(member);
        self.wait_for_leader().await?;
        Ok(client.member_remove(id).await.map(drop)?)
    }

    pub(super) async fn force_new_cluster(&mut self, survivor: usize) -> Result<()> {
        self.cluster.kill_all()?;
        let lost = self.cluster.members().find(|member| *member != survivor);
        let lost = lost.map(|member| self.cluster.setup(member).clone());
        for member in self
            .cluster
            .members()
            .rev()
            .filter(|member| *member != survivor)
        {
            self.cluster.forget(member);
        }
        self.cluster
            .configure(|_, setup| setup.flag("--force-new-cluster=true"));
        self.cluster.restart(0).await?;
        self.cluster
            .configure(|_, setup| setup.flag("--force-new-cluster=false"));
        // A restored member is refused too, but does not stop on the word of a single peer.
        if let Some(lost) = lost.filter(|_| self.restores_count == 0) {
            is_not_accepted(lost).await?;
        }
        self.all_vote().await
    }

    pub(super) async fn move_leader(&mut self, to: usize) -> Result<()> {
        self.wait_for_leader().await?;
        let (target, leader) = (
            self.id(to).await?,
            self.client(to).await?.status().await?.leader,
        );
        for member in self.cluster.members() {
            if leader != target && self.id(member).await? == leader {
                self.client(member).await?.move_leader(target).await?;
            }
        }
        self.wait_for_leader().await
    }

    /// Checks that each member lists exactly the members of the cluster, as voters.
    async fn all_vote(&self) -> Result<()> {
        self.wait_for_leader().await?;
        for member in self.cluster.members() {
            let listed = self.client(member).await?.member_list(true).await?.members;
            let is_right = listed.len() == self.cluster.members().len()
                && listed.iter().all(|row| !row.is_learner);
            ensure!(is_right, "member {member} lists {listed:x?}");
        }
        Ok(())
    }
}

/// A member that was removed is not accepted again: it ends by itself.
async fn is_not_accepted(removed: Setup) -> Result<()> {
    let status = tokio::task::spawn_blocking(move || removed.spawn()?.end()).await?;
    let status = status.context("a removed member that came back")?;
    ensure!(status.success(), "it ended with {status}");
    Ok(())
}
