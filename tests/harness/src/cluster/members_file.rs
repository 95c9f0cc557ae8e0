//! Clusters with `--members-file`. Each member has its own copy of the file.

use std::collections::BTreeMap;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_proto::etcdserverpb::MemberListRequest;

use super::Cluster;
use crate::certificates::replace;
use crate::clock::poll_slowly;
use crate::programs::output;
use crate::{PATIENCE, binaries};

/// Who belongs to a cluster: the ID of each member, by its number.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Membership {
    /// The members that count for quorum.
    pub voters: BTreeMap<usize, u64>,
    /// The others.
    pub learners: BTreeMap<usize, u64>,
}

impl Cluster {
    /// The text of a file that lists these members. Further settings can be appended.
    pub fn members_file(&self, voters: usize, listed: impl IntoIterator<Item = usize>) -> String {
        let entries = listed.into_iter().map(|member| {
            let setup = self.setup(member);
            format!("  {}: {}\n", setup.name(), setup.advertised_url())
        });
        format!("voters: {voters}\nmembers:\n{}", String::from_iter(entries))
    }

    /// Replaces the file of all members, whether they run or not.
    pub fn distribute(&self, file: &str) -> Result<()> {
        self.members()
            .try_for_each(|member| replace(&self.setup(member).members_file(), file.as_bytes()))
    }

    /// Distributes a file in which the first `count` members vote.
    pub fn list_voters(&self, count: usize) -> Result<()> {
        self.distribute(&self.members_file(count, 0..count))
    }

    /// `ferroctl cluster` with these words, at the peer URL of a member.
    pub fn cluster_command(&self, member: usize, words: &[&str]) -> Result<Command> {
        let mut command = Command::new(binaries::ferroctl()?);
        command.arg(format!("--endpoints={}", self.setup(member).peer_url()));
        command.arg("cluster").args(words);
        if !words
            .iter()
            .any(|word| word.starts_with("--command-timeout"))
        {
            command.arg(format!("--command-timeout={}s", 2 * PATIENCE.as_secs()));
        }
        Ok(command)
    }

    /// Starts the first `voters` members with the file, and founds their cluster.
    pub async fn init(&mut self, voters: usize, flags: &[&str]) -> Result<()> {
        self.configure(|_, setup| setup.with_members_file());
        self.list_voters(voters)?;
        (0..voters).try_for_each(|member| self.spawn(member))?;
        output(self.cluster_command(voters - 1, &[&["init"], flags].concat())?).await?;
        for member in 0..voters {
            self.wait_ready(member).await?;
        }
        Ok(())
    }

    /// The members as one of them knows them.
    ///
    /// # Errors
    /// When it does not answer, or lists a foreign URL or one URL twice.
    pub async fn membership(&self, asked: usize) -> Result<Membership> {
        let mut client = self.client(asked).await?.cluster();
        let list = tokio::time::timeout(PATIENCE, client.member_list(MemberListRequest::default()));
        let mut membership = Membership::default();
        for row in list.await??.into_inner().members {
            let has_url = |member: &usize| row.peer_urls == [self.setup(*member).advertised_url()];
            let member = self
                .members()
                .find(has_url)
                .with_context(|| format!("{row:?} is a stranger"))?;
            let Membership { voters, learners } = &mut membership;
            ensure!(
                !voters.contains_key(&member) && !learners.contains_key(&member),
                "{row:?} is listed twice"
            );
            if row.is_learner { learners } else { voters }.insert(member, row.id);
        }
        Ok(membership)
    }

    /// Checks that exactly these are the members, that all agree, and that each runs under its listed
    /// ID.
    pub async fn check_members(&self, voters: &[usize], learners: &[usize]) -> Result<Membership> {
        let found = self.membership(voters[0]).await?;
        ensure!(
            found.voters.keys().eq(voters) && found.learners.keys().eq(learners),
            "{found:x?} instead of voters {voters:?} and learners {learners:?}"
        );
        for (&member, &id) in found.voters.iter().chain(&found.learners) {
            let own = self
                .id(member)
                .await
                .with_context(|| format!("member {member}"))?;
            ensure!(own == id, "member {member} is {own:x} in {found:x?}");
        }
        for &voter in &voters[1..] {
            let other = self.membership(voter).await?;
            ensure!(other == found, "{other:x?} and {found:x?} differ");
        }
        Ok(found)
    }

    /// Waits until [`Cluster::check_members`] passes, and the voters serve.
    pub async fn wait_for_members(
        &mut self,
        voters: &[usize],
        learners: &[usize],
    ) -> Result<Membership> {
        // It may take several steps.
        poll_slowly(2 * PATIENCE, async || {
            self.check_members(voters, learners).await.ok()
        })
        .await;
        let found = self.check_members(voters, learners).await?;
        for &voter in voters {
            self.wait_ready(voter).await?;
        }
        Ok(found)
    }
}
