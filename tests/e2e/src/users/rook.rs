//! The storage operator Rook describes its clusters by custom resources, whose definitions are the
//! largest objects that most API servers have.
//!
//! The commands of `docs/rook.md` create them. Ceph itself does not run.

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries::target_dir;
use ferrod_harness::run_test;

use super::kubernetes::{self, Changes, Page, Watch};

const CLUSTERS: &str = "/apis/ceph.rook.io/v1/namespaces/rook-ceph/cephclusters";
const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

/// Creates everything, and changes a cluster while the leader dies.
///
/// # Errors
/// If a program is missing, or something was lost.
pub(super) fn run() -> Result<()> {
    kubernetes::add_addresses()?;
    run_test(async |folder| {
        let (mut members, mut control_plane) = kubernetes::on_three_members(folder)?;
        control_plane.start_pod("kube-apiserver").await?;
        let manifests = target_dir().join("tools/rook");
        let [commands] = Page::read("rook.md")?.blocks("Rook")?;
        control_plane.run_in(&manifests, &commands)?;

        let kubectl = control_plane.kubectl().clone();
        let clusters = Watch::start(&kubectl, CLUSTERS, folder)?;
        let cluster = ["cephcluster", "rook-ceph", "--namespace=rook-ceph"];
        let changes = Changes::start(&kubectl, cluster, |number| {
            format!(r#"{{"spec": {{"waitTimeoutForHealthyOSDInMinutes": {number}}}}}"#)
        });
        changes.progress(10).await?;
        let leader = members.kill_leader(&control_plane).await?;
        changes.progress(10).await?;
        let written = changes.finish()?;
        clusters.check(&kubectl, &written).await?;
        let stored = kubectl.get(CLUSTERS)?;
        let last = &stored["items"][0]["spec"]["waitTimeoutForHealthyOSDInMinutes"];
        ensure!(*last == written.len(), "{last} is not the last change");
        let definitions = kubectl.get(DEFINITIONS)?;
        let definitions = definitions["items"].as_array().context("a list")?.len();

        members.restart(leader)?;
        let keys = members.check_same_data(&mut control_plane).await?;
        println!(
            "{definitions} definitions are established, a watch saw {} changes of a cluster, and all members have the same {keys} keys",
            written.len()
        );
        Ok(())
    })
}
