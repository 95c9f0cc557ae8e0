//! A real control plane with thousands of simulated nodes, on ferrod in etcd's place.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_client::{Client, KeyRange};
use ferrod_harness::clock::{now, poll};
use ferrod_harness::run_test;
use ferrod_harness::usage::{anonymous_memory, usage};
use ferrod_proto::usage::UsageRequest;
use serde_json::json;

use super::{ControlPlane, add_addresses, on_one_member, start_pods, wait_for_pods};

const LEASES: &str = "/registry/leases/kube-node-lease/many-";
/// The controllers give up a node whose lease was not renewed for this long.
const GRACE: Duration = Duration::from_secs(50);
const PODS: usize = 200;

/// Runs `nodes` nodes and a rollout, and prints what the member needs for them.
///
/// # Errors
/// If a program is missing or ends, or a node misses its heartbeats.
pub(crate) fn run(nodes: usize) -> Result<()> {
    add_addresses()?;
    run_test(async |folder| {
        let mut control_plane = on_one_member(folder)?;
        control_plane.start().await?;
        start_pods(&control_plane)?;
        create_nodes(&control_plane, folder, nodes)?;
        let client = control_plane.machine.client("10.0.0.1").await?;
        let all_leases = poll(4 * GRACE, async || {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let leases = leases(&client).await.ok()?;
            (leases.len() == nodes).then_some(leases)
        });
        let before = all_leases.await.context("some nodes have no lease")?;

        let pid = control_plane.pid("etcd")?;
        let (began, used) = (now(), usage(pid)?);
        let revision = client.get(KeyRange::single("/")).await?.header;
        let kubectl = control_plane.kubectl();
        kubectl.run(&["scale", "deployment/web", &format!("--replicas={PODS}")])?;
        tokio::time::sleep(GRACE.saturating_sub(now() - began)).await;
        let after = leases(&client).await?;
        let seconds = (now() - began).as_secs_f64();
        let cores = (usage(pid)?.cpu_us - used.cpu_us) as f64 / 1e6 / seconds;
        let last = after.values().max().context("no lease")?;
        let writes = (last - revision.context("no header")?.revision) as f64 / seconds;
        let late = before
            .iter()
            .filter(|(key, old)| after.get(*key) <= Some(old));
        let late = late.count();
        ensure!(late == 0, "{late} nodes have not renewed their leases");

        wait_for_pods(&control_plane)?;
        let listed = kubectl.run(&["get", "nodes", "--no-headers"])?;
        let is_ready = |line: &&str| line.starts_with("many-") && line.contains(" Ready ");
        let ready = listed.lines().filter(is_ready).count();
        ensure!(ready == nodes, "{ready} of {nodes} nodes are ready");
        control_plane.check_running()?;
        println!(
            "{nodes} nodes are ready and run {PODS} pods: {writes:.0} writes a second took {cores:.2} \
             cores and {} MB",
            anonymous_memory(pid)? / 1_000_000
        );
        print_sizes(&client).await
    })
}

fn create_nodes(control_plane: &ControlPlane, folder: &Path, nodes: usize) -> Result<()> {
    let node = |number| {
        json!({
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": format!("many-{number}")},
            "status": {"allocatable": {"cpu": 32, "memory": "256Gi", "pods": 110}},
        })
    };
    let items: Vec<_> = (0..nodes).map(node).collect();
    let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
    let file = folder.join("nodes.json");
    std::fs::write(&file, list.to_string())?;
    let file = format!("--filename={}", file.display());
    let kubectl = control_plane.kubectl();
    kubectl
        .run(&["create", "--validate=false", &file])
        .map(drop)
}

/// The revision at which each node has last renewed its lease.
async fn leases(client: &Client) -> Result<BTreeMap<Bytes, i64>> {
    let rows = client.get(KeyRange::prefix(LEASES)).await?.kvs.into_iter();
    Ok(rows.map(|row| (row.key, row.mod_revision)).collect())
}

async fn print_sizes(client: &Client) -> Result<()> {
    let request = UsageRequest {
        prefix: "/registry/".into(),
        children: 4,
    };
    for child in client.usage(request).await?.children {
        let (name, mean) = (
            child.prefix.escape_ascii(),
            child.live_bytes / child.keys.max(1),
        );
        println!("{name} has {} objects of {mean} bytes", child.keys);
    }
    Ok(())
}
