//! Writes to keys that no other client touches, and a lease for each client.

use bytes::Bytes;
use ferrod_harness::check::Request;
use ferrod_harness::{Endpoints, Load, Workload};
use ferrod_proto::etcdserverpb::{
    DeleteRangeRequest, LeaseGrantRequest, LeaseRevokeRequest, PutRequest, RequestOp, TxnRequest,
    request_op,
};

/// Keys of each client.
const KEYS: u32 = 40;

/// Starts clients for one run of a member.
pub(super) fn start(endpoint: String, clients: u32, run: u32, mut rng: fastrand::Rng) -> Load {
    let (mut load, endpoints) = (Load::default(), Endpoints::one(endpoint));
    for client in 0..clients {
        let writes = Writes {
            client,
            run,
            number: 0,
            lease: Lease::None,
            rng: rng.fork(),
        };
        load.add(endpoints.clone(), writes);
    }
    load
}

/// The work of one client during one run of the member.
struct Writes {
    client: u32,
    run: u32,
    number: u32,
    lease: Lease,
    rng: fastrand::Rng,
}

/// The lease of a client in this run.
#[derive(Clone, Copy)]
enum Lease {
    None,
    Granted,
    Revoked,
}

impl Workload for Writes {
    fn next(&mut self) -> Request {
        self.number += 1;
        match self.rng.u32(0..50) {
            0 => self.lease().unwrap_or_else(|| self.put()),
            1..6 => Request::DeleteRange(DeleteRangeRequest {
                key: self.key(),
                ..DeleteRangeRequest::default()
            }),
            6..12 => self.txn(),
            _ => self.put(),
        }
    }
}

impl Writes {
    fn key(&mut self) -> Bytes {
        format!("c{}/{:03}", self.client, self.rng.u32(0..KEYS)).into()
    }

    /// A value that no other write has, sometimes a long one.
    fn value(&mut self) -> Bytes {
        let mut value = format!("{}.{}.{}", self.run, self.client, self.number);
        if self.rng.u32(0..20) == 0 {
            value.push_str(&"x".repeat(self.rng.usize(100..20_000)));
        }
        value.into()
    }

    fn put(&mut self) -> Request {
        Request::Put(PutRequest {
            key: self.key(),
            value: self.value(),
            ..PutRequest::default()
        })
    }

    /// Puts up to three keys.
    fn txn(&mut self) -> Request {
        let mut keys: Vec<_> = (0..3).map(|_| self.key()).collect();
        keys.sort();
        keys.dedup();
        let put = |key| {
            let put = PutRequest {
                key,
                value: self.value(),
                ..PutRequest::default()
            };
            RequestOp {
                request: Some(request_op::Request::RequestPut(put)),
            }
        };
        Request::Txn(TxnRequest {
            success: keys.into_iter().map(put).collect(),
            ..TxnRequest::default()
        })
    }

    /// Grants the client's lease, or sometimes revokes it.
    fn lease(&mut self) -> Option<Request> {
        let id = i64::from(self.run * 100 + self.client + 1);
        match self.lease {
            Lease::None => {
                self.lease = Lease::Granted;
                let ttl = 100_000;
                Some(Request::LeaseGrant(LeaseGrantRequest { ttl, id }))
            }
            Lease::Granted if self.rng.u32(0..4) == 0 => {
                self.lease = Lease::Revoked;
                Some(Request::LeaseRevoke(LeaseRevokeRequest { id }))
            }
            Lease::Granted | Lease::Revoked => None,
        }
    }
}
