//! A ferrod that differs from the etcds stops and leaves the cluster to them, unless they need it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::{first_segment, flip_in_the_middle};
use ferrod_harness::{Cluster, PATIENCE, binaries, programs};
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, MemberListRequest, MemberRemoveRequest, PutRequest,
    RequestOp, TxnRequest,
};

use super::Programs;

const FERROD: usize = 0;
const ETCD: usize = 1;

const DIFFERS: &str = "found data inconsistency with peers";
const LAST_EQUAL: &str = "ferrod_server_peer_last_equal_timestamp_seconds";

/// The members are restored from two backups with the same revision.
pub(super) async fn keys(programs: &Programs, folder: &Path) -> Result<()> {
    let mut cluster = programs.cluster(folder, 1)?;
    let (ours, theirs) = (
        backup(programs, folder, "ours").await?,
        backup(programs, folder, "theirs").await?,
    );
    programs::restore(&binaries::ferroctl()?, &ours, cluster.setup(FERROD))?;
    let etcdutl = programs.etcd.path().with_file_name("etcdutl");
    for member in ETCD..3 {
        programs::restore(&etcdutl, &theirs, cluster.setup(member))?;
        cluster.spawn(member)?;
    }
    for member in ETCD..3 {
        cluster.wait_ready(member).await?;
    }
    cluster.spawn(FERROD)?;
    stops_alone(&mut cluster, DIFFERS).await?;
    ensure!(
        !cluster
            .setup(FERROD)
            .log()
            .contains("ready to serve client requests"),
        "it has served"
    );
    Ok(())
}

/// A backup of an etcd in which one key has this value.
async fn backup(programs: &Programs, folder: &Path, value: &'static str) -> Result<PathBuf> {
    let source = Cluster::start(programs.etcd.clone(), &folder.join(value), 1).await?;
    source.put(0, "key", value).await?;
    let (endpoint, file) = (
        source.setup(0).endpoint(),
        folder.join(format!("{value}.db")),
    );
    let path = file.to_str().context("a path in UTF-8")?;
    programs::tool(
        &binaries::ferroctl()?,
        &["--endpoints", &endpoint, "snapshot", "save", path],
    )?;
    Ok(file)
}

/// etcd compacts wrongly at a transaction that deletes a key and puts it again, which only it accepts.
pub(super) async fn history(programs: &Programs, folder: &Path) -> Result<()> {
    let mut cluster = programs.cluster(folder, 1)?;
    cluster.start_all().await?;
    let client = cluster.client(ETCD).await?;
    let compact = async |revision| {
        let request = CompactionRequest {
            revision,
            physical: true,
        };
        client.kv().compact(request).await.map(drop)
    };
    let compared_at_start = cluster.metric(FERROD, LAST_EQUAL).await?;
    ensure!(compared_at_start > 0.0, "it serves without a comparison");
    compact(cluster.put(ETCD, "key", "1").await?).await?;
    // The sum of two times, because now both etcds are asked.
    let both = poll(PATIENCE, async || {
        (cluster.metric(FERROD, LAST_EQUAL).await.ok()? > 1.5 * compared_at_start).then_some(())
    });
    both.await
        .context("it does not compare after a compaction")?;

    let delete = DeleteRangeRequest {
        key: "k".into(),
        range_end: "\0".into(),
        ..DeleteRangeRequest::default()
    };
    let put = PutRequest {
        key: "key".into(),
        ..PutRequest::default()
    };
    let success = [
        Request::RequestDeleteRange(delete),
        Request::RequestPut(put),
    ];
    let txn = TxnRequest {
        success: success
            .map(|request| RequestOp {
                request: Some(request),
            })
            .into(),
        ..TxnRequest::default()
    };
    let header = client.kv().txn(txn).await?.into_inner().header;
    compact(header.context("a header")?.revision).await?;
    let next = cluster.put(ETCD, "other", "1").await?;
    compact(next).await?;
    stops_alone(&mut cluster, DIFFERS).await
}

/// The etcds accept a second learner, and the ferrod does not.
pub(super) async fn members(programs: &Programs, folder: &Path) -> Result<()> {
    let programs = Programs {
        ferrod: programs.ferrod.clone(),
        etcd: programs.etcd.clone().flag("--max-learners=2"),
    };
    let mut cluster = programs.cluster(folder, 1)?;
    cluster.start_all().await?;
    cluster.move_leader(ETCD).await?;
    cluster.add(ETCD, true).await?;
    // The refusal changes nothing in a list that has been compared already.
    cluster
        .wait_for_log(FERROD, "has the same members as etcd\",\"members\":4")
        .await?;
    cluster.add(ETCD, true).await?;
    stops_alone(&mut cluster, "--max-learners").await
}

/// The same with two ferrods, without which the etcd has no quorum.
pub(super) async fn needed_members(programs: &Programs, folder: &Path) -> Result<()> {
    const ONLY_ETCD: usize = 2;
    let programs = Programs {
        ferrod: programs.ferrod.clone(),
        etcd: programs.etcd.clone().flag("--max-learners=2"),
    };
    let mut cluster = programs.cluster(folder, 2)?;
    cluster.start_all().await?;
    cluster.move_leader(ONLY_ETCD).await?;
    cluster.add(ONLY_ETCD, true).await?;
    let id = cluster.add(ONLY_ETCD, true).await?;
    for ferrod in 0..ONLY_ETCD {
        cluster
            .wait_for_log(ferrod, "other members than etcd")
            .await?;
    }
    cluster.put(FERROD, "meanwhile", "1").await?;

    // The way out that the report names.
    let mut lists = Vec::new();
    let mut members = cluster.client(ONLY_ETCD).await?.cluster();
    members.member_remove(MemberRemoveRequest { id }).await?;
    for member in 0..=ONLY_ETCD {
        let mut members = cluster.client(member).await?.cluster();
        let listed = members.member_list(MemberListRequest { linearizable: true });
        let members = listed.await?.into_inner().members;
        lists.push(
            members
                .iter()
                .map(|member| member.id)
                .collect::<BTreeSet<_>>(),
        );
    }
    ensure!(lists.iter().all(|list| *list == lists[0]), "{lists:?}");
    Ok(())
}

/// The ferrod is added while there is a second learner.
pub(super) async fn flags(programs: &Programs, folder: &Path) -> Result<()> {
    const NEW: usize = 1;
    let etcd = programs.etcd.clone().flag("--max-learners=2");
    let mut cluster = Cluster::start(etcd, folder, 1).await?;
    let id = cluster.add(0, true).await?;
    cluster.forget(NEW);
    cluster.add(0, true).await?;
    let mut members = cluster.client(0).await?.cluster();
    members.member_remove(MemberRemoveRequest { id }).await?;
    for (flag, reason) in [
        (
            "--initial-cluster-state=new",
            "--initial-cluster-state=existing",
        ),
        (
            "--initial-cluster-state=existing",
            "refuses its own addition",
        ),
    ] {
        cluster.configure(|member, setup| match member {
            NEW => setup.program(programs.ferrod.clone()).flag(flag),
            _ => setup,
        });
        cluster.spawn(NEW)?;
        let ended = cluster.wait_end(NEW).await?;
        let said = cluster.setup(NEW).log_tail(5);
        ensure!(!ended.success() && said.contains(reason), "{ended}\n{said}");
    }
    cluster.configure(|_, setup| setup.flag("--max-learners=2"));
    cluster.restart(NEW).await?;
    ensure!(cluster.status(NEW).await?.is_learner, "it is no learner");
    Ok(())
}

pub(super) async fn damage(programs: &Programs, folder: &Path) -> Result<()> {
    let mut cluster = programs.cluster(folder, 1)?;
    cluster.start_all().await?;
    for number in 0..100 {
        cluster
            .put(FERROD, &format!("key{number}"), "value".repeat(50))
            .await?;
    }
    cluster.kill(FERROD)?;
    flip_in_the_middle(&first_segment(cluster.setup(FERROD))?)?;
    cluster.spawn(FERROD)?;
    stops_alone(&mut cluster, "while one of them runs etcd").await
}

async fn stops_alone(cluster: &mut Cluster, reason: &str) -> Result<()> {
    let ended = cluster.wait_end(FERROD).await?;
    let said = cluster.setup(FERROD).log_tail(5);
    ensure!(!ended.success() && said.contains(reason), "{ended}\n{said}");
    cluster.put(ETCD, "afterwards", "1").await?;
    let errors = cluster.status(ETCD).await?.errors;
    ensure!(errors.is_empty(), "{errors:?}");
    Ok(())
}
