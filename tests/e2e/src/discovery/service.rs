//! Members that find each other by a discovery service: a cluster that runs already.

use std::path::Path;

use anyhow::{Context, Result};
use ferrod_harness::programs::{ends, refuses};
use ferrod_harness::{Client, Cluster, Setup, run_test};

use super::found_each_other;

/// Three members of `binary` find each other by a member of `service`. Others are refused with the
/// reason.
///
/// # Errors
/// When they do not find each other, or another one is not refused.
pub fn by_service(binary: &Path, service: &Path) -> Result<()> {
    run_test(async |folder| {
        let service = Setup::new(service, &folder.join("service"))?.start()?;
        let endpoint = service.setup().endpoint();
        let client = Client::connect(&endpoint).await?;
        let refused = async |token: &str, reason: &'static str| -> Result<()> {
            let stranger = Setup::new(binary, &folder.join("stranger"))?;
            let mut command = stranger.discover_by_token(token, &endpoint).command();
            let ended = tokio::task::spawn_blocking(move || ends(&mut command));
            refuses(&ended.await??, &[reason]).with_context(|| token.to_owned())
        };
        refused("unknown", "discovery: size key not found").await?;
        for (token, size) in [("broken", "-1"), ("blue", "3")] {
            client
                .put(format!("/_etcd/registry/{token}/_config/size"), size)
                .await?;
        }
        refused("broken", "discovery: size key is bad").await?;

        let mut cluster = Cluster::new(binary, folder, 3)?;
        cluster.configure(|_, setup| setup.discover_by_token("blue", &endpoint));
        cluster.start_all().await?;
        found_each_other(&cluster, "127.0.0.1").await?;
        refused("blue", "discovery: cluster is full").await?;

        // A member that has data needs no discovery any more.
        service.kill()?;
        cluster.kill_all()?;
        cluster.start_all().await?;
        cluster.put(0, "found", "by token").await?;
        println!("discovery: members found each other by a service");
        Ok(())
    })
}
