//! The control plane of Kubernetes keeps its objects in ferrod, and simulated nodes run its pods.
//!
//! kubeadm configures everything, by the commands of `docs/kubernetes.md`. The leader of three
//! members dies during a rollout. Then a cluster moves from etcd to ferrod and back, with all
//! objects: a single member at rest, and three during rollouts. At last, events run away.

mod backup;
mod changes;
mod control_plane;
mod machine;
mod many_nodes;
mod members;
mod page;
mod rolling_move;
mod runaway;

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_client::{Client, KeyRange};
use ferrod_harness::binaries::workspace;
use ferrod_harness::clock::poll;
use ferrod_harness::stored_data::StoredData;
use ferrod_harness::{PATIENCE, run_test};
use serde_json::Value;

pub(super) use backup::run as run_with_backup;
pub(crate) use changes::{Changes, Watch};
pub(crate) use control_plane::ControlPlane;
use machine::Machine;
pub(super) use many_nodes::run as run_many_nodes;
pub(crate) use members::Members;
use members::Server;
pub(crate) use page::Page;
pub(super) use runaway::run as run_runaway;

const PAGE: &str = "kubernetes.md";
const PODS: &str = "/api/v1/namespaces/default/pods";
const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";

/// Gives the manifest that follows it the flags that kubeadm wrote before version 1.34.
const OLDER_FLAGS: &str = "sed -i -e 's|--feature-gates=InitialCorruptCheck=|--experimental-initial-corrupt-check=|' \
    -e 's|--watch-progress|--experimental-watch-progress|'";

/// Runs all scenarios.
///
/// # Errors
/// If a program is missing, or something was lost.
pub(super) fn run() -> Result<()> {
    add_addresses()?;
    run_test(async |folder| a_leader_dies_during_a_rollout(folder).await)?;
    run_test(async |folder| moves_over_and_back(folder).await)?;
    run_test(async |folder| rolling_move::run(folder).await)?;
    runaway::run()
}

/// Gives the addresses of the page to the network of this process.
pub(super) fn add_addresses() -> Result<()> {
    for number in 1..=3 {
        let address = format!("10.0.0.{number}/32");
        let added = Command::new("ip")
            .args(["address", "add", &address, "dev", "lo"])
            .status()?;
        ensure!(added.success(), "there is no address {address}");
    }
    Ok(())
}

/// Prepares a control plane with ferrod in etcd's place.
pub(super) fn on_one_member(folder: &Path) -> Result<ControlPlane> {
    let [image] = Page::read(PAGE)?.blocks("A new cluster with ferrod in etcd's place")?;
    ControlPlane::new(Machine::new(folder.join("cp1"))?, &image)
}

/// Prepares a control plane that keeps its objects at these endpoints.
pub(super) fn on_endpoints(folder: &Path, endpoints: &[String]) -> Result<ControlPlane> {
    let external = format!("etcd:\n  external:\n    endpoints: {endpoints:?}\n");
    ControlPlane::new(Machine::new(folder.join("cp1"))?, &external)
}

/// Starts three members, and prepares a control plane that keeps its objects there.
pub(super) fn on_three_members(folder: &Path) -> Result<(Members, ControlPlane)> {
    on_three_members_of(folder, Server::Ferrod, "")
}

/// `more` are further lines for the settings of each member.
fn on_three_members_of(
    folder: &Path,
    server: Server,
    more: &str,
) -> Result<(Members, ControlPlane)> {
    let [certificates, settings, external] =
        Page::read(PAGE)?.blocks("A new cluster with ferrod on machines of its own")?;
    let machine = Machine::new(folder.join("cp1"))?;
    machine.shell(&certificates)?;
    let settings = settings.replace("\nEOF\n", &format!("\n{more}EOF\n"));
    let members = Members::start(folder, &machine, &settings, server)?;
    Ok((members, ControlPlane::new(machine, &external)?))
}

async fn a_leader_dies_during_a_rollout(folder: &Path) -> Result<()> {
    let (mut members, mut control_plane) = on_three_members(folder)?;
    control_plane.start().await?;
    let kubectl = control_plane.kubectl().clone();
    start_pods(&control_plane)?;
    let pods = Watch::start(&kubectl, PODS, folder)?;
    let config_maps = Watch::start(&kubectl, CONFIG_MAPS, folder)?;
    let counter = Changes::start(
        &kubectl,
        ["configmap", "counter", "--namespace=default"],
        |number| format!(r#"{{"data": {{"count": "{number}"}}}}"#),
    );
    counter.progress(5).await?;

    kubectl.run(&["set", "image", "deployment/web", "web=web:2"])?;
    let begun = poll(PATIENCE, async || {
        let new = images(&kubectl.get(PODS).ok()?, "web:2");
        (new > 0).then_some(())
    });
    begun.await.context("no pod is replaced")?;
    let leader = members.kill_leader(&control_plane).await?;
    let old = images(&kubectl.get(PODS)?, "web:1");
    counter.progress(5).await?;
    control_plane.resync_nodes().await?;
    wait_for_pods(&control_plane)?;

    let written = counter.finish()?;
    let of_pods = pods.check(&kubectl, &[]).await?;
    let of_config_maps = config_maps.check(&kubectl, &written).await?;
    let now = kubectl.get(PODS)?;
    ensure!(images(&now, "web:1") == 0, "old pods are left: {now}");
    control_plane.check_running()?;
    println!(
        "the leader died with {old} old pods left: watches saw {of_pods} changes of pods, and {of_config_maps} of a counter, {} of which \
         were acknowledged here",
        written.len()
    );

    members.restart(leader)?;
    let keys = members.check_same_data(&mut control_plane).await?;
    println!("all members have the same {keys} keys");
    Ok(())
}

/// A control plane begins on etcd 3.6, moves to ferrod in place, returns, and is migrated.
async fn moves_over_and_back(folder: &Path) -> Result<()> {
    let page = Page::read(PAGE)?;
    let machine = Machine::new(folder.join("cp1"))?;
    let mut control_plane = ControlPlane::new(machine, "")?;
    control_plane.start().await?;
    start_pods(&control_plane)?;

    let [check, change] = page.blocks("Move an existing cluster over")?;
    control_plane.machine.shell(&check)?;
    let before = Before::of(&mut control_plane).await?;
    control_plane.machine.shell(&change)?;
    control_plane.kill("etcd");
    before.check(&mut control_plane).await?;
    println!("{} keys moved from etcd to ferrod", before.data.keys());

    let [stop, start] = page.blocks("Move back to etcd")?;
    let before = Before::of(&mut control_plane).await?;
    control_plane.machine.shell(&stop)?;
    control_plane.stop_removed()?;
    control_plane.machine.shell(&start)?;
    before.check(&mut control_plane).await?;
    println!("{} keys moved back to etcd", before.data.keys());

    let [stop, start] = page.blocks("Move from etcd 3.5")?;
    let before = Before::of(&mut control_plane).await?;
    control_plane.machine.shell(&stop)?;
    control_plane.stop_removed()?;
    control_plane.machine.shell(&format!(
        "{OLDER_FLAGS} /etc/kubernetes/stopped/etcd.yaml\n{start}"
    ))?;
    before.check(&mut control_plane).await?;
    println!(
        "{} keys were migrated, with older flags",
        before.data.keys()
    );
    // A new cluster has the same manifest.
    let [image] = page.blocks("A new cluster with ferrod in etcd's place")?;
    control_plane.machine.shell(&format!(
        "cat > new.yaml <<EOF\n{}{image}EOF\nmkdir new\nexport KUBEADM_INIT_DRYRUN_DIR=new\n\
         kubeadm init phase etcd local --config new.yaml --dry-run\n{OLDER_FLAGS} new/etcd.yaml\n\
         cmp new/etcd.yaml /etc/kubernetes/manifests/etcd.yaml\n",
        machine::CONFIGURATION
    ))
}

/// What must be the same after a move.
struct Before {
    data: StoredData,
    pods: Value,
}

impl Before {
    /// Kills the API server, so that nothing changes any more.
    async fn of(control_plane: &mut ControlPlane) -> Result<Before> {
        let pods = control_plane.kubectl().get(PODS)?;
        control_plane.kill("kube-apiserver");
        let client = control_plane.machine.client("10.0.0.1").await?;
        at_rest(&client).await?;
        let data = StoredData::read(&client).await?;
        Ok(Before { data, pods })
    }

    /// Starts etcd or ferrod, compares its data, and lets Kubernetes go on with them.
    async fn check(&self, control_plane: &mut ControlPlane) -> Result<()> {
        control_plane.start_pod("etcd").await?;
        let client = control_plane.machine.client("10.0.0.1").await?;
        self.data.check(&[client], 0).await?;
        control_plane.start().await?;
        let kubectl = control_plane.kubectl();
        let pods = kubectl.get(PODS)?;
        ensure!(pods["items"] == self.pods["items"], "the pods have changed");
        kubectl.run(&["rollout", "restart", "deployment/web"])?;
        wait_for_pods(control_plane)
    }
}

/// Creates nodes and a deployment, and waits until its pods run.
pub(super) fn start_pods(control_plane: &ControlPlane) -> Result<()> {
    let objects = workspace().join("tests/e2e/src/users/kubernetes/objects.yaml");
    let objects = objects.to_str().context("a path that is text")?;
    let kubectl = control_plane.kubectl();
    kubectl.run(&["apply", "--filename", objects])?;
    wait_for_pods(control_plane)
}

/// Waits until all pods of the deployment are those that it wants, and run.
fn wait_for_pods(control_plane: &ControlPlane) -> Result<()> {
    let kubectl = control_plane.kubectl();
    let words = ["rollout", "status", "deployment/web", "--timeout=120s"];
    kubectl.run(&words).map(drop)
}

/// The number of pods with this image.
fn images(pods: &Value, image: &str) -> usize {
    let items = pods["items"].as_array().into_iter().flatten();
    items
        .filter(|pod| pod["spec"]["containers"][0]["image"] == image)
        .count()
}

/// Waits until nothing changes any more: each API server has a key that expires some seconds after
/// its death.
async fn at_rest(client: &Client) -> Result<()> {
    let gone = poll(PATIENCE, async || {
        let keys = KeyRange::prefix("/registry/masterleases/");
        let found = client.get(keys).await.ok()?;
        found.kvs.is_empty().then_some(())
    });
    gone.await.context("an API server is still there")
}
