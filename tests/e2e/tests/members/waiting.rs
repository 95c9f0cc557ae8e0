//! The first of three members says on its client URL that it waits, and lets calls wait.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::programs::{text, tool};
use ferrod_harness::{Cluster, PATIENCE, Program, pages, run_test};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::{FERROCTL, FERROD};

const REASON: &str = "a majority of the members must run";

fn first_of_three(program: Program, folder: &Path) -> Result<Cluster> {
    let mut cluster = Cluster::new(program.flag("--election-timeout=500"), folder, 3)?;
    cluster.spawn(0)?;
    Ok(cluster)
}

/// Runs ferroctl until it prints these words, which it cannot before the member listens.
async fn says(endpoints: &str, args: &[&str], words: &str) -> Result<()> {
    let mut command = Command::new(*FERROCTL);
    command
        .args(["--endpoints", endpoints, "--command-timeout=500ms"])
        .args(args);
    let said = poll(PATIENCE, async || {
        text(&command.output().ok()?).contains(words).then_some(())
    });
    said.await
        .with_context(|| format!("{args:?} does not say {words:?}"))
}

#[test]
fn pages_and_tools_say_that_it_waits_for_a_majority() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = first_of_three(Program::new(*FERROD), folder)?;
        let url = cluster.setup(0).endpoint();
        says(&url, &["get", "key"], REASON).await?;
        let mut grpc = TcpStream::connect(url.trim_start_matches("http://")).await?;
        grpc.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await?;
        let waiting = ["/version", "/health?serializable=true"].map(|path| {
            let url = url.clone();
            tokio::spawn(async move { pages::get(&url, path).await })
        });

        let health = pages::get(&url, "/health").await?;
        ensure!(health.status == 503 && health.text().contains("waiting for a majority"));
        says(&url, &["top"], REASON).await?;
        says(&url, &["endpoint", "health"], REASON).await?;
        ensure!(pages::get(&url, "/dashboard").await?.status == 200);
        ensure!(
            pages::get(&url, "/dashboard/members")
                .await?
                .text()
                .contains(REASON)
        );
        ensure!(
            grpc.try_read(&mut [0]).is_err(),
            "a gRPC client would choose it"
        );
        ensure!(
            !waiting.iter().any(|page| page.is_finished()),
            "it looks ready"
        );

        cluster.restart(1).await?;
        grpc.read_u8().await?;
        for page in waiting {
            ensure!(page.await??.status == 200);
        }
        Ok(())
    })
}

#[test]
fn over_tls_it_says_so_too_and_clients_choose_another_endpoint() -> Result<()> {
    const ANY: &str = "--insecure-skip-tls-verify";
    run_test(async |folder| {
        let program = Program::new(*FERROD).clients_over_tls().flag("--auto-tls");
        let cluster = first_of_three(program.clone(), folder)?;
        let other = Cluster::start(program, &folder.join("other"), 1).await?;
        let url = cluster.setup(0).endpoint();
        says(&url, &[ANY, "get", "key"], REASON).await?;
        let both = format!("--endpoints={url},{}", other.setup(0).endpoint());
        for _ in 0..10 {
            tool(FERROCTL.as_ref(), &[ANY, &both, "put", "key", "value"])?;
        }
        Ok(())
    })
}
