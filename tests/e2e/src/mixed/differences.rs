//! A ferrod that differs from the etcds is fenced, and the cluster goes on.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::{first_segment, flip_in_the_middle};
use ferrod_harness::{Cluster, PATIENCE, binaries, pages, programs};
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

    // A supervisor starts it again. It makes a quorum with one etcd, and still serves nobody.
    compact_all(&cluster, ETCD).await?;
    cluster.kill(2)?;
    cluster.spawn(FERROD)?;
    cluster.wait_for_log(FERROD, "stays fenced").await?;
    cluster.put(ETCD, "with its vote", "1").await?;
    let read = cluster.client(FERROD).await?.get("key").await;
    let ready = pages::get(&cluster.setup(FERROD).endpoint(), "/readyz").await?;
    ensure!(read.is_err() && ready.status == 503, "it serves: {read:?}");
    ensure!(
        !cluster
            .setup(FERROD)
            .log()
            .contains("ready to serve client requests"),
        "it has served"
    );

    // The way out that it names.
    cluster.restart(2).await?;
    cluster.kill(FERROD)?;
    cluster.put(ETCD, "without it", "1").await?;
    let mut members = cluster.client(ETCD).await?.cluster();
    let etcds = [cluster.id(ETCD).await?, cluster.id(2).await?];
    let listed = members
        .member_list(MemberListRequest { linearizable: true })
        .await?
        .into_inner()
        .members;
    let id = listed
        .iter()
        .find(|member| !etcds.contains(&member.id))
        .context("a ferrod")?
        .id;
    members.member_remove(MemberRemoveRequest { id }).await?;
    cluster.forget(FERROD);
    add_ferrod_learner(&mut cluster, programs).await.map(drop)
}

async fn add_ferrod_learner(cluster: &mut Cluster, programs: &Programs) -> Result<usize> {
    let new = cluster.members().end;
    cluster.add(0, true).await?;
    // It may ask any of them for the members.
    for member in 0..new {
        cluster.get(member, "key").await?;
    }
    let joining = programs
        .ferrod
        .clone()
        .flag("--initial-cluster-state=existing");
    cluster.configure(|member, setup| {
        if member == new {
            setup.program(joining.clone())
        } else {
            setup
        }
    });
    cluster.restart(new).await?;
    Ok(new)
}

async fn compact_all(cluster: &Cluster, member: usize) -> Result<()> {
    let revision = cluster.put(member, "last", "1").await?;
    let request = CompactionRequest {
        revision,
        physical: true,
    };
    cluster.client(member).await?.kv().compact(request).await?;
    Ok(())
}

/// A ferrod restarts while the only etcd leads, and again while that deletes the rows of an empty store.
pub(super) async fn equal_keys(programs: &Programs, folder: &Path) -> Result<()> {
    const ONLY_ETCD: usize = 2;
    const HASHES: &str = "etcd_mvcc_hash_rev_duration_seconds_count";
    let slow = programs.etcd.clone().flag("--compaction-batch-limit=1");
    let programs = Programs {
        ferrod: programs.ferrod.clone(),
        etcd: slow.flag("--compaction-sleep-interval=1m"),
    };
    let mut cluster = programs.cluster(folder, 2)?;
    cluster.start_all().await?;
    cluster.move_leader(ONLY_ETCD).await?;
    cluster.stop(FERROD).await?;
    let before = cluster.metric(ONLY_ETCD, HASHES).await?;
    cluster.restart(FERROD).await?;
    ensure!(
        cluster.metric(ONLY_ETCD, HASHES).await? <= before,
        "the leader has hashed"
    );

    cluster.move_leader(1).await?;
    for value in ["1", "2", "3"] {
        cluster.put(1, "key", value).await?;
    }
    let mut kv = cluster.client(1).await?.kv();
    let delete = DeleteRangeRequest {
        key: "key".into(),
        ..DeleteRangeRequest::default()
    };
    let revision = kv
        .delete_range(delete)
        .await?
        .into_inner()
        .header
        .context("a header")?
        .revision;
    kv.compact(CompactionRequest {
        revision,
        physical: false,
    })
    .await?;
    cluster.stop(FERROD).await?;
    cluster.restart(FERROD).await?;
    ensure!(
        !cluster.setup(FERROD).log().contains("inconsistency"),
        "it has found a difference"
    );
    cluster.put(FERROD, "key", "4").await.map(drop)
}

/// One of three etcds was restored from another backup with the same revision.
pub(super) async fn among_etcds(programs: &Programs, folder: &Path) -> Result<()> {
    let mut cluster = etcds_of_which_one_is_wrong(programs, folder, 2).await?;
    cluster.move_leader(0).await?;
    let mut check = Command::new(binaries::ferroctl()?);
    check.args([
        "--endpoints",
        &cluster.setup(0).endpoint(),
        "migrate",
        "--check",
    ]);
    programs::refuses(&check.output()?, &["have different data"])?;

    let learner = add_ferrod_learner(&mut cluster, programs).await?;
    compact_all(&cluster, 0).await?;
    cluster
        .wait_for_log(learner, "members differ from the majority")
        .await?;
    cluster.put(0, "afterwards", "1").await?;
    let errors = cluster.status(0).await?.errors;
    ensure!(errors.is_empty(), "{errors:?}");
    Ok(())
}

async fn etcds_of_which_one_is_wrong(
    programs: &Programs,
    folder: &Path,
    wrong: usize,
) -> Result<Cluster> {
    let mut cluster = programs.cluster(folder, 0)?;
    let backups = [
        backup(programs, folder, "right").await?,
        backup(programs, folder, "wrong").await?,
    ];
    let etcdutl = programs.etcd.path().with_file_name("etcdutl");
    for member in cluster.members() {
        programs::restore(
            &etcdutl,
            &backups[usize::from(member == wrong)],
            cluster.setup(member),
        )?;
    }
    cluster.start_all().await?;
    Ok(cluster)
}

/// Three etcds with 2 MB. The second leads, and the first is stopped and will start as a ferrod.
async fn before_a_conversion(programs: &Programs, folder: &Path, wrong: usize) -> Result<Cluster> {
    let mut cluster = etcds_of_which_one_is_wrong(programs, folder, wrong).await?;
    cluster.move_leader(ETCD).await?;
    for key in ["long", "longer"] {
        cluster.put(FERROD, key, vec![7; 1_000_000]).await?;
    }
    cluster.wait_for_version(FERROD).await?;
    cluster.stop(FERROD).await?;
    cluster.configure(|member, setup| match member {
        FERROD => setup.program(programs.ferrod.clone()),
        _ => setup,
    });
    Ok(cluster)
}

pub(super) async fn wrong_follower(programs: &Programs, folder: &Path) -> Result<()> {
    let mut cluster = before_a_conversion(programs, folder, 2).await?;
    cluster.restart(FERROD).await?;
    ensure!(cluster.get(FERROD, "key").await? == Some("right".into()));
    let endpoint = cluster.setup(FERROD).endpoint();
    let series = format!(
        "ferrod_server_etcd_member_differs{{member=\"{:x}\"}} 1",
        cluster.id(2).await?
    );
    let shows = async |expected| {
        let page = pages::get(&endpoint, "/metrics").await.ok()?;
        (page.text().contains(&series) == expected).then_some(())
    };
    // The follower may have connected too late for the first comparison.
    compact_all(&cluster, ETCD).await?;
    poll(PATIENCE, async || shows(true).await)
        .await
        .context("no metric names the follower")?;
    cluster.remove(2, ETCD).await?;
    poll(PATIENCE, async || shows(false).await)
        .await
        .context("the metric outlasts it")
}

pub(super) async fn only_leader(programs: &Programs, folder: &Path) -> Result<()> {
    let mut cluster = before_a_conversion(programs, folder, FERROD).await?;
    // With the longer log, the etcd wins any election.
    cluster.put(ETCD, "later", "1").await?;
    cluster.kill(2)?;
    cluster.spawn(FERROD)?;
    cluster.wait_end(FERROD).await?;
    let said = cluster.setup(FERROD).log_tail(5);
    ensure!(said.contains("this member is fenced"), "{said}");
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
    cluster.move_leader(FERROD).await?;
    compact(cluster.put(ETCD, "key", "1").await?).await?;
    // The sum of two times, because now both etcds are asked.
    let both = poll(PATIENCE, async || {
        (cluster.metric(FERROD, LAST_EQUAL).await.ok()? > 1.5 * compared_at_start).then_some(())
    });
    both.await
        .context("it does not compare after a compaction")?;
    cluster.move_leader(ETCD).await?;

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
    let id = cluster.add(ETCD, true).await?;
    stops_alone(&mut cluster, "--max-learners").await?;

    // The way out that it names.
    let mut members = cluster.client(ETCD).await?.cluster();
    members.member_remove(MemberRemoveRequest { id }).await?;
    cluster.restart(FERROD).await?;
    cluster.put(FERROD, "again", "1").await.map(drop)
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
