//! Three members change from etcd 3.6 to ferrod in place and back, while Kubernetes rolls out pods.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_client::Client;

use super::members::Server;
use super::{
    CONFIG_MAPS, Changes, PODS, Watch, images, on_three_members_of, start_pods, wait_for_pods,
};

/// Much shorter than the whole move, and longer than an election.
const TTL: i64 = 10;

pub(super) async fn run(folder: &Path) -> Result<()> {
    let (mut members, mut control_plane) = on_three_members_of(folder, Server::Etcd36, "")?;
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
    let clients = members.clients(&control_plane).await?;
    let lease = clients[0].lease_grant(TTL, 0).await?.id;
    let renewing = tokio::spawn(keep_alive(clients.clone(), lease));

    let moves = [Server::FerrodOnTrial, Server::Etcd36].into_iter();
    let moves = moves.flat_map(|server| [0, 1, 2].map(|member| (member, server)));
    for (version, (member, server)) in (2..).zip(moves) {
        kubectl.run(&[
            "set",
            "image",
            "deployment/web",
            &format!("web=web:{version}"),
        ])?;
        members.change(member, server, &control_plane).await?;
        counter.progress(5).await?;
        control_plane.check_running()?;
    }
    wait_for_pods(&control_plane)?;

    let written = counter.finish()?;
    let of_pods = pods.check(&kubectl, &[]).await?;
    let of_config_maps = config_maps.check(&kubectl, &written).await?;
    let now = kubectl.get(PODS)?;
    ensure!(
        (1..7).all(|old| images(&now, &format!("web:{old}")) == 0),
        "old pods are left: {now}"
    );
    ensure!(
        clients[0].lease_time_to_live(lease, false).await?.ttl > 0,
        "a renewed lease has ended"
    );
    renewing.abort();
    clients[0].lease_revoke(lease).await?;
    let keys = members.check_same_data(&mut control_plane).await?;
    println!(
        "three members went from etcd to ferrod and back under one API server: watches saw {of_pods} changes of pods and \
         {of_config_maps} of a counter, and all members have the same {keys} keys"
    );
    Ok(())
}

/// Renews a lease at one member after the other.
async fn keep_alive(clients: Vec<Client>, lease: i64) {
    const PAUSE: Duration = Duration::from_millis(500);
    for client in clients.iter().cycle() {
        let renewal = tokio::time::timeout(PAUSE, client.keep_alive(lease).once());
        let _one_is_down = tokio::join!(renewal, tokio::time::sleep(PAUSE));
    }
}
