//! `migrate` brings along the keys that etcd's v2 API has written.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use fastrand::Rng;
use ferrod_harness::pages;
use ferrod_harness::{Client, Cluster, PATIENCE, Program, Setup, run_test};
use serde_json::Value;
use tokio::time::timeout;

use super::requests::{node, send};
use super::steps::{Step, paths};

pub(super) struct Programs {
    /// With the v2 API.
    pub(super) etcd: Program,
    pub(super) ferrod: Program,
    pub(super) ferroctl: PathBuf,
}

/// Each node with its value, and the seconds of its TTL.
type Tree = BTreeMap<String, (Value, Option<i64>)>;

/// Migrates one member or three, with or without snapshot files and keys of the v3 API. Returns the
/// number of nodes.
pub(super) fn run(programs: &Programs, seed: u64) -> Result<usize> {
    let mut rng = Rng::with_seed(seed);
    let count = [1, 3][(seed % 2) as usize];
    let snapshot_count = [100_000, 100_000, 37, 37][(seed % 4) as usize];
    let etcd = programs.etcd.clone();
    let etcd = etcd.flag(format!("--snapshot-count={snapshot_count}"));
    run_test(async |folder| {
        let mut cluster = Cluster::start(etcd, folder, count).await?;
        let writer = cluster.leader().await?;
        let url = cluster.setup(writer).endpoint();
        for number in 0..300 {
            match number {
                100 => timeout(PATIENCE, change_members(&cluster, writer)).await??,
                200 if !seed.is_multiple_of(3) => drop(cluster.put(writer, "/v3", "1").await?),
                // This member lacks the last writes, and must not become the leader.
                250 if count > 1 => cluster.kill(cluster.other_than(writer))?,
                _ => drop(Step::random(&mut rng).send(&url).await?),
            }
        }
        node(&url, "PUT /bytes value=%ff%c3%a4%e2%82").await?;
        let wanted = tree(&url).await?;
        cluster.kill_all()?;
        for member in cluster.members() {
            migrate(programs, cluster.setup(member))?.map_err(anyhow::Error::msg)?;
        }
        cluster.configure(|_, etcd| etcd.program(programs.ferrod.clone()));
        cluster.start_all().await?;
        for member in cluster.members() {
            let got = tree(&cluster.setup(member).endpoint()).await?;
            compare(&wanted, &got).with_context(|| format!("member {member}"))?;
        }
        if count == 3 {
            // A new member must accept the high term.
            cluster.add(writer, false).await?;
            let joining = programs.ferrod.clone();
            let joining = joining.flag("--initial-cluster-state=existing");
            cluster.configure(|_, setup| setup.program(joining.clone()));
            cluster.restart(count).await?;
        }
        cluster.check_same_data().await?;
        Ok(wanted.len())
    })
}

/// Accepted changes count as indexes of the v2 API, and refused ones do not.
async fn change_members(cluster: &Cluster, through: usize) -> Result<()> {
    use ferrod_proto::etcdserverpb::{MemberAddRequest, MemberRemoveRequest, MemberUpdateRequest};
    let mut members = cluster.client(through).await?.cluster();
    let learner = |port: u16| MemberAddRequest {
        peer_urls: vec![format!("http://127.0.0.1:{port}")],
        is_learner: true,
    };
    let ports = [ferrod_harness::free_port()?, ferrod_harness::free_port()?];
    // etcd wants its members to have been connected for five seconds.
    if cluster.members().len() > 1 {
        tokio::time::sleep(std::time::Duration::from_secs(6)).await;
    }
    // etcd 3.4 answers a change before its raft knows that it is applied, and drops the next one
    // without an answer until then. This read goes through the log, and so comes after that.
    let url = cluster.setup(through).endpoint();
    let settle = async || node(&url, "GET /?quorum=true").await.map(drop);
    let added = members.member_add(learner(ports[0])).await?.into_inner();
    let id = added.member.context("no member")?.id;
    for port in ports {
        settle().await?;
        ensure!(members.member_add(learner(port)).await.is_err());
    }
    let peer_urls = learner(ports[1]).peer_urls;
    let update = MemberUpdateRequest { id, peer_urls };
    settle().await?;
    members.member_update(update).await?;
    settle().await?;
    members.member_remove(MemberRemoveRequest { id }).await?;
    Ok(())
}

/// All nodes, also the hidden ones.
async fn tree(url: &str) -> Result<Tree> {
    let mut tree = Tree::new();
    for path in paths(3).into_iter().chain(["/bytes".to_owned()]) {
        let (_, mut body) = send(url, &format!("GET {path}?recursive=true&quorum=true")).await?;
        let mut nodes = vec![body["node"].take()];
        while let Some(node) = nodes.pop() {
            if let Some(key) = node["key"].as_str() {
                let content = (node["value"].clone(), node["ttl"].as_i64());
                tree.insert(key.to_owned(), content);
            }
            nodes.extend(node["nodes"].as_array().into_iter().flatten().cloned());
        }
    }
    Ok(tree)
}

fn compare(wanted: &Tree, got: &Tree) -> Result<()> {
    ensure!(
        wanted.keys().eq(got.keys()),
        "{got:?} instead of {wanted:?}"
    );
    for (key, (value, own_ttl)) in wanted {
        // A key has one lease: its own, or else that of the nearest directory with a TTL.
        let above = key.match_indices('/').map(|(slash, _)| &key[..slash]);
        let ttl = above
            .chain([&**key])
            .rev()
            .find_map(|key| wanted.get(key)?.1);
        let (got_value, got_ttl) = &got[key];
        let is_same_ttl = match (ttl, got_ttl) {
            (Some(ttl), Some(got)) => (ttl - 300..=ttl + 3).contains(got),
            // A directory without a marker has no lease.
            (_, None) if value.is_null() => own_ttl.is_none(),
            (ttl, got) => ttl == *got,
        };
        ensure!(value == got_value && is_same_ttl, "{key}: {:?}", got[key]);
    }
    Ok(())
}

/// Names that both APIs use, and keys that would lose their protection, leave etcd's files as they
/// are.
pub(super) fn refusals(programs: &Programs) -> Result<()> {
    run_test(async |folder| {
        let setup = Setup::new(programs.etcd.clone(), folder)?;
        let (member, url) = (setup.start()?, setup.endpoint());
        let client = Client::connect(&url).await?;
        for (v2, v3) in [
            ("/a", "/a"),
            ("/b", "/b/x"),
            ("/c/x", "/c"),
            ("/d/x", "/d/y"),
        ] {
            node(&url, &format!("PUT {v2} value=2")).await?;
            client.put(v3, "3").await?;
        }
        member.kill()?;
        let refused = migrate(programs, &setup)?.err().context("migrated")?;
        ensure!(refused.contains(r#": "/a", "/b", "/c": "#), "{refused}");

        let member = setup.start()?;
        let json = "content-type: application/json\r\n";
        let root = br#"{"user":"root","password":"secret"}"#;
        pages::ask_with(&url, "PUT", "/v2/auth/users/root", json, root).await?;
        let enabled = pages::ask(&url, "PUT", "/v2/auth/enable", b"").await?;
        ensure!(enabled.status == 200, "{}", enabled.text());
        member.kill()?;
        let refused = migrate(programs, &setup)?.err().context("migrated")?;
        ensure!(refused.contains("protected by its own users"), "{refused}");
        Ok(())
    })
}

/// The inner error is what a refused migration has printed.
fn migrate(programs: &Programs, setup: &Setup) -> Result<Result<(), String>> {
    let mut command = Command::new(&programs.ferroctl);
    command
        .args(["migrate", "--data-dir"])
        .arg(setup.data_dir());
    let output = command.output()?;
    Ok(match output.status.success() {
        true => Ok(()),
        false => Err(String::from_utf8_lossy(&output.stderr).into_owned()),
    })
}
