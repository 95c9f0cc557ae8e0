//! The gateway.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::proxy::Proxy;
use ferrod_harness::{Client, Cluster, PATIENCE, free_port, run_test};
use ferrod_proto::etcdserverpb::StatusRequest;

/// Connections go to the members in turn, and only to those that run.
///
/// # Errors
/// When a client gets no connection, or a proxy would connect to itself.
pub fn gateway(ferrod: &Path) -> Result<()> {
    let own = format!("127.0.0.1:{}", free_port()?);
    let flags = [format!("--listen-addr={own}"), format!("--endpoints={own}")];
    for program in ["gateway", "grpc-proxy"] {
        let refusal = Proxy::refusal(ferrod, program, &flags)?;
        ensure!(refusal.contains("the proxy itself"), "{program}: {refusal}");
    }
    run_test(async |folder| {
        let mut cluster = Cluster::start(ferrod, folder, 3).await?;
        let endpoints: Vec<String> = cluster
            .members()
            .map(|member| cluster.setup(member).endpoint())
            .collect();
        let gateway = Proxy::start(ferrod, "gateway", &endpoints, &["--retry-delay=100ms"])?;
        let reached = async |times: usize| -> Result<BTreeSet<u64>> {
            let mut members = BTreeSet::new();
            for _ in 0..times {
                let client = Client::connect(&gateway.endpoint()).await?;
                let status = client.maintenance().status(StatusRequest {}).await?;
                let header = status.into_inner().header.context("no header")?;
                members.insert(header.member_id);
            }
            Ok(members)
        };
        ensure!(reached(3).await?.len() == 3, "not all members are used");

        let lost = cluster.id(0).await?;
        cluster.kill(0)?;
        let others = reached(4).await?;
        ensure!(
            others.len() == 2 && !others.contains(&lost),
            "{others:x?} without {lost:x}"
        );
        cluster.restart(0).await?;
        let is_back = poll(PATIENCE, async || {
            let members = reached(3).await.ok()?;
            members.contains(&lost).then_some(())
        });
        is_back.await.context("a member that is back is not used")?;
        Ok(())
    })
}
