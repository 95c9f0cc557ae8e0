//! The Helm chart through the life of a cluster. The scenario is `tests/manual/helm.sh`, and this is
//! the Kubernetes that it starts in its namespaces.
//!
//! The API server, the controllers and the scheduler are real. The kubelet, cert-manager and the
//! provisioner of volumes are stand-ins. Network policies and the addresses of services have no effect.

mod api;
mod kubelet;

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries::{self, target_dir, workspace};
use ferrod_harness::clock::poll;
use ferrod_harness::s3::S3Server;
use ferrod_harness::{PATIENCE, block_on};
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};

use super::kubernetes;
use crate::daemon::Daemon;
use crate::pods::objects::{name_of, uid_of};
use crate::pods::{Issuers, NAMESPACE, Node};
use kubelet::Kubelet;

/// The only controller manager and scheduler need no leases, which they would lose on a busy machine.
const WITHOUT_LEASES: &str =
    "sed -i s/--leader-elect=true/--leader-elect=false/ /etc/kubernetes/manifests/*.yaml";

/// Runs the scenario.
///
/// # Errors
/// If a program is missing, or the chart does not do what its page says.
pub(super) fn run() -> Result<()> {
    let status = Command::new("bash")
        .arg(workspace().join("tests/manual/helm.sh"))
        .env("E2E", std::env::current_exe()?)
        .env("HELM", binaries::of_tool("helm", "helm")?)
        .env("KUBECTL", binaries::of_tool("kubernetes", "kubectl")?)
        .status()?;
    ensure!(status.success(), "the scenario has failed");
    Ok(())
}

/// Runs Kubernetes with one node, and a bucket, in the working directory until this process is killed.
///
/// # Errors
/// If a part of it ends.
pub(super) fn serve() -> Result<()> {
    let folder = std::env::current_dir()?;
    let node = Node::new(&folder)?;
    node.add_image(
        env!("CARGO_PKG_VERSION"),
        [binaries::ferrod()?, binaries::ferroctl()?],
    )?;
    let released = |name| binaries::installed("ferrod-0.1.0", name);
    node.add_image("0.1.0", [released("ferrod")?, released("ferroctl")?])?;
    let bucket = S3Server::start(&folder.join("bucket"))?;
    block_on(async {
        expose(&bucket, &folder).await?;
        let mut control_plane = kubernetes::on_one_member(&folder)?;
        control_plane.run_in(&folder, WITHOUT_LEASES)?;
        control_plane.start_static_pods().await?;
        let definitions = target_dir().join("tools/cert-manager");
        control_plane.run_in(&definitions, "kubectl create --filename=.")?;
        let mut proxy = control_plane.kubectl().command(&["proxy"]);
        let _proxy = Daemon::start("proxy", &mut proxy, &folder)?;
        let answers = poll(PATIENCE, async || api::objects().await.ok());
        answers.await.context("the proxy does not answer")?;

        let (mut kubelet, mut issuers) = (Kubelet::new(node), Issuers::default());
        for round in 0.. {
            control_plane.check_running()?;
            if round % 3 == 0 {
                send_heartbeat().await?;
            }
            let objects = api::objects().await?;
            for secret in issuers.secrets(&objects)? {
                let path = format!("namespaces/{NAMESPACE}/secrets/{}", name_of(&secret));
                api::apply(&path, &secret).await?;
            }
            for claim in objects.all("PersistentVolumeClaim") {
                provision(claim).await?;
            }
            kubelet.sync(&objects).await;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        Ok(())
    })
}

/// Lets pods reach the bucket, by the variables in `credentials.env`.
async fn expose(bucket: &S3Server, folder: &Path) -> Result<()> {
    let inner = bucket.endpoint().replace("http://", "");
    let listener = TcpListener::bind((Node::ADDRESS, 0)).await?;
    let variables = bucket.env().into_iter();
    let lines: String = variables
        .map(|(name, value)| name + "=" + &value + "\n")
        .collect();
    let lines = lines.replace(&inner, &listener.local_addr()?.to_string());
    std::fs::write(folder.join("credentials.env"), lines)?;
    tokio::spawn(async move {
        while let Ok((mut pod, _)) = listener.accept().await {
            let server = TcpStream::connect(inner.clone());
            tokio::spawn(async move {
                tokio::io::copy_bidirectional(&mut pod, &mut server.await?).await
            });
        }
    });
    Ok(())
}

/// Registers the node, and tells the controllers that it lives.
async fn send_heartbeat() -> Result<()> {
    let time = ferrod_harness::programs::tool(Path::new("date"), &["-u", "+%FT%TZ"])?;
    let node = json!({
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": "node", "labels": {"kubernetes.io/hostname": "node"}},
        "status": {
            "allocatable": {"cpu": 32, "memory": "256Gi", "pods": 110},
            "conditions": [{"type": "Ready", "status": "True", "lastHeartbeatTime": time.trim()}],
        },
    });
    api::apply("nodes/node", &node).await?;
    api::apply("nodes/node/status", &node).await
}

/// Creates the volume of a new claim.
async fn provision(claim: &Value) -> Result<()> {
    if claim["status"]["phase"] != "Pending" {
        return Ok(());
    }
    let uid = uid_of(claim);
    let volume = json!({
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": uid},
        "spec": {
            "accessModes": claim["spec"]["accessModes"],
            "capacity": claim["spec"]["resources"]["requests"],
            "claimRef": {"namespace": NAMESPACE, "name": name_of(claim), "uid": uid},
            "hostPath": {"path": format!("/claims/{uid}")},
        },
    });
    api::apply(&format!("persistentvolumes/{uid}"), &volume).await
}
