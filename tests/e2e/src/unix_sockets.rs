//! Members that listen on unix sockets, for clients and for each other.

use std::path::Path;

use anyhow::{Result, ensure};
use ferrod_harness::{Client, Cluster, run_test};

/// Runs it with two members of this binary.
///
/// # Errors
/// If they do not find each other, or clients do not find them, also after one was killed and left
/// its sockets behind.
pub fn run(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let socket = |name: &str| format!("unix://{}/{name}.sock", folder.display());
        let names = ["m1", "m2"];
        let peers = names.map(|name| socket(&format!("{name}-peer")));
        let mut cluster = Cluster::new(binary, folder, names.len())?;
        cluster.configure(|member, setup| {
            let (client, peer) = (socket(names[member]), &peers[member]);
            // Of a flag that is given twice the last value counts.
            setup
                .flag(format!("--initial-cluster=m1={},m2={}", peers[0], peers[1]))
                .flag(format!("--listen-client-urls={client}"))
                .flag(format!("--advertise-client-urls={client}"))
                .flag(format!("--listen-peer-urls={peer}"))
                .flag(format!("--initial-advertise-peer-urls={peer}"))
        });
        cluster.start_all().await?;
        write_and_read(&socket("m1"), &socket("m2")).await?;
        cluster.kill(0)?;
        cluster.restart(0).await?;
        write_and_read(&socket("m2"), &socket("m1")).await?;
        cluster.stop(0).await?;
        cluster.stop(1).await?;
        let left = names
            .iter()
            .find(|name| folder.join(format!("{name}.sock")).exists());
        ensure!(left.is_none(), "{left:?} left its socket behind");
        Ok(())
    })
}

async fn write_and_read(writer: &str, reader: &str) -> Result<()> {
    let value = vec![7; 100_000];
    let writer = Client::connect(writer).await?;
    writer.put("key", value.clone()).await?;
    let found = Client::connect(reader).await?.get("key").await?;
    ensure!(found.is_some_and(|kv| kv.value == value), "another value");
    Ok(())
}
