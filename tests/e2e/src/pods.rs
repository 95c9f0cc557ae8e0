//! The members of `deploy/kubernetes` form a cluster with TLS and backups.
//!
//! Kubernetes itself is not needed: this suite makes the pods of the StatefulSet. `users chart` runs
//! the same sandboxes under the real controllers.

pub(crate) mod container;
mod issuers;
pub(crate) mod objects;
mod sandbox;
mod volumes;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::{PATIENCE, binaries, run_alone, run_test};
use serde_json::{Value, json};

pub(crate) use issuers::Issuers;
use objects::{Objects, items, name_of};
pub(crate) use sandbox::{Node, Sandbox};

const MANIFEST: &str = include_str!("../../../deploy/kubernetes/ferrod.yaml");
const CERTIFICATES: &str = include_str!("../../../deploy/kubernetes/certificates.yaml");

/// The namespace of the manifests and of the manual.
pub(crate) const NAMESPACE: &str = "ferrod";

/// Options of the suite.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// This process has a network of its own already
    #[arg(long, hide = true)]
    pub is_alone: bool,
}

/// Starts the members, and uses them as `kubectl exec` and the probes do.
///
/// # Errors
/// If the manifests do not fit to each other or to the server.
pub fn run(options: &Options) -> Result<()> {
    if !options.is_alone {
        return run_alone();
    }
    run_test(async |folder| {
        let mut node = Node::new(folder)?;
        let server = binaries::ferrod()?;
        node.add_image(env!("CARGO_PKG_VERSION"), [server, binaries::ferroctl()?])?;
        let objects = objects()?;
        let pods = objects.all("Pod").map(|pod| node.create(pod, &objects));
        let pods = pods.collect::<Result<Vec<Sandbox>>>()?;
        let hosts: String = pods.iter().filter_map(|pod| pod.host(&objects)).collect();
        pods.iter()
            .try_for_each(|pod| pod.refresh(&hosts, &objects))?;
        let _members = pods
            .iter()
            .map(Sandbox::start)
            .collect::<Result<Vec<_>>>()?;

        all_pass(&pods, "startupProbe").await?;
        all_pass(&pods, "livenessProbe").await?;
        ensure!(
            !pods[0].passes("readinessProbe").await,
            "a member is ready without a cluster"
        );
        pods[1].exec("ferroctl cluster init --command-timeout=1m")?;
        all_pass(&pods, "readinessProbe").await?;
        use_members(&pods).await
    })?;
    println!("pods: three members with TLS and backups, as the manifests start them");
    Ok(())
}

async fn all_pass(pods: &[Sandbox], probe: &str) -> Result<()> {
    for pod in pods {
        let passes = poll(PATIENCE, async || pod.passes(probe).await.then_some(()));
        passes.await.with_context(|| format!("a {probe} fails"))?;
    }
    Ok(())
}

async fn use_members(pods: &[Sandbox]) -> Result<()> {
    let list = pods[0].exec("ferroctl member list")?;
    for number in 0..pods.len() {
        let url = format!("https://ferrod-{number}.ferrod-members.{NAMESPACE}.svc:2379");
        ensure!(list.contains(&url), "{url} is not in the list\n{list}");
    }
    pods[1].exec("ferroctl put key value")?;
    let value = pods[2].exec("ferroctl get --print-value-only key")?;
    ensure!(value.trim() == "value", "read {value:?}");
    pods[2].exec("ferroctl endpoint health --cluster")?;
    let status = |pod: &Sandbox| {
        pod.exec("ferroctl snapshot status /var/backups/ferrod")
            .ok()
    };
    let backup = poll(PATIENCE, async || pods.iter().find_map(status));
    backup.await.map(drop).context("no member writes a backup")
}

/// The objects of the manifests, and those that controllers make of them.
fn objects() -> Result<Objects> {
    let mut objects = Objects::parse(&format!("{MANIFEST}{CERTIFICATES}"))?;
    let mut made = Issuers::default().secrets(&objects)?;
    let set = &objects.get("StatefulSet", "ferrod")?["spec"];
    for number in 0..set["replicas"].as_u64().context("no replicas")? {
        let (name, mut spec) = (format!("ferrod-{number}"), set["template"]["spec"].clone());
        spec["subdomain"] = set["serviceName"].clone();
        // The first backup comes after an interval.
        push(
            &mut spec["containers"][0]["args"],
            json!("--backup-interval=1s"),
        )?;
        for template in items(&set["volumeClaimTemplates"]).map(name_of) {
            let claim = format!("{template}-{name}");
            let volume = json!({"name": template, "persistentVolumeClaim": {"claimName": claim}});
            push(&mut spec["volumes"], volume)?;
            made.push(object("PersistentVolumeClaim", &claim, &Value::Null));
        }
        made.push(object("Pod", &name, &spec));
    }
    objects.0.extend(made);
    Ok(objects)
}

fn object(kind: &str, name: &str, spec: &Value) -> Value {
    json!({"kind": kind, "metadata": {"name": name, "uid": name}, "spec": spec})
}

fn push(list: &mut Value, item: Value) -> Result<()> {
    list.as_array_mut().context("a list is missing")?.push(item);
    Ok(())
}
