//! ferrod's own manifests are valid for a real API server, with each of the settings in
//! `deploy/chart/ci`, and Helm installs, upgrades and removes a cluster on simulated nodes.
//!
//! `cargo xtask e2e pods` starts the real programs that they describe.

use anyhow::Result;
use ferrod_harness::binaries;
use ferrod_harness::binaries::{target_dir, workspace};
use ferrod_harness::run_test;

use super::kubernetes;

/// Lets the API server judge the manifests without creating anything. They need the definitions of
/// cert-manager, but not the program.
const JUDGE: &str = r#"
judge() { kubectl apply --dry-run=server --validate=strict --namespace=ferrod --filename=$1; }
kubectl create namespace ferrod
kubectl create --filename="$DEFINITIONS"
until kubectl get certificates,issuers --namespace=ferrod; do sleep 1; done
judge deploy/kubernetes
for settings in deploy/chart/ci/*; do
    "$HELM" template other deploy/chart --namespace=ferrod --values=$settings > "$FOLDER/rendered.yaml"
    judge "$FOLDER/rendered.yaml"
done
"#;

/// Each member has a disk for its data and one for its backups, which outlive it.
const INSTALL: &str = r#"
for number in 1 2 3 4 5 6; do
    kubectl create --filename=- <<EOF
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk-$number}
spec: {capacity: {storage: 20Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /disk-$number}}
EOF
done
count() { test "$(kubectl get $1 --namespace=ferrod --output=name | wc -l)" = $2; }
"$HELM" install ferrod deploy/chart --namespace=ferrod --wait
count pods 3
"$HELM" upgrade ferrod deploy/chart --namespace=ferrod --wait --reuse-values --set=flags.auto-compaction-retention=1h
kubectl get pods --namespace=ferrod --output=yaml > "$FOLDER/pods.yaml"
test "$(grep --count -e '- --auto-compaction-retention=1h' "$FOLDER/pods.yaml")" = 3
"$HELM" uninstall ferrod --namespace=ferrod --wait
count pods 0
count pvc 6
"#;

/// Runs both.
///
/// # Errors
/// If a program is missing, the server refuses a manifest, or the pods do not run.
pub(super) fn run() -> Result<()> {
    kubernetes::add_addresses()?;
    run_test(async |folder| {
        let (_members, mut control_plane) = kubernetes::on_three_members(folder)?;
        control_plane.start().await?;
        let variables = format!(
            "HELM='{}' DEFINITIONS='{}' FOLDER='{}'\n",
            binaries::of_tool("helm", "helm")?.display(),
            target_dir().join("tools/cert-manager").display(),
            folder.display(),
        );
        control_plane.run_in(workspace(), &format!("{variables}{JUDGE}"))?;
        println!("the API server accepts the manifests and the chart");
        kubernetes::start_pods(&control_plane)?;
        control_plane.run_in(workspace(), &format!("{variables}{INSTALL}"))?;
        println!("Helm has installed, upgraded and removed a cluster");
        Ok(())
    })
}
