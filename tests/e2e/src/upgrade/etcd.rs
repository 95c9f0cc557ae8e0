//! The real etcd meets ferrod's directory, and the entry that raises the level.

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_harness::HOLD;
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::member_dir;
use ferrod_harness::pages;
use ferrod_harness::{Cluster, PATIENCE, Program, run_test};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{
    InternalRaftRequest, LeaseLeasesRequest, PutRequest, RequestHeader,
};
use ferrod_store::ClusterLevel;
use prost::Message;

use super::stops_and_touches_nothing;

/// etcd is started on our directory, as after a rollback of an image. At level 1 it fails at our log
/// and leaves a database behind; above it, it stops before it writes, even while the log is away.
///
/// covers: P-15
///
/// # Errors
/// If etcd serves, or ferrod does not start afterwards with its data.
pub fn on_our_directory(ferrod: &Program, etcd: &Program) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(ferrod.clone().flag(HOLD), folder, 1).await?;
        cluster.put(0, "key", "value").await?;
        cluster.stop(0).await?;
        let theirs = cluster.setup(0).clone().program(etcd.clone());
        let dir = member_dir(&theirs);
        ensure!(!theirs.spawn()?.end()?.success(), "etcd takes our log");
        ensure!(dir.join("snap/db").is_file(), "etcd has left no database");

        cluster.configure(|_, setup| setup.program(ferrod.clone()));
        cluster.restart(0).await?;
        cluster.stop(0).await?;
        stops_and_touches_nothing(&theirs, "snap").await?;
        std::fs::rename(dir.join("wal"), dir.join("wal.aside"))?;
        stops_and_touches_nothing(&theirs, "snap").await?;
        std::fs::rename(dir.join("wal.aside"), dir.join("wal"))?;
        cluster.restart(0).await?;
        ensure!(cluster.get(0, "key").await?.is_some(), "the key is lost");
        Ok(())
    })
}

/// At level 1, etcd with a log directory of its own serves beside our data. ferrod must not put aside
/// what it has acknowledged.
///
/// covers: P-15
///
/// # Errors
/// If ferrod starts.
pub fn beside_our_data(ferrod: &Program, etcd: &Program) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(ferrod.clone().flag(HOLD), folder, 1).await?;
        cluster.stop(0).await?;
        let wal = format!("--wal-dir={}", folder.join("wal").display());
        let theirs = cluster.setup(0).clone().program(etcd.clone().flag(wal));
        theirs.start()?.stop()?;
        stops_and_touches_nothing(cluster.setup(0), "etcd has since served there").await
    })
}

/// A proposal in etcd's protocol between members.
#[derive(Message)]
struct Proposal {
    #[prost(int32, tag = "1")]
    kind: i32,
    #[prost(uint64, tag = "2")]
    to: u64,
    #[prost(uint64, tag = "3")]
    from: u64,
    #[prost(message, repeated, tag = "7")]
    entries: Vec<ProposedEntry>,
}

#[derive(Message)]
struct ProposedEntry {
    #[prost(bytes = "bytes", tag = "4")]
    data: Bytes,
}

/// Proposes the entry that raises the level to an etcd, as a member of its cluster would.
///
/// # Errors
/// If it has an effect, or etcd does not apply the next entry, also after a restart.
pub fn applies_the_level_entry(etcd: &Program) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(etcd.clone(), folder, 1).await?;
        let header = cluster
            .status(0)
            .await?
            .header
            .context("an answer has a header")?;
        let put = Request::Put(PutRequest {
            key: "after".into(),
            ..PutRequest::default()
        });
        let entry = |(id, request)| {
            let entry = InternalRaftRequest {
                header: Some(RequestHeader {
                    id,
                    username: "root".to_owned(),
                    auth_revision: u64::MAX,
                }),
                id: 0,
                request: Some(request),
            };
            ProposedEntry {
                data: entry.encode_to_vec().into(),
            }
        };
        let proposal = Proposal {
            kind: 2,
            to: header.member_id,
            from: header.member_id,
            entries: [(1, ClusterLevel::SUPPORTED.to_request()), (2, put)]
                .map(entry)
                .into(),
        };
        let headers = format!(
            "x-server-from: {:x}\r\nx-etcd-cluster-id: {:x}\r\nx-server-version: 3.7.0\r\nx-min-cluster-version: 3.0.0\r\n",
            header.member_id, header.cluster_id
        );
        let (url, body) = (cluster.setup(0).peer_url(), proposal.encode_to_vec());
        pages::ask_with(&url, "POST", "/raft", &headers, &body)
            .await?
            .is(204, "")?;
        let applied = poll(PATIENCE, async || cluster.get(0, "after").await.ok()?);
        applied.await.with_context(|| cluster.log_tail(8))?;
        cluster.kill(0)?;
        cluster.restart(0).await?;
        let listed = cluster
            .client(0)
            .await?
            .lease()
            .lease_leases(LeaseLeasesRequest::default())
            .await?
            .into_inner();
        let revision = listed.header.map(|header| header.revision);
        ensure!(
            listed.leases.is_empty() && revision == Some(2),
            "{listed:?}"
        );
        Ok(())
    })
}
