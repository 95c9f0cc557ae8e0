//! Requests that many tests send to a cluster.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_proto::etcdserverpb::{
    DeleteRangeRequest, HashKvRequest, MoveLeaderRequest, StatusRequest, StatusResponse,
};

use super::Cluster;
use crate::clock::poll;
use crate::{PATIENCE, Written};

/// How long a status may take. Only a member that is paused or cut off needs more, even on a busy
/// machine.
const STATUS_LIMIT: Duration = Duration::from_secs(10);
/// When a write is given up and tried again.
const WRITE_LIMIT: Duration = Duration::from_secs(3);

impl Cluster {
    /// The status of a member.
    ///
    /// # Errors
    /// When it does not answer.
    pub async fn status(&self, member: usize) -> Result<StatusResponse> {
        let asking = async {
            let client = self.client(member).await?;
            let status = client.maintenance().status(StatusRequest {}).await?;
            Ok(status.into_inner())
        };
        tokio::time::timeout(STATUS_LIMIT, asking).await?
    }

    /// The ID of a member.
    ///
    /// # Errors
    /// When it does not answer.
    pub async fn id(&self, member: usize) -> Result<u64> {
        let header = self.status(member).await?.header;
        Ok(header.context("an answer has a header")?.member_id)
    }

    /// The member that leads, once there is one.
    ///
    /// # Errors
    /// When no member leads.
    pub async fn leader(&self) -> Result<usize> {
        let leader = poll(PATIENCE, async || {
            for member in self.running() {
                if let Ok(status) = self.status(member).await
                    && status.header.is_some_and(|h| h.member_id == status.leader)
                {
                    return Some(member);
                }
            }
            None
        });
        leader.await.context("no member leads")
    }

    /// A member that does not lead.
    ///
    /// # Errors
    /// When no member leads.
    pub async fn follower(&self) -> Result<usize> {
        Ok(self.other_than(self.leader().await?))
    }

    /// Another member: the one after this, or the first after the last.
    pub fn other_than(&self, member: usize) -> usize {
        (member + 1) % self.members().len()
    }

    /// Asks the leader once to hand over to a member, and waits until that one leads.
    ///
    /// # Errors
    /// When the leader refuses, or the member does not lead.
    pub async fn move_leader(&self, to: usize) -> Result<()> {
        let leader = self.leader().await?;
        if leader == to {
            return Ok(());
        }
        let target_id = self.id(to).await?;
        let mut maintenance = self.client(leader).await?.maintenance();
        let request = MoveLeaderRequest { target_id };
        maintenance.move_leader(request).await?;
        let moved = poll(PATIENCE, async || {
            (self.leader().await.ok()? == to).then_some(())
        });
        moved.await.context("the leader did not move")
    }

    /// Waits until all members name the same leader and have the same revision.
    ///
    /// # Errors
    /// When they do not come to that.
    pub async fn wait_in_step(&self) -> Result<()> {
        let in_step = poll(PATIENCE, async || {
            let mut seen = Vec::new();
            for member in self.members() {
                let status = self.status(member).await.ok()?;
                seen.push((status.leader, status.header?.revision));
            }
            let (leader, _) = seen[0];
            (leader != 0 && seen.iter().all(|other| *other == seen[0])).then_some(())
        });
        in_step.await.context("the members are not in step")
    }

    /// Puts a key at a member until that is acknowledged: without a leader it is refused, and may
    /// be tried again. Returns the revision.
    ///
    /// # Errors
    /// When it never is.
    pub async fn put(&self, member: usize, key: &str, value: impl Into<Bytes>) -> Result<i64> {
        let value = value.into();
        let put = poll(PATIENCE, async || {
            let client = self.client(member).await.ok()?;
            client.put(key.to_owned(), value.clone()).await.ok()
        });
        let revision = put.await;
        revision.with_context(|| format!("put {key} is never taken"))
    }

    /// The value of a key, read at a member once it can.
    ///
    /// # Errors
    /// When it never can.
    pub async fn get(&self, member: usize, key: &str) -> Result<Option<Bytes>> {
        let get = poll(PATIENCE, async || {
            let client = self.client(member).await.ok()?;
            client.get(key.to_owned()).await.ok()
        });
        let found = get.await;
        let found = found.with_context(|| format!("get {key} is never answered"))?;
        Ok(found.map(|kv| kv.value))
    }

    /// Waits until every member takes a write.
    ///
    /// # Errors
    /// When one does not; the message carries the end of its log.
    pub async fn wait_writable(&self) -> Result<()> {
        // Goes through the log and changes nothing.
        let request = DeleteRangeRequest {
            key: "no test writes this key".into(),
            ..DeleteRangeRequest::default()
        };
        for member in self.members() {
            let write = poll(PATIENCE, async || {
                let mut kv = self.client(member).await.ok()?.kv();
                let write = tokio::time::timeout(WRITE_LIMIT, kv.delete_range(request.clone()));
                write.await.ok()?.ok()
            });
            let log = || self.setup(member).log_tail(12);
            let written = write.await;
            written.with_context(|| format!("member {member} takes no writes\n{}", log()))?;
        }
        Ok(())
    }

    /// Checks that every running member has all acknowledged writes, and no others.
    ///
    /// # Errors
    /// When one does not.
    pub async fn verify(&self, written: &Written) -> Result<()> {
        for member in self.running() {
            let verified = written.verify(&self.client(member).await?).await;
            verified.with_context(|| format!("at member {member}"))?;
        }
        Ok(())
    }

    /// Checks that all running members have the same data at the newest revision.
    ///
    /// # Errors
    /// When they differ, or one does not reach that revision.
    pub async fn check_same_data(&self) -> Result<()> {
        let running = self.running();
        let first = *running.first().context("a member runs")?;
        // After a linearizable read the revision includes everything that was acknowledged.
        self.get(first, "any").await?;
        let status = self.status(first).await?;
        let revision = status.header.context("an answer has a header")?.revision;
        let mut hashes = Vec::new();
        for member in running {
            let hash = poll(PATIENCE, async || {
                let mut maintenance = self.client(member).await.ok()?.maintenance();
                maintenance.hash_kv(HashKvRequest { revision }).await.ok()
            });
            let hash = hash.await;
            let hash = hash.with_context(|| format!("member {member} is behind"))?;
            hashes.push(hash.into_inner().hash);
        }
        ensure!(
            hashes.iter().all(|hash| *hash == hashes[0]),
            "the members' hashes at revision {revision} differ: {hashes:?}"
        );
        Ok(())
    }

    /// The sum of a metric over all its labels.
    ///
    /// # Errors
    /// When the member does not answer.
    pub async fn metric(&self, member: usize, name: &str) -> Result<f64> {
        let page = crate::pages::get(&self.setup(member).endpoint(), "/metrics").await?;
        let text = page.text();
        let samples = text.lines().filter(|line| {
            let labels = line.strip_prefix(name);
            labels.is_some_and(|labels| labels.starts_with(['{', ' ']))
        });
        let value = |line: &str| line.rsplit(' ').next()?.parse::<f64>().ok();
        Ok(samples.filter_map(value).sum())
    }
}
