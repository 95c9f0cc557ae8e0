//! Cases that need other members or flags, or after which the cluster is of no further use.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::{PATIENCE, Program, run_test};
use ferrod_lease::{Ttl, dated};
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, MemberPromoteRequest, MemberRemoveRequest,
    PutRequest, RangeRequest,
};
use prost::Message as _;

use super::cases::{put, put_with_refused_range};
use super::compare;
use super::mixed::{ETCD, FERROD, Mixed, revision_in};
use crate::differential::users::call;

/// The number of the second etcd.
const THIRD: usize = 2;

/// Runs all of these cases.
pub(super) fn run(etcd: &Path) -> Result<()> {
    let in_cluster = |name: &str, members, flags: &[&str], case: Case| {
        let done = run_test(async |folder| {
            let mut mixed = Mixed::start(etcd, folder, members, flags).await?;
            let done = case(&mut mixed).await;
            mixed.explain(done)
        });
        done.with_context(|| format!("in case {name:?}"))
    };
    let compacting = ["--auto-compaction-retention=1s"];
    in_cluster("no user", 2, &compacting, |m| {
        Box::pin(compaction_without_user(m))
    })?;
    in_cluster("refused range", 3, &[], |m| Box::pin(refused_range(m)))?;
    in_cluster("promotion", 2, &[], |m| Box::pin(promotion_with_token(m)))?;
    in_cluster("last voter", 2, &[], |m| Box::pin(last_voter(m)))?;
    in_cluster("stamps", 2, &[], |m| Box::pin(stamps(m)))?;
    in_cluster("extremes", 2, &["--max-txn-ops=10000"], |m| {
        Box::pin(extremes(m))
    })?;
    println!("the cases with clusters of their own have passed");
    Ok(())
}

type Case = fn(&mut Mixed) -> futures_util::future::LocalBoxFuture<'_, Result<()>>;

/// etcd's automatic compaction has no user.
async fn compaction_without_user(mixed: &mut Mixed) -> Result<()> {
    if !mixed.version.checks_all_rights() {
        return Ok(());
    }
    mixed.cluster.move_leader(ETCD).await?;
    let root = mixed.enable_users(FERROD).await?;
    let put = call("/etcdserverpb.KV/Put", put("a"));
    let revision = revision_in(&mixed.ask(ETCD, Some(&root), &put).await?);
    mixed.ask(ETCD, Some(&root), &put).await?;
    let read = RangeRequest {
        key: "a".into(),
        revision,
        ..RangeRequest::default()
    };
    let read = call("/etcdserverpb.KV/Range", read);
    let is_compacted = async |member| mixed.refuses(member, Some(&root), &read, "compacted").await;
    let compacted = poll(PATIENCE, async || is_compacted(ETCD).await.ok());
    compacted.await.context("etcd does not compact")?;
    is_compacted(FERROD).await
}

/// In version 3.6, the etcd that has received the transaction is the only member that does not write.
async fn refused_range(mixed: &mut Mixed) -> Result<()> {
    let txn = put_with_refused_range();
    mixed.refuses(THIRD, None, &txn, "future revision").await?;
    let has_written = mixed.clients[FERROD].get("a").await?.is_some();
    ensure!(
        has_written == mixed.version.is_3_6(),
        "written: {has_written}"
    );
    compare::members(mixed, ETCD, FERROD).await.map(drop)
}

/// Starts an etcd as a learner, and returns its id.
async fn start_learner(mixed: &mut Mixed) -> Result<u64> {
    let id = mixed.cluster.add(ETCD, true).await?;
    mixed.cluster.restart(THIRD).await?;
    Ok(id)
}

/// An etcd that leads promotes only for a client that has the rights.
async fn promotion_with_token(mixed: &mut Mixed) -> Result<()> {
    if !mixed.version.checks_all_rights() {
        return Ok(());
    }
    mixed.cluster.move_leader(ETCD).await?;
    let id = start_learner(mixed).await?;
    let root = mixed.enable_users(FERROD).await?;
    let promote = call(
        "/etcdserverpb.Cluster/MemberPromote",
        MemberPromoteRequest { id },
    );
    let promoted = poll(PATIENCE, async || {
        match mixed.ask(FERROD, Some(&root), &promote).await {
            Err(status) if status.message().contains("in sync with leader") => None,
            answer => Some(answer),
        }
    });
    promoted.await.context("the learner does not catch up")??;
    mixed.disable_users().await?;
    compare::members(mixed, ETCD, FERROD).await.map(drop)
}

/// A learner that is an etcd would panic at the removal of the last voter.
async fn last_voter(mixed: &mut Mixed) -> Result<()> {
    mixed.cluster.move_leader(FERROD).await?;
    start_learner(mixed).await?;
    let id = mixed.cluster.id(FERROD).await?;
    drop(mixed.cluster.remove(ETCD, FERROD).await?);
    let remove = call(
        "/etcdserverpb.Cluster/MemberRemove",
        MemberRemoveRequest { id },
    );
    mixed
        .refuses(FERROD, None, &remove, "not enough started")
        .await?;
    mixed.clients[FERROD].put("a", "after").await?;
    mixed.cluster.wait_in_step().await
}

/// An etcd does not understand the stamps of the leases behind `/v2`. So there are none while it is a
/// member, and one from before is cleared when the lease is renewed.
async fn stamps(mixed: &mut Mixed) -> Result<()> {
    // Without its etcd the cluster would rise to version 3.7.
    if mixed.version.is_3_6() {
        return Ok(());
    }
    mixed.cluster.move_leader(FERROD).await?;
    let ferrod = mixed.clients[FERROD].clone();
    let id = dated::new_id(1, Ttl::new(600, 0)?, 0, false).0;
    for (id, ttl) in [(id, 600), (1, 2)] {
        ferrod
            .lease()
            .lease_grant(LeaseGrantRequest { id, ttl })
            .await?;
    }
    // The loop that ends leases also writes the stamps.
    ferrod
        .kv()
        .put(PutRequest {
            lease: 1,
            ..put("short")
        })
        .await?;
    let expired = poll(PATIENCE, async || {
        ferrod.get("short").await.ok()?.is_none().then_some(())
    });
    expired.await.context("the short lease does not expire")?;
    let stamp = async || compare::checkpoint_of(&ferrod, id).await;
    ensure!(stamp().await? == 0, "there is a stamp beside an etcd");

    drop(mixed.cluster.remove(ETCD, FERROD).await?);
    let stamped = poll(PATIENCE, async || {
        stamp().await.ok().filter(|stamp| *stamp > 0)
    });
    stamped.await.context("there is no stamp without an etcd")?;

    let (only, etcd) = (0, 1);
    mixed.cluster.add(only, false).await?;
    mixed.cluster.restart(etcd).await?;
    mixed.cluster.move_leader(etcd).await?;
    let renew = call(
        "/etcdserverpb.Lease/LeaseKeepAlive",
        LeaseKeepAliveRequest { id },
    );
    mixed.ask(FERROD, None, &renew).await?;
    ensure!(stamp().await? == 0, "the stamp has outlived a renewal");
    Ok(())
}

/// Requests that only an etcd accepts.
async fn extremes(mixed: &mut Mixed) -> Result<()> {
    // Version 3.7 decodes 10,000 messages within each other, and each level has two.
    // Version 3.6 has no limit, but its time grows with the square of the depth.
    let depth = if mixed.version.is_3_6() { 500 } else { 4990 };
    let field = |number, content: Vec<u8>| {
        let mut message = Vec::new();
        prost::encoding::bytes::encode(number, &content, &mut message);
        message
    };
    let mut deep = call("/etcdserverpb.KV/Txn", ());
    let innermost = field(2, field(2, put("deep").encode_to_vec()));
    deep.message = (0..depth).fold(innermost, |txn, _| field(2, field(4, txn)));
    mixed.ask(ETCD, None, &deep).await?;

    let mut names = Vec::from([511, 512, 513, 514, 32 << 10].map(|bytes| vec![b'n'; bytes]));
    names.extend(mixed.version.is_3_6().then(|| b"J\xfcrgen".to_vec()));
    for name in names {
        for (path, rest) in [
            ("/etcdserverpb.Auth/RoleAdd", Vec::new()),
            // With the option `no_password`.
            ("/etcdserverpb.Auth/UserAdd", field(3, vec![8, 1])),
            ("/etcdserverpb.Auth/UserGrantRole", field(2, name.clone())),
        ] {
            let mut request = call(path, ());
            request.message = [field(1, name.clone()), rest].concat();
            mixed.ask(ETCD, None, &request).await?;
        }
    }
    compare::members(mixed, ETCD, FERROD).await?;

    // Killed, so that the conversion may find the last entry only in its log.
    let ferrod = Program::ferrod()?;
    mixed.ask(ETCD, None, &deep).await?;
    mixed.cluster.kill(ETCD)?;
    mixed
        .cluster
        .configure(|_, setup| setup.program(ferrod.clone()));
    mixed.cluster.restart(ETCD).await?;
    mixed.clients[ETCD] = mixed.cluster.client(ETCD).await?;
    compare::members(mixed, ETCD, FERROD).await.map(drop)
}
