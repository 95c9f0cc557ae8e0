//! The space that rows take: when they are new, and after churn.

use std::rc::Rc;

use anyhow::Result;
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::{LeaseGrantRequest, LeaseRevokeRequest, PutRequest};

use super::batches::write_all;
use super::run::current_revision;
use super::store::{EVENTS_PER_LEASE, Store};
use super::traffic::{APISERVERS, Traffic};
use super::writer::{self, Writer};
use crate::measure::{Measure, measure};
use crate::objects::{Resource, Values};
use crate::requests::{key, value};

/// Most are just above a fraction or a multiple of a page, where rounding costs most.
const SIZES: [(&str, usize); 10] = [
    ("1 KB", 1_000),
    ("1.4 KB", 1_400),
    ("2.1 KB", 2_100),
    ("3 KB", 3_000),
    ("4.2 KB", 4_200),
    ("6.2 KB", 6_200),
    ("8.3 KB", 8_300),
    ("12.4 KB", 12_400),
    ("33 KB", 33_000),
    ("100 KB", 100_000),
];
/// Compactions of the churn. From the second on, each frees as much as the next period writes.
const PERIODS: u32 = 5;

/// The growth of the bytes in use, to the keys and values that were put: about `bytes` of each size.
/// The values are random, so that they are stored as they are.
pub(super) async fn by_size(store: &Store, bytes: usize) -> Result<Vec<Measure>> {
    let mut link = store.link_to_leader().await?;
    let (mut rng, mut next) = (fastrand::Rng::with_seed(1), 0);
    let mut measures = Vec::new();
    for (name, len) in SIZES {
        let (before, rows) = (bytes_in_use(store).await?, bytes.div_ceil(len));
        let puts = (next..).take(rows).map(|number| {
            Request::RequestPut(PutRequest {
                key: key(number),
                value: value(&mut rng, len),
                ..PutRequest::default()
            })
        });
        write_all(&mut link, puts).await?;
        next += rows as u64;
        store.flush().await?;
        let grown = bytes_in_use(store).await? - before;
        measures.push(measure(
            name,
            "×",
            grown / (rows * (key(0).len() + len)) as f64,
        ));
    }
    let worst = measures.iter().map(|size| size.value).fold(0.0, f64::max);
    measures.push(measure("worst size", "×", worst));
    Ok(measures)
}

/// Sends the writes of the traffic in their order, but as fast as the store takes them. So each
/// store has the same history at each compaction.
pub(super) async fn after_churn(store: &Store, traffic: &Traffic) -> Result<Vec<Measure>> {
    let mut writers = writers(traffic, &store.fill(traffic).await?);
    let (mut link, client) = (
        store.link_to_leader().await?,
        store.cluster.client(0).await?,
    );
    // The fill numbers its leases from 1, and gives them lives in proportion.
    let first_leases = traffic.events.div_ceil(EVENTS_PER_LEASE) as u64;
    let ended = |period: u32| {
        first_leases * (traffic.period * period).as_secs() / traffic.event_ttl.as_secs()
    };
    for period in 1..=PERIODS {
        let revision = current_revision(&client).await?;
        let grant = LeaseGrantRequest {
            id: 0,
            ttl: traffic.event_ttl.as_secs() as i64,
        };
        let lease = client.lease().lease_grant(grant).await?.into_inner().id;
        let changes = std::iter::from_fn(|| {
            let due = writers
                .iter_mut()
                .filter(|(_, writer)| writer.due() < traffic.period * period);
            let (resource, writer) = due.min_by_key(|(_, writer)| writer.due())?;
            let (write, mut txn) = writer.take(if *resource == Resource::Events {
                lease
            } else {
                0
            });
            writer.acknowledged(write, revision);
            txn.success.pop()?.request
        });
        write_all(&mut link, changes).await?;
        for id in ended(period - 1) + 1..=ended(period) {
            let revoked = client
                .lease()
                .lease_revoke(LeaseRevokeRequest { id: id as i64 })
                .await;
            // On a slow machine it has expired by itself.
            if let Err(status) = revoked
                && !status.message().ends_with("lease not found")
            {
                return Err(status.into());
            }
        }
        store.compact(revision).await?;
    }
    Ok(vec![
        measure("files", "MB", store.file_bytes()? as f64 / 1e6),
        measure("in use", "MB", bytes_in_use(store).await? / 1e6),
    ])
}

fn writers(traffic: &Traffic, revisions: &[Vec<i64>]) -> Vec<(Resource, Writer)> {
    let mut writers = Vec::new();
    for (resource, revisions) in Resource::ALL.into_iter().zip(revisions) {
        let objects = writer::objects(revisions);
        let values = Rc::new(Values::new(resource, traffic.encrypted));
        for apiserver in 0..APISERVERS {
            let writer = Writer::new(
                traffic,
                resource,
                apiserver,
                objects.clone(),
                values.clone(),
            );
            writers.push((resource, writer));
        }
    }
    writers
}

async fn bytes_in_use(store: &Store) -> Result<f64> {
    Ok(store.cluster.status(0).await?.db_size_in_use as f64)
}
