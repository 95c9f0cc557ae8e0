//! What happens to a member whose state differs from that of the others.

use anyhow::{Context, Result, ensure};
use ferrod_harness::member_files::member_dir;
use ferrod_harness::{Cluster, Program, pages, run_test};
use ferrod_mvcc::Bucket;
use ferrod_mvcc::backend::{Backend, Lmdb, LmdbOptions, Op, WriteBatch};
use ferrod_proto::authpb::{Permission, Role};
use ferrod_proto::etcdserverpb::auth_client::AuthClient;
use ferrod_proto::etcdserverpb::{AuthRoleAddRequest, MemberRemoveRequest};
use ferrod_proto::internal::UNSENT;
use ferrod_tests::corruption_check::change_row;
use prost::Message as _;

use crate::FERROD;

const WRONG: usize = 2;

fn program() -> Program {
    Program::new(*FERROD).flag("--strict-reconfig-check=false")
}

/// Changes a value at one of three voters, which finds that out at its next start.
async fn diverge(cluster: &mut Cluster, last_words: &str) -> Result<()> {
    cluster.put(WRONG, "key", "true").await?;
    cluster.stop(WRONG).await?;
    change_row(&cluster.setup(WRONG).data_dir(), b"key", b"lies")?;
    cluster.spawn(WRONG)?;
    cluster.wait_end(WRONG).await?;
    let said = cluster.setup(WRONG).log_tail(5);
    ensure!(said.contains(last_words), "{said}");
    has_no_alarm(cluster).await
}

async fn has_no_alarm(cluster: &Cluster) -> Result<()> {
    cluster.put(0, "other", "1").await?;
    let errors = cluster.status(0).await?.errors;
    ensure!(errors.is_empty(), "{errors:?}");
    Ok(())
}

/// covers: D-23
#[test]
fn a_wrong_member_heals_without_an_alarm_and_without_a_quorum() {
    run_test(async |folder| {
        let mut cluster = Cluster::start(program(), folder, 3).await?;
        diverge(&mut cluster, "takes the state of another one").await?;
        // Without its log it could not vote, and the two would have no leader.
        cluster.kill(1)?;
        cluster.restart(WRONG).await?;
        ensure!(cluster.get(WRONG, "key").await? == Some("true".into()));
        has_no_alarm(&cluster).await
    })
    .unwrap();
}

/// With an absent learner, two voters are no majority of all members, so nothing is replaced.
///
/// covers: D-23
#[test]
fn a_fenced_member_votes_and_serves_nobody_until_it_has_new_data() {
    run_test(async |folder| {
        let mut cluster = Cluster::start(program(), folder, 3).await?;
        let id = cluster.add(0, true).await?;
        diverge(&mut cluster, "this member is fenced").await?;
        cluster.kill(1)?;
        cluster.spawn(WRONG)?;
        cluster.wait_for_log(WRONG, "stays fenced").await?;
        has_no_alarm(&cluster).await?;
        let read = cluster.client(WRONG).await?.get("key").await;
        let refusal = read.err().context("it answers")?;
        ensure!(refusal.message() == UNSENT, "{refusal}");
        let endpoint = cluster.setup(WRONG).endpoint();
        ensure!(pages::get(&endpoint, "/readyz").await?.status == 503);
        for path in ["/livez", "/health?serializable=true"] {
            ensure!(pages::get(&endpoint, path).await?.status == 200);
        }
        let page = pages::post(&endpoint, "/v3/kv/range", br#"{"key":"a2V5"}"#).await?;
        ensure!(page.status == 503 && page.text().contains("inconsistency"));

        cluster.restart(1).await?;
        let mut members = cluster.client(0).await?.cluster();
        members.member_remove(MemberRemoveRequest { id }).await?;
        cluster.wait_end(WRONG).await?;
        cluster.restart(WRONG).await?;
        ensure!(cluster.get(WRONG, "key").await? == Some("true".into()));
        has_no_alarm(&cluster).await
    })
    .unwrap();
}

#[test]
fn proof_of_equality_ends_a_verdict() {
    run_test(async |folder| {
        let mut cluster = Cluster::start(program(), folder, 2).await?;
        cluster.stop(1).await?;
        let verdict = member_dir(cluster.setup(1)).join("differs");
        std::fs::write(&verdict, "damaged")?;
        cluster.restart(1).await?;
        cluster.put(1, "key", "value").await?;
        ensure!(!verdict.exists(), "the verdict stays");
        Ok(())
    })
    .unwrap();
}

/// covers: D-25
#[test]
fn rights_are_compared_whatever_the_order_of_permissions() {
    run_test(async |folder| {
        let mut cluster = Cluster::start(program(), folder, 3).await?;
        let name = "app".to_owned();
        AuthClient::new(cluster.client(0).await?.channel())
            .role_add(AuthRoleAddRequest { name })
            .await?;
        cluster.put(0, "after", "the role").await?;
        cluster.wait_in_step().await?;
        for (member, ends) in [&["b", "c"][..], &["c", "b", "c"], &["b", "d"]]
            .into_iter()
            .enumerate()
        {
            cluster.stop(member).await?;
            store_role(&cluster, member, ends)?;
        }
        cluster
            .members()
            .try_for_each(|member| cluster.spawn(member))?;
        cluster.wait_end(WRONG).await?;
        cluster.wait_ready(0).await?;
        cluster.wait_ready(1).await?;
        has_no_alarm(&cluster).await
    })
    .unwrap();
}

/// Gives the role of a stopped member permissions with the same key, and these ends.
fn store_role(cluster: &Cluster, member: usize, ends: &[&'static str]) -> Result<()> {
    let permission = |end: &&'static str| Permission {
        perm_type: 0,
        key: "a".into(),
        range_end: (*end).into(),
    };
    let role = Role {
        name: "app".into(),
        key_permission: ends.iter().map(permission).collect(),
    };
    let put = Op::Put {
        bucket: Bucket::AuthRoles,
        key: b"app".to_vec(),
        value: role.encode_to_vec().into(),
    };
    let database = Lmdb::open(
        &member_dir(cluster.setup(member)).join("db"),
        LmdbOptions::default(),
    )?;
    Ok(database.commit(&WriteBatch { ops: vec![put] })?)
}
