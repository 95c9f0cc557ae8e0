//! The lock and election services, called as by clients in other languages. etcd passes the same
//! checks.

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_harness::clock::poll;
use ferrod_harness::{Client, PATIENCE, block_on};
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseRevokeRequest, LeaseTimeToLiveRequest, RangeRequest,
};
use ferrod_proto::v3electionpb::election_client::ElectionClient;
use ferrod_proto::v3electionpb::{
    CampaignRequest, LeaderKey, LeaderRequest, ProclaimRequest, ResignRequest,
};
use ferrod_proto::v3lockpb::lock_client::LockClient;
use ferrod_proto::v3lockpb::{LockRequest, LockResponse, UnlockRequest};
use tokio::task::JoinHandle;
use tonic::transport::Channel;
use tonic::{Code, Status};

const LOCK: &str = "service/lock";
const ELECTION: &str = "service/election";

/// Checks both services of a server.
///
/// # Errors
/// The first difference from what clients expect.
pub fn check(endpoint: &str) -> Result<()> {
    block_on(async {
        let client = Client::connect(endpoint).await?;
        let sessions = Sessions(client);
        sessions.take_turns().await.context("locks")?;
        let other = Sessions(Client::connect(endpoint).await?);
        sessions
            .leave_the_queue(other)
            .await
            .context("lost callers")?;
        sessions.refuse().await.context("refused locks")?;
        sessions.elect().await.context("elections")?;
        sessions.refuse_others().await.context("refused leaders")
    })
}

struct Sessions(Client);

impl Sessions {
    async fn lease(&self) -> Result<i64> {
        let request = LeaseGrantRequest { ttl: 60, id: 0 };
        let granted = self.0.lease().lease_grant(request).await?;
        Ok(granted.into_inner().id)
    }

    async fn revoke(&self, id: i64) -> Result<()> {
        let request = LeaseRevokeRequest { id };
        self.0.lease().lease_revoke(request).await?;
        Ok(())
    }

    /// Begins to wait for the lock. The call is cancelled if the task is aborted.
    fn lock(&self, lease: i64) -> JoinHandle<Result<LockResponse, Status>> {
        let mut service = LockClient::new(self.0.channel());
        let name = LOCK.into();
        tokio::spawn(async move {
            let locked = service.lock(LockRequest { name, lease }).await?;
            Ok(locked.into_inner())
        })
    }

    async fn unlock(&self, key: Bytes) -> Result<(), Status> {
        let mut service = LockClient::new(self.0.channel());
        service.unlock(UnlockRequest { key }).await.map(drop)
    }

    /// Waits until so many sessions are in a queue.
    async fn wait_for_keys(&self, name: &str, wanted: i64) -> Result<()> {
        let count = async || {
            let request = RangeRequest {
                key: format!("{name}/").into(),
                range_end: format!("{name}0").into(),
                count_only: true,
                ..Default::default()
            };
            let found = self.0.kv().range(request).await.ok()?;
            (found.into_inner().count == wanted).then_some(())
        };
        let counted = poll(PATIENCE, count).await;
        counted.with_context(|| format!("{wanted} keys for {name}"))
    }

    async fn take_turns(&self) -> Result<()> {
        let [first, second] = [self.lease().await?, self.lease().await?];
        let held = self.lock(first).await??;
        ensure!(held.key == format!("{LOCK}/{first:x}"), "{held:?}");
        ensure!(held.header.is_some_and(|header| header.revision > 1));
        let again = self.lock(first).await??;
        ensure!(again.key == held.key, "another key: {again:?}");

        let waiting = self.lock(second);
        self.wait_for_keys(LOCK, 2).await?;
        ensure!(!waiting.is_finished(), "two hold the lock");
        self.unlock(held.key.clone()).await?;
        let next = waiting.await??;
        ensure!(next.key == format!("{LOCK}/{second:x}"), "{next:?}");
        // Unlocking twice is no error.
        self.unlock(held.key).await?;
        self.unlock(next.key).await?;

        // Without a lease, the server grants one, which is not renewed.
        let unnamed = self.lock(0).await??;
        let lease = std::str::from_utf8(&unnamed.key)?.rsplit('/').next();
        let id = i64::from_str_radix(lease.unwrap_or_default(), 16)?;
        let request = LeaseTimeToLiveRequest { id, keys: false };
        let lease = self.0.lease().lease_time_to_live(request).await?;
        ensure!(lease.into_inner().granted_ttl == 60);
        self.revoke(id).await
    }

    async fn leave_the_queue(&self, other: Sessions) -> Result<()> {
        let held = self.lock(self.lease().await?).await??;
        let canceled = self.lock(self.lease().await?);
        self.wait_for_keys(LOCK, 2).await?;
        canceled.abort();
        self.wait_for_keys(LOCK, 1).await?;

        let lost = other.lock(self.lease().await?);
        self.wait_for_keys(LOCK, 2).await?;
        // The last user of the connection, so this closes it.
        drop(other);
        lost.abort();
        self.wait_for_keys(LOCK, 1).await?;

        let lease = self.lease().await?;
        let expired = self.lock(lease);
        self.wait_for_keys(LOCK, 2).await?;
        self.revoke(lease).await?;
        self.unlock(held.key).await?;
        refused(expired.await?, "mutex: session is expired")
    }

    async fn refuse(&self) -> Result<()> {
        let unknown = self.lock(1234).await?;
        refused(unknown, "etcdserver: requested lease not found")?;
        let empty = self.unlock(Bytes::new()).await;
        refused(empty, "etcdserver: key is not provided")
    }

    fn election(&self) -> ElectionClient<Channel> {
        ElectionClient::new(self.0.channel())
    }

    async fn campaign(&self, value: &'static str) -> Result<LeaderKey> {
        let request = CampaignRequest {
            name: ELECTION.into(),
            lease: self.lease().await?,
            value: value.into(),
        };
        let elected = self.election().campaign(request).await?;
        elected.into_inner().leader.context("no leader key")
    }

    async fn proclaim(&self, leader: &LeaderKey, value: &'static str) -> Result<(), Status> {
        let request = ProclaimRequest {
            leader: Some(leader.clone()),
            value: value.into(),
        };
        self.election().proclaim(request).await.map(drop)
    }

    async fn resign(&self, leader: &LeaderKey) -> Result<(), Status> {
        let leader = Some(leader.clone());
        let resigned = self.election().resign(ResignRequest { leader }).await;
        resigned.map(drop)
    }

    async fn elect(&self) -> Result<()> {
        let election = || LeaderRequest {
            name: ELECTION.into(),
        };
        let first = self.campaign("one").await?;
        let leader = self.election().leader(election()).await?.into_inner();
        let leader = leader.kv.context("a leader has a key")?;
        ensure!((&leader.key, leader.create_revision) == (&first.key, first.rev));

        let observed = self.election().observe(election()).await?;
        let mut observed = observed.into_inner();
        let mut next_value = async || -> Result<Bytes> {
            let leader = observed.message().await?.context("the stream has ended")?;
            Ok(leader.kv.context("a leader has a key")?.value)
        };
        ensure!(next_value().await? == "one");
        self.proclaim(&first, "uno").await?;
        ensure!(next_value().await? == "uno");
        self.resign(&first).await?;
        let second = self.campaign("two").await?;
        ensure!(next_value().await? == "two");
        ensure!(second.rev > first.rev);

        refused(self.proclaim(&first, "late").await, "election: not leader")?;
        // This does not end the leadership of another session.
        self.resign(&first).await?;
        self.proclaim(&second, "dos").await?;
        self.resign(&second).await?;
        let none = self.election().leader(election()).await;
        refused(none, "election: no leader")
    }

    async fn refuse_others(&self) -> Result<()> {
        let missing = "\"leader\" field must be provided";
        let proclaimed = self.election().proclaim(ProclaimRequest::default()).await;
        refused(proclaimed, missing)?;
        let resigned = self.election().resign(ResignRequest::default()).await;
        refused(resigned, missing)
    }
}

/// All errors of these services have the code `Unknown`, so clients compare the texts.
fn refused<T: std::fmt::Debug>(outcome: Result<T, Status>, text: &str) -> Result<()> {
    let status = outcome
        .err()
        .with_context(|| format!("not refused: {text}"))?;
    let expected = (Code::Unknown, text);
    ensure!((status.code(), status.message()) == expected, "{status:?}");
    Ok(())
}
