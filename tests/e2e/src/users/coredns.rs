//! CoreDNS answers from the keys below `/skydns/`.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries;
use ferrod_harness::clock::poll;
use ferrod_harness::{Cluster, PATIENCE, Program, free_port, run_test};
use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::{Name, RecordType};
use tokio::net::UdpSocket;

use super::documented::configuration;
use crate::daemon::Daemon;

/// When a question is asked again. CoreDNS gives up its own requests after five seconds.
const ANSWER_LIMIT: Duration = Duration::from_secs(6);
/// Changes of an address with and without each leader.
const CHANGES: usize = 20;

/// Changes records, and expects each change in the very next answer.
pub(super) fn run() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::ferrod()?, folder, 3).await?;
        let file = folder.join("Corefile");
        std::fs::write(&file, configuration("coredns.md", &cluster, &[])?)?;
        let server = Server { port: free_port()? };
        let mut command = Command::new(binaries::of_tool("coredns", "coredns")?);
        command.arg("-conf").arg(file);
        command.arg(format!("-dns.port={}", server.port));
        let coredns = Daemon::start("coredns", &mut command, folder)?;

        let changes = async {
            server.follows(&cluster, 1).await?;
            for round in 1..=cluster.members().len() {
                let leader = cluster.leader().await?;
                cluster.kill(leader)?;
                server.follows(&cluster, 2 * round).await?;
                cluster.restart(leader).await?;
                server.follows(&cluster, 2 * round + 1).await?;
            }
            server.other_records(&cluster).await
        };
        let followed = changes.await;
        followed.with_context(|| format!("CoreDNS says:\n{}", coredns.log_tail(8)))?;
        println!("each answer had the change before it");
        cluster.check_same_data().await
    })
}

/// CoreDNS, by its port.
struct Server {
    port: u16,
}

impl Server {
    /// Changes an address again and again.
    async fn follows(&self, cluster: &Cluster, round: usize) -> Result<()> {
        let member = cluster.running()[0];
        for n in 1..=CHANGES {
            let address = format!("10.0.{round}.{n}");
            let record = format!(r#"{{"host":"{address}","ttl":60}}"#);
            let key = "/skydns/local/skydns/web/a";
            cluster.put(member, key, record).await?;
            self.expect("web", RecordType::A, &[&address]).await?;
        }
        Ok(())
    }

    /// A service, an address as external-dns stores it, and a name that is gone.
    async fn other_records(&self, cluster: &Cluster) -> Result<()> {
        for (key, record) in [
            ("_tcp/_sql/a", r#"{"host":"db.skydns.local","port":5432}"#),
            ("shop/5c1a2b3d", r#"{"host":"10.1.0.1","targetstrip":1}"#),
        ] {
            let key = format!("/skydns/local/skydns/{key}");
            cluster.put(0, &key, record).await?;
        }
        let service = "10 100 5432 db.skydns.local.";
        self.expect("_sql._tcp", RecordType::SRV, &[service])
            .await?;
        self.expect("shop", RecordType::A, &["10.1.0.1"]).await?;
        self.expect("none", RecordType::A, &[]).await
    }

    async fn expect(&self, name: &str, kind: RecordType, wanted: &[&str]) -> Result<()> {
        // While it connects to another member, CoreDNS answers with a failure, or late.
        let answer = poll(PATIENCE, async || {
            let asking = tokio::time::timeout(ANSWER_LIMIT, self.ask(name, kind));
            asking.await.ok()?.ok()
        });
        let answer = answer
            .await
            .with_context(|| format!("no answer for {name}"))?;
        ensure!(answer == wanted, "{name}: {answer:?} instead of {wanted:?}");
        Ok(())
    }

    async fn ask(&self, name: &str, kind: RecordType) -> Result<Vec<String>> {
        let name = Name::from_ascii(format!("{name}.skydns.local."))?;
        let mut question = Message::query();
        question.add_query(Query::query(name, kind));
        let socket = UdpSocket::bind("127.0.0.1:0").await?;
        socket.connect(("127.0.0.1", self.port)).await?;
        socket.send(&question.to_vec()?).await?;
        let mut answer = [0; 4096];
        let len = socket.recv(&mut answer).await?;
        let answer = Message::from_vec(&answer[..len])?;
        let code = answer.metadata.response_code;
        let is_known = [ResponseCode::NoError, ResponseCode::NXDomain].contains(&code);
        ensure!(is_known, "{code}");
        let records = answer.answers.iter();
        Ok(records.map(|record| record.data.to_string()).collect())
    }
}
