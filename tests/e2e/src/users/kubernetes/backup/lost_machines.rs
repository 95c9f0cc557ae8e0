//! All members are lost with their disks during a rollout, and the cluster returns from the bucket.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::PATIENCE;
use ferrod_harness::clock::poll;

use super::start;
use crate::users::kubernetes::{
    CONFIG_MAPS, Changes, PODS, Watch, images, start_pods, wait_for_pods,
};

const BUMP: u64 = 1_000_000_000;

pub(super) async fn run(folder: &Path) -> Result<()> {
    let (mut members, mut control_plane, bucket) = start(folder).await?;
    let kubectl = control_plane.kubectl().clone();
    let api_server = control_plane.pid("kube-apiserver")?;
    start_pods(&control_plane)?;
    // Each change adds a field, so the object shows which of them have survived.
    let changes = Changes::start(
        &kubectl,
        ["configmap", "counter", "--namespace=default"],
        |number| format!(r#"{{"data": {{"change-{number}": ""}}}}"#),
    );
    changes.progress(20).await?;
    let clients = members.clients(&control_plane).await?;
    let shipped = bucket.wait_for(&clients[0]).await?;
    kubectl.run(&["set", "image", "deployment/web", "web=web:2"])?;
    changes.progress(10).await?;

    members.lose_all()?;
    let restored = bucket.last_revision()?;
    ensure!(
        restored >= shipped,
        "the bucket has lost revision {shipped}"
    );
    members.restore_all(&format!(
        "{} --bump-revision {BUMP} --mark-compacted",
        bucket.url
    ))?;
    changes.progress(5).await?;

    // The watch cache has noticed the restore, and follows the new cluster.
    let reloaded = poll(PATIENCE, async || {
        let cached = kubectl
            .get(&format!("{CONFIG_MAPS}?resourceVersion=0"))
            .ok()?;
        let version = cached["metadata"]["resourceVersion"].as_str()?;
        (version.parse::<u64>().ok()? > BUMP).then_some(())
    });
    reloaded.await.context("the watch cache is stale")?;
    let watch = Watch::start(&kubectl, CONFIG_MAPS, folder)?;
    changes.progress(5).await?;
    let written = changes.finish()?;
    let events = watch.check(&kubectl, &[]).await?;
    ensure!(events > 0, "a new watch sees nothing");

    let counter = kubectl.get(&format!("{CONFIG_MAPS}/counter"))?;
    let is_lost = |version: u64| restored < version && version < BUMP;
    for (number, version) in (1..).zip(&written) {
        let exists = counter["data"].get(format!("change-{number}")).is_some();
        ensure!(
            exists != is_lost(*version),
            "change {number} at revision {version}, restored to {restored}: {counter}"
        );
    }

    // Controllers end when they cannot renew their leases, and a kubelet starts them again.
    control_plane.start().await?;
    kubectl.run(&["set", "image", "deployment/web", "web=web:3"])?;
    wait_for_pods(&control_plane)?;
    let pods = kubectl.get(PODS)?;
    ensure!(images(&pods, "web:3") == 12, "pods are missing: {pods}");
    ensure!(
        control_plane.pid("kube-apiserver")? == api_server,
        "the API server was restarted"
    );
    // The new cluster has a backup again.
    let clients = members.clients(&control_plane).await?;
    bucket.wait_for(&clients[0]).await?;
    let keys = members.check_same_data(&mut control_plane).await?;
    let lost = written.iter().filter(|version| is_lost(**version)).count();
    println!(
        "three lost members returned from the bucket at revision {restored} under one API server: {lost} of {} acknowledged changes \
         were lost, and all members have the same {keys} keys",
        written.len()
    );
    Ok(())
}
