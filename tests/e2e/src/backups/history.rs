//! Random requests, which follow from a seed.

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use bytes::Bytes;
use ferrod_harness::Client;
use ferrod_proto::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, LeaseGrantRequest, LeaseRevokeRequest, PutRequest,
    RequestOp, ResponseHeader, TxnRequest, request_op::Request,
};

/// No lease expires during the test.
const TTL: i64 = 7200;
const KEYS: u32 = 60;

/// A client that remembers what its earlier requests have done.
#[derive(Debug)]
pub(super) struct History {
    rng: fastrand::Rng,
    leases: Vec<i64>,
    next_lease: i64,
    revision: i64,
    compacted: i64,
    /// Revisions with both deletes and puts. For these, etcd includes other rows in a hash and in a
    /// compaction.
    mixed: BTreeSet<i64>,
}

impl History {
    pub(super) fn new(seed: u64) -> History {
        History {
            rng: fastrand::Rng::with_seed(seed),
            leases: Vec::new(),
            next_lease: 1,
            revision: 1,
            compacted: 0,
            mixed: BTreeSet::new(),
        }
    }

    /// Sends the next request.
    pub(super) async fn step(&mut self, client: &Client) -> Result<()> {
        let header = match self.rng.u32(0..100) {
            0..60 => client.kv().put(self.put()).await?.into_inner().header,
            60..75 => {
                let deleted = client.kv().delete_range(self.delete()).await?;
                deleted.into_inner().header
            }
            75..92 => return self.txn(client).await,
            92..95 => return self.grant(client).await,
            95..97 => return self.revoke(client).await,
            _ => return self.compact(client).await,
        };
        self.note(header)
    }

    /// Ends with a revision that can be compared.
    pub(super) async fn end(&mut self, client: &Client) -> Result<()> {
        let header = client.kv().put(self.put()).await?.into_inner().header;
        self.note(header)
    }

    /// The current revision and some before it.
    pub(super) fn comparable_revisions(&self) -> Vec<i64> {
        let revisions = (self.compacted.max(1) + 1..=self.revision).rev();
        let comparable = revisions.filter(|revision| !self.mixed.contains(revision));
        comparable.step_by(7).take(20).collect()
    }

    fn note(&mut self, header: Option<ResponseHeader>) -> Result<()> {
        self.revision = header.context("an answer has a header")?.revision;
        Ok(())
    }

    fn key(&mut self) -> Bytes {
        format!("/registry/{:02}", self.rng.u32(0..KEYS)).into()
    }

    fn put(&mut self) -> PutRequest {
        let bytes = match self.rng.u32(0..20) {
            0 => self.rng.usize(3_000..50_000),
            _ => self.rng.usize(0..600),
        };
        let byte = self.rng.u8(..);
        let lease = match self.rng.u32(0..4) {
            0 => self.rng.choice(&self.leases).copied().unwrap_or_default(),
            _ => 0,
        };
        PutRequest {
            key: self.key(),
            value: vec![byte; bytes].into(),
            lease,
            ..Default::default()
        }
    }

    fn delete(&mut self) -> DeleteRangeRequest {
        let key = self.key();
        let range_end = match self.rng.u32(0..8) {
            0 => self.key(),
            _ => Bytes::new(),
        };
        DeleteRangeRequest {
            key,
            range_end,
            ..Default::default()
        }
    }

    async fn txn(&mut self, client: &Client) -> Result<()> {
        let (mut success, mut keys, mut deletes) = (Vec::new(), BTreeSet::new(), false);
        for _ in 0..self.rng.usize(1..6) {
            let put = self.put();
            // A transaction may change a key only once.
            if !keys.insert(put.key.clone()) {
                continue;
            }
            let request = if self.rng.u32(0..4) == 0 {
                deletes = true;
                Request::RequestDeleteRange(DeleteRangeRequest {
                    key: put.key,
                    ..Default::default()
                })
            } else {
                Request::RequestPut(put)
            };
            success.push(RequestOp {
                request: Some(request),
            });
        }
        let request = TxnRequest {
            success,
            ..Default::default()
        };
        let answer = client.kv().txn(request).await?.into_inner();
        self.note(answer.header)?;
        if deletes {
            self.mixed.insert(self.revision);
        }
        Ok(())
    }

    async fn grant(&mut self, client: &Client) -> Result<()> {
        let request = LeaseGrantRequest {
            ttl: TTL,
            id: self.next_lease,
        };
        client.lease().lease_grant(request).await?;
        self.leases.push(self.next_lease);
        self.next_lease += 1;
        Ok(())
    }

    async fn revoke(&mut self, client: &Client) -> Result<()> {
        if self.leases.is_empty() {
            return Ok(());
        }
        let lease = self.rng.usize(0..self.leases.len());
        let request = LeaseRevokeRequest {
            id: self.leases.swap_remove(lease),
        };
        let answer = client.lease().lease_revoke(request).await?.into_inner();
        self.note(answer.header)
    }

    async fn compact(&mut self, client: &Client) -> Result<()> {
        let revision = self
            .rng
            .i64(self.compacted + 1..=self.revision.max(self.compacted + 1));
        // Seldom, so that there is a history to compare.
        if revision > self.revision || self.mixed.contains(&revision) || self.rng.u32(0..3) > 0 {
            return Ok(());
        }
        let request = CompactionRequest {
            revision,
            physical: self.rng.bool(),
        };
        client.kv().compact(request).await?;
        self.compacted = revision;
        Ok(())
    }
}
