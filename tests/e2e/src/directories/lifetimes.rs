//! The TTLs of `/v2` in a cluster.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::pages;
use ferrod_harness::{Client, Cluster, PATIENCE, Program, run_test};
use ferrod_proto::etcdserverpb::{LeaseGrantRequest, LeaseLeasesRequest, PutRequest};

use super::requests::{Waiter, node};

const TTL: i64 = 1000;
/// What a new leader may add: its election timeout, and a second for each rounding.
const ADDED_MAX: i64 = 3;

/// A TTL goes on with another leader and after a restart, and its lease ends with its last key.
///
/// # Errors
/// If one begins anew, or a lease is left.
pub fn ttls(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::new(ferrod), folder, 3).await?;
        let url = cluster.setup(cluster.follower().await?).endpoint();
        node(&url, &format!("PUT /file value=1&ttl={TTL}")).await?;
        node(&url, &format!("PUT /directory dir=true&ttl={TTL}")).await?;
        no_lease_is_left(&url).await?;
        a_listing_asks_once(&url).await?;
        node(&url, &format!("PUT /renewed value=1&ttl={TTL}")).await?;
        wait_for_ttl(&url, "/renewed", TTL - ADDED_MAX - 2).await?;
        node(&url, &format!("PUT /renewed refresh=true&ttl={TTL}")).await?;
        let before = ttl(&url, "/directory").await?;

        let leader = cluster.leader().await?;
        cluster.kill(leader)?;
        for is_restart in [false, true] {
            if is_restart {
                cluster.kill_all()?;
                cluster.start_all().await?;
            }
            let url = cluster.setup(cluster.leader().await?).endpoint();
            for path in ["/file", "/directory"] {
                let left = ttl(&url, path).await?;
                ensure!(left <= before + ADDED_MAX, "{path}: {before}, then {left}");
            }
            let (file, renewed) = (ttl(&url, "/file").await?, ttl(&url, "/renewed").await?);
            ensure!(renewed > file, "the refresh is lost: {renewed}, {file}");
        }
        Ok(())
    })
}

async fn ttl(url: &str, path: &str) -> Result<i64> {
    let node = node(url, &format!("GET {path}?quorum=true")).await?;
    node["ttl"].as_i64().with_context(|| format!("{node}"))
}

async fn wait_for_ttl(url: &str, path: &str, seconds: i64) -> Result<()> {
    let pause = Duration::from_millis(100);
    for _ in 0..PATIENCE.as_millis() / pause.as_millis() {
        if ttl(url, path).await? <= seconds {
            return Ok(());
        }
        tokio::time::sleep(pause).await;
    }
    bail!("the TTL of {path} does not run")
}

/// Also checks that clients are still told whether a key was deleted, or has expired.
async fn no_lease_is_left(url: &str) -> Result<()> {
    let client = Client::connect(url).await?;
    let count = async || -> Result<usize> {
        let found = client.lease().lease_leases(LeaseLeasesRequest {}).await?;
        Ok(found.into_inner().leases.len())
    };
    // A lease of the v3 API belongs to its client.
    let grant = LeaseGrantRequest { ttl: TTL, id: 0 };
    let put = PutRequest {
        key: "/v3".into(),
        lease: client.lease().lease_grant(grant).await?.into_inner().id,
        ..PutRequest::default()
    };
    client.kv().put(put).await?;
    let before = count().await?;
    node(url, "DELETE /v3").await?;

    let mut waiter = Waiter::start(url, "/d/f", false).await?;
    for (request, action, key) in [
        ("DELETE /d/f", "delete", "/d/f"),
        ("PUT /d/f value=2", "set", "/d/f"),
        ("DELETE /d?recursive=true", "delete", "/d"),
        ("PUT /d/f refresh=true&ttl=0", "expire", "/d/f"),
        ("PUT /d/f refresh=true&ttl=2", "expire", "/d/f"),
        ("", "delete", "/d/f"),
    ] {
        node(url, "PUT /d/f value=1&ttl=500").await?;
        ensure!(waiter.event().await?["action"] == "set");
        match request {
            "" => pages::ask(url, "DELETE", "/kv/d/f", b"")
                .await?
                .is(204, "")?,
            request => drop(node(url, request).await?),
        }
        let event = waiter.event().await?;
        let is_right = event["action"] == action && event["node"]["key"] == key;
        ensure!(is_right, "{request}: {event}");
        // The response waits for the end of the lease only for a while.
        let is_gone = async {
            while count().await? != before {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            anyhow::Ok(())
        };
        let is_gone = tokio::time::timeout(PATIENCE, is_gone).await;
        is_gone.with_context(|| format!("{request}: another number of leases"))??;
    }
    Ok(())
}

async fn a_listing_asks_once(url: &str) -> Result<()> {
    const FILES: usize = 20;
    for number in 0..FILES {
        node(url, &format!("PUT /many/{number} ttl={TTL}")).await?;
    }
    let single_calls = async || -> Result<Vec<String>> {
        let page = pages::get(url, "/metrics").await?.text();
        let lines = page.lines().filter(|line| line.contains("LeaseTimeToLive"));
        Ok(lines.map(str::to_owned).collect())
    };
    let before = single_calls().await?;
    let listed = node(url, "GET /many").await?;
    let files = listed["nodes"].as_array().context("no files")?;
    let with_ttl = files.iter().filter(|file| file["ttl"].as_i64() > Some(0));
    ensure!(with_ttl.count() == FILES, "{listed}");
    ensure!(single_calls().await? == before, "a call for each lease");
    Ok(())
}
