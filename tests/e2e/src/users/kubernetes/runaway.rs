//! Events and pods run away under the quotas of the page, at a hundredth of their size.
//!
//! The test plays the kubelets itself and repeats nothing, so a single refused renewal fails it.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::{PATIENCE, run_test};
use serde_json::{Value, json};

use super::control_plane::Kubectl;
use super::members::Server;
use super::{PAGE, Page, on_three_members_of};

const NODES: usize = 3;
/// Without a limit, these events would take twice the quota of the database.
const ROUNDS: usize = 8;
const EVENTS_PER_ROUND: usize = 100;
const EVENT_BYTES: usize = 50_000;
const REFUSAL: &str = "etcdserver: prefix quota exceeded: /registry/events/";

/// Runs the scenario.
///
/// # Errors
/// If a program is missing, or anything but new events fails.
pub(in crate::users) fn run() -> Result<()> {
    run_test(async |folder| {
        let [settings] = Page::read(PAGE)?.blocks("Contain a runaway controller")?;
        let settings = settings.replace("00\n", "\n");
        let (members, mut control_plane) = on_three_members_of(folder, Server::Ferrod, &settings)?;
        control_plane.machine.shell(
            "sed -i 's|^    - kube-apiserver$|&\\n    - --etcd-compaction-interval=3s|' /etc/kubernetes/manifests/kube-apiserver.yaml",
        )?;
        control_plane.start_pod("kube-apiserver").await?;
        let kubectl = control_plane.kubectl();
        kubectl.run(&["create", "serviceaccount", "default"])?;
        send(
            kubectl,
            "create",
            &folder.join("nodes.json"),
            (0..NODES).map(node),
        )?;

        let mut refused = 0;
        for round in 0..ROUNDS {
            refused += std::thread::scope(|scope| {
                let flood = scope.spawn(|| create_events(kubectl, folder, round));
                work_as_usual(kubectl, folder, round)?;
                flood.join().ok().context("the thread has panicked")?
            })?;
        }
        let sent = ROUNDS * EVENTS_PER_ROUND;
        ensure!(
            (sent * 3 / 4..sent).contains(&refused),
            "{refused} of {sent} events were refused"
        );
        kubectl.run(&["get", "--raw=/readyz"])?;

        kubectl.run(&["delete", "--raw=/api/v1/namespaces/default/events"])?;
        let file = folder.join("event.json");
        let resumed = poll(PATIENCE, async || {
            send(kubectl, "create", &file, [event(sent)]).ok()
        });
        resumed
            .await
            .context("the compaction of the API server has made no room")?;
        pods_run_away(kubectl, folder).await?;
        control_plane.check_running()?;
        let keys = members.check_same_data(&mut control_plane).await?;
        println!(
            "{refused} of {sent} events were refused, and no renewal or pod; all members have the same {keys} keys"
        );
        Ok(())
    })
}

/// Pods fill their prefix, and what controllers add to them takes the rest. They can still be deleted.
async fn pods_run_away(kubectl: &Kubectl, folder: &Path) -> Result<()> {
    let is_refused = |outcome: Result<()>| {
        outcome.is_err_and(|error| {
            error
                .to_string()
                .contains("quota exceeded: /registry/pods/")
        })
    };
    let large = |number| {
        let mut pod = pod(number);
        pod["metadata"]["annotations"] = json!({"settings": "x".repeat(2 * EVENT_BYTES)});
        pod
    };
    let file = folder.join("pods.json");
    ensure!(is_refused(send(
        kubectl,
        "create",
        &file,
        (0..60).map(large)
    )));
    let state = format!("state={}", "x".repeat(EVENT_BYTES));
    for _ in 0..6 {
        ensure!(is_refused(
            kubectl
                .run(&["annotate", "pods", "--all", "--overwrite", &state])
                .map(drop)
        ));
        // Two intervals of compaction.
        tokio::time::sleep(Duration::from_secs(6)).await;
    }
    let left = || {
        anyhow::Ok(
            kubectl
                .run(&["get", "pods", "--output=name"])?
                .lines()
                .count(),
        )
    };
    let (before, delete) = (left()?, || {
        kubectl.run(&["delete", "pods", "--all", "--force"]).ok()
    });
    delete();
    ensure!(
        left()? < before * 2 / 3,
        "{} of {before} pods are left",
        left()?
    );
    poll(PATIENCE, async || delete())
        .await
        .context("pods are left")?;
    let created = poll(PATIENCE, async || {
        send(kubectl, "create", &file, [large(0)]).ok()
    });
    created.await.context("there is no room for new pods")
}

/// Returns how many were refused.
fn create_events(kubectl: &Kubectl, folder: &Path, round: usize) -> Result<usize> {
    let events = (round * EVENTS_PER_ROUND..)
        .take(EVENTS_PER_ROUND)
        .map(event);
    let Err(errors) = send(kubectl, "create", &folder.join("events.json"), events) else {
        return Ok(0);
    };
    let errors = errors.to_string();
    ensure!(
        errors.lines().all(|line| line.contains(REFUSAL)),
        "{errors}"
    );
    Ok(errors.lines().count())
}

/// Each node renews its lease, and gets a pod that is deleted again.
fn work_as_usual(kubectl: &Kubectl, folder: &Path, round: usize) -> Result<()> {
    let objects = (0..NODES).flat_map(|node| [lease(node, round), pod(node)]);
    send(kubectl, "apply", &folder.join("usual.json"), objects)?;
    // The first is an update, which tells the kubelet to do the second.
    for how in ["--wait=false", "--force"] {
        let deleted = kubectl.run(&["delete", "pods", "--all", how])?;
        ensure!(deleted.lines().count() == NODES, "{deleted}");
    }
    Ok(())
}

fn send(
    kubectl: &Kubectl,
    verb: &str,
    file: &Path,
    objects: impl IntoIterator<Item = Value>,
) -> Result<()> {
    let list = json!({"apiVersion": "v1", "kind": "List", "items": Value::from_iter(objects)});
    std::fs::write(file, list.to_string())?;
    let file = format!("--filename={}", file.display());
    kubectl.run(&[verb, "--validate=false", &file]).map(drop)
}

fn node(number: usize) -> Value {
    json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": format!("node-{number}")}})
}

fn lease(node: usize, round: usize) -> Value {
    json!({
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": {"name": format!("node-{node}"), "namespace": "kube-node-lease"},
        "spec": {"leaseDurationSeconds": 40, "renewTime": format!("2026-01-01T00:00:{round:02}.000000Z")},
    })
}

fn pod(node: usize) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": format!("web-{node}")},
        "spec": {"nodeName": format!("node-{node}"), "containers": [{"name": "web", "image": "web:1"}]},
    })
}

fn event(number: usize) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": format!("runaway-{number}")},
        "involvedObject": {"kind": "Pod", "name": "web-0", "namespace": "default"},
        "message": "x".repeat(EVENT_BYTES),
    })
}
