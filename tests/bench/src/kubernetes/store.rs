//! The members that are measured, with mutual TLS to clients and peers, and their first objects.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use ferrod_harness::usage::{disk_use, usage_of_all};
use ferrod_harness::{Cluster, Member, Program, free_port};
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::{CompactionRequest, LeaseGrantRequest, PutRequest};
use ferrod_tls::sets::Ca;

use super::batches::write_all;
use super::run::current_revision;
use super::traffic::Traffic;
use crate::link::{Link, ServerAddress};
use crate::objects::{Resource, Values};

pub(super) const TXN: &str = "/etcdserverpb.KV/Txn";
pub(super) const GRANT: &str = "/etcdserverpb.Lease/LeaseGrant";
/// Events that share a lease.
pub(super) const EVENTS_PER_LEASE: usize = 1000;

/// Running members, on data of their own until they are dropped.
#[derive(Debug)]
pub(super) struct Store {
    pub(super) cluster: Cluster,
    /// Where the first members serve apiservers.
    pub(super) addresses: Vec<ServerAddress>,
    folder: PathBuf,
}

impl Store {
    pub(super) async fn start(binary: &Path, folder: &Path, members: usize) -> Result<Self> {
        if folder.exists() {
            std::fs::remove_dir_all(folder).context("remove the last run")?;
        }
        std::fs::create_dir_all(folder)?;
        let failed = |error| anyhow!("make a certificate: {error}");
        let ca = Ca::new("bench").map_err(failed)?;
        let issued = ca.issue_at("member", &["127.0.0.1"]);
        let pair = issued.and_then(|issued| issued.write(folder, "member"));
        let pair = pair.map_err(failed)?;
        let ca_file = folder.join("ca.pem");
        std::fs::write(&ca_file, ca.pem())?;
        let mut program = Program::new(binary)
            .peers_over_tls()
            .flag("--quota-backend-bytes=68719476736")
            .flag("--watch-progress-notify-interval=5s");
        for side in ["", "peer-"] {
            program = program
                .flag(format!("--{side}cert-file={}", pair.cert.display()))
                .flag(format!("--{side}key-file={}", pair.key.display()))
                .flag(format!("--{side}trusted-ca-file={}", ca_file.display()))
                .flag(format!("--{side}client-cert-auth"));
        }
        let ports: Vec<u16> = (0..members).map(|_| free_port()).collect::<Result<_>>()?;
        let mut cluster = Cluster::new(program, folder, members)?;
        // The port without TLS is for the benchmark's own questions.
        cluster.configure(|member, setup| {
            let urls = format!("{},https://127.0.0.1:{}", setup.endpoint(), ports[member]);
            setup.flag(format!("--listen-client-urls={urls}"))
        });
        cluster.start_all().await?;
        let address = |port: &u16| ServerAddress::with_certificate(*port, Some(pair.clone()));
        Ok(Self {
            cluster,
            addresses: ports.iter().map(address).collect::<Result<_>>()?,
            folder: folder.to_owned(),
        })
    }

    pub(super) fn pids(&self) -> Vec<u32> {
        let members = self.cluster.members();
        let running = members.filter_map(|member| self.cluster.process(member).ok());
        running.map(Member::pid).collect()
    }

    /// Bytes on disk of the first member, without its log.
    pub(super) fn file_bytes(&self) -> Result<u64> {
        disk_use(&self.cluster.setup(0).data_dir(), "wal")
    }

    /// A connection without TLS.
    pub(super) async fn link_to_leader(&self) -> Result<Link> {
        Link::connect(
            self.cluster
                .setup(self.cluster.leader().await?)
                .client_port(),
        )
        .await
    }

    /// Compacts, and waits until the first member has deleted the rows.
    pub(super) async fn compact(&self, revision: i64) -> Result<()> {
        let request = CompactionRequest {
            revision,
            physical: true,
        };
        self.cluster.client(0).await?.kv().compact(request).await?;
        Ok(())
    }

    /// Brings all rows into the database, as a compaction does. The newest revision is left for the
    /// traffic to compact.
    pub(super) async fn flush(&self) -> Result<()> {
        let revision = current_revision(&self.cluster.client(0).await?).await?;
        self.compact(revision - 1).await
    }

    /// Flushes, and waits up to 6 s until the members use less than a fifth of a core.
    pub(super) async fn settle(&self) -> Result<()> {
        const LOOK_US: u64 = 300_000;
        self.flush().await?;
        for _ in 0..20 {
            let before = usage_of_all(&self.pids())?.cpu_us;
            tokio::time::sleep(Duration::from_micros(LOOK_US)).await;
            if usage_of_all(&self.pids())?.cpu_us - before < LOOK_US / 5 {
                break;
            }
        }
        Ok(())
    }

    /// Creates the objects, and returns their revisions for each resource.
    pub(super) async fn fill(&self, traffic: &Traffic) -> Result<Vec<Vec<i64>>> {
        let mut link = self.link_to_leader().await?;
        let mut revisions = Vec::new();
        for resource in Resource::ALL {
            revisions.push(fill(&mut link, traffic, resource).await?);
        }
        Ok(revisions)
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        // A failure leaves files that only disturb the next run, which removes them.
        let _ = self.cluster.kill_all();
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

async fn fill(link: &mut Link, traffic: &Traffic, resource: Resource) -> Result<Vec<i64>> {
    let count = traffic.objects(resource);
    let has_leases = resource == Resource::Events;
    if has_leases {
        grant_leases(link, traffic).await?;
    }
    let values = Values::new(resource, traffic.encrypted);
    let put = |slot: usize| {
        Request::RequestPut(PutRequest {
            key: resource.key(slot, 0),
            value: values.make(slot, Duration::ZERO),
            lease: i64::from(has_leases) * (1 + slot / EVENTS_PER_LEASE) as i64,
            ..PutRequest::default()
        })
    };
    write_all(link, (0..count).map(put)).await
}

/// Grants the leases of the first events. They end one after the other, as if the events had come
/// at a steady rate, but none before the fill is over.
async fn grant_leases(link: &mut Link, traffic: &Traffic) -> Result<()> {
    let leases = traffic.events.div_ceil(EVENTS_PER_LEASE) as u64;
    for id in 1..=leases {
        let request = LeaseGrantRequest {
            id: id as i64,
            ttl: (5 + traffic.event_ttl.as_secs() * id / leases) as i64,
        };
        ensure!(link.call(GRANT, &request).await?.messages == 1, "no lease");
    }
    Ok(())
}
