//! The members that are measured, with mutual TLS to clients and peers, and their first objects.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use ferrod_harness::usage::disk_use;
use ferrod_harness::{Cluster, Member, Program, free_port};
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, PutRequest, RequestOp, TxnRequest, TxnResponse,
};
use ferrod_tls::sets::Ca;
use prost::Message as _;

use super::objects::{Resource, Values};
use super::traffic::Traffic;
use crate::link::{Call, Event, Keep, Link, ServerAddress};

pub(super) const TXN: &str = "/etcdserverpb.KV/Txn";
pub(super) const GRANT: &str = "/etcdserverpb.Lease/LeaseGrant";
/// Events that share a lease.
pub(super) const EVENTS_PER_LEASE: usize = 1000;

/// Bytes of values in a transaction of the fill. etcd keeps thousands of entries in memory.
const FILL_BYTES: usize = 80_000;
const FILL_IN_FLIGHT: usize = 64;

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

    /// Creates the objects, and returns their revisions for each resource.
    pub(super) async fn fill(&self, traffic: &Traffic) -> Result<Vec<Vec<i64>>> {
        let port = self
            .cluster
            .setup(self.cluster.leader().await?)
            .client_port();
        let mut link = Link::connect(port).await?;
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
    let values = Values::new(resource.value_len(), traffic.encrypted);
    let put = |slot: usize| RequestOp {
        request: Some(Request::RequestPut(PutRequest {
            key: resource.key(slot, 0),
            value: values.make(slot, Duration::ZERO),
            lease: i64::from(has_leases) * (1 + slot / EVENTS_PER_LEASE) as i64,
            ..PutRequest::default()
        })),
    };
    let mut revisions = vec![0; count];
    let batch = FILL_BYTES / resource.value_len();
    let mut firsts = (0..count).step_by(batch);
    let (mut in_flight, mut events) = (HashMap::new(), Vec::new());
    loop {
        for first in firsts.by_ref().take(FILL_IN_FLIGHT - in_flight.len()) {
            let slots = first..count.min(first + batch);
            let txn = TxnRequest {
                success: slots.clone().map(put).collect(),
                ..TxnRequest::default()
            };
            link.start(Call::unary(TXN, first as u32, Keep::Bytes), &txn);
            in_flight.insert(first as u32, slots);
        }
        if in_flight.is_empty() {
            return Ok(revisions);
        }
        link.turn(&mut events).await?;
        for event in events.drain(..) {
            match event {
                Event::Message { tag, body } => {
                    let header = TxnResponse::decode(&body[..])?.header;
                    let slots = in_flight.remove(&tag).context("two responses")?;
                    revisions[slots].fill(header.context("no header")?.revision);
                }
                Event::Closed(ending) if !ending.good => bail!("the fill was refused"),
                Event::Closed(_) => {}
            }
        }
    }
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
