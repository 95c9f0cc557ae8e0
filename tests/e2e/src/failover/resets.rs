//! Connections between members are reset and new ones accepted at once, as when a proxy reloads.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::{Client, Cluster, Program, run_test};
use futures_util::future::try_join_all;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// How often connections are reset, with pre-votes and again without them
    #[arg(long, default_value_t = 200)]
    pub resets: usize,
    /// The election timeout in milliseconds
    #[arg(long, default_value_t = 1000)]
    pub election_timeout: u32,
}

/// Pause after each reset, within which all connections are usually open again.
const PAUSE: Duration = Duration::from_millis(50);

/// Resets all connections, and in turns those to one member, while all members are read and written.
///
/// # Errors
/// If there is an election, or a request fails.
pub fn run(options: &Options) -> Result<()> {
    for pre_vote in [true, false] {
        let program = Program::ferrod()?
            .behind_proxy()
            .flag(format!("--election-timeout={}", options.election_timeout))
            .flag(format!("--pre-vote={pre_vote}"));
        run_test(async |folder| {
            let cluster = Cluster::start(program, folder, 3).await?;
            let endured = endure(&cluster, options.resets).await;
            endured.with_context(|| format!("the members said\n{}", cluster.log_tail(8)))
        })?;
    }
    println!(
        "resets: no election and no failed request in twice {}",
        options.resets
    );
    Ok(())
}

async fn endure(cluster: &Cluster, resets: usize) -> Result<()> {
    cluster.wait_in_step().await?;
    let clients = try_join_all(cluster.members().map(|member| cluster.client(member))).await?;
    let before = leaderships(cluster).await?;
    for reset in 0..resets {
        let requests = try_join_all(clients.iter().map(read_and_write));
        let resetting = async {
            // Requests are at different points of their way.
            tokio::time::sleep(Duration::from_millis(reset as u64 % 5)).await;
            cluster.reset_connections();
            tokio::time::sleep(PAUSE).await;
        };
        tokio::join!(requests, resetting)
            .0
            .with_context(|| format!("reset {reset}"))?;
        cluster.setup(reset % clients.len()).reset_connections();
        try_join_all(clients.iter().map(read_and_write)).await?;
        tokio::time::sleep(PAUSE).await;
    }
    let after = leaderships(cluster).await?;
    ensure!(
        after == before,
        "terms and changes of the leader: {before:?}, then {after:?}"
    );
    Ok(())
}

async fn read_and_write(client: &Client) -> Result<()> {
    for _ in 0..2 {
        client.get("key").await.context("a read fails")?;
        client.put("key", "value").await.context("a write fails")?;
    }
    Ok(())
}

/// The term of each member, and how many leaders it has seen.
async fn leaderships(cluster: &Cluster) -> Result<Vec<(u64, f64)>> {
    let of_one = async |member| {
        let changes = cluster
            .metric(member, "etcd_server_leader_changes_seen_total")
            .await?;
        Ok((cluster.status(member).await?.raft_term, changes))
    };
    try_join_all(cluster.members().map(of_one)).await
}
