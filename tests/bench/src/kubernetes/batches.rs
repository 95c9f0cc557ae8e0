//! Many puts and deletes in few transactions, as fast as a store takes them.

use std::collections::{HashMap, HashSet};
use std::iter::Peekable;

use anyhow::{Context, Result, bail};
use bytes::Bytes;
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::{RequestOp, TxnRequest, TxnResponse};
use prost::Message as _;

use super::store::TXN;
use crate::link::{Call, Event, Keep, Link};

/// Bytes at which a transaction is full. etcd keeps thousands of entries in memory.
const BATCH_BYTES: usize = 80_000;
const BATCH_CHANGES: usize = 128;
const IN_FLIGHT: usize = 64;

/// Returns the revision of each change.
pub(super) async fn write_all(
    link: &mut Link,
    changes: impl Iterator<Item = Request>,
) -> Result<Vec<i64>> {
    let mut changes = changes.peekable();
    let (mut revisions, mut in_flight, mut events) = (Vec::new(), HashMap::new(), Vec::new());
    loop {
        while in_flight.len() < IN_FLIGHT && changes.peek().is_some() {
            let (first, txn) = (revisions.len(), next_batch(&mut changes));
            revisions.resize(first + txn.success.len(), 0);
            link.start(Call::unary(TXN, first as u32, Keep::Bytes), &txn);
            in_flight.insert(first as u32, first..revisions.len());
        }
        if in_flight.is_empty() {
            return Ok(revisions);
        }
        link.turn(&mut events).await?;
        for event in events.drain(..) {
            match event {
                Event::Message { tag, body } => {
                    let header = TxnResponse::decode(&body[..])?.header;
                    let places = in_flight.remove(&tag).context("two responses")?;
                    revisions[places].fill(header.context("no header")?.revision);
                }
                Event::Closed(ending) if !ending.good => bail!("a batch of writes was refused"),
                Event::Closed(_) => {}
            }
        }
    }
}

/// A transaction may change each key only once.
fn next_batch(changes: &mut Peekable<impl Iterator<Item = Request>>) -> TxnRequest {
    let (mut txn, mut keys, mut bytes) = (TxnRequest::default(), HashSet::new(), 0);
    while bytes < BATCH_BYTES
        && keys.len() < BATCH_CHANGES
        && let Some(change) = changes.next_if(|change| keys.insert(key_of(change)))
    {
        bytes += change.encoded_len();
        txn.success.push(RequestOp {
            request: Some(change),
        });
    }
    txn
}

fn key_of(change: &Request) -> Option<Bytes> {
    match change {
        Request::RequestPut(put) => Some(put.key.clone()),
        Request::RequestDeleteRange(delete) => Some(delete.key.clone()),
        Request::RequestRange(_) | Request::RequestTxn(_) => None,
    }
}
