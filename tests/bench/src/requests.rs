//! The requests of the scenarios.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, PutRequest, PutResponse, RangeRequest, RangeResponse,
    RequestOp, TxnRequest, TxnResponse, request_op::Request,
};
use prost::Message;

use super::load::Requests;
use super::objects::{Resource, Values};

/// All keys of the benchmark lie under this prefix.
pub(crate) const PREFIX: &str = "/bench/";
/// The end of the range of that prefix.
pub(crate) const PREFIX_END: &str = "/bench0";

/// Key number `number`: 16 bytes, in numerical order.
pub(crate) fn key(number: u64) -> Bytes {
    format!("{PREFIX}{number:09}").into()
}

/// A value of `len` bytes that does not compress.
pub(crate) fn value(rng: &mut fastrand::Rng, len: usize) -> Bytes {
    let mut value = vec![0; len];
    rng.fill(&mut value);
    value.into()
}

/// A request that belongs to one method.
pub(crate) trait Method: Message + 'static {
    const PATH: &'static str;
}

impl Method for PutRequest {
    const PATH: &'static str = "/etcdserverpb.KV/Put";
}

impl Method for RangeRequest {
    const PATH: &'static str = "/etcdserverpb.KV/Range";
}

impl Method for TxnRequest {
    const PATH: &'static str = "/etcdserverpb.KV/Txn";
}

impl Method for LeaseGrantRequest {
    const PATH: &'static str = "/etcdserverpb.Lease/LeaseGrant";
}

impl Method for LeaseKeepAliveRequest {
    const PATH: &'static str = "/etcdserverpb.Lease/LeaseKeepAlive";
}

/// Requests that are made from their number, and of which only the status matters.
#[derive(Debug)]
pub(crate) struct Calls<M> {
    request: fn(u64) -> M,
    made: u64,
}

impl<M> Calls<M> {
    pub(crate) fn new(request: fn(u64) -> M) -> Self {
        Self { request, made: 0 }
    }
}

impl<M: Method> Requests for Calls<M> {
    type Message = M;
    const PATH: &'static str = M::PATH;

    fn next(&mut self) -> M {
        self.made += 1;
        (self.request)(self.made)
    }

    fn check(&self, _: &M, _: &[u8]) -> Result<()> {
        Ok(())
    }
}

/// Puts of random keys out of `keys`.
#[derive(Debug)]
pub(crate) struct Puts {
    rng: fastrand::Rng,
    keys: u64,
    value: Bytes,
}

impl Puts {
    pub(crate) fn new(seed: u64, keys: u64, value_len: usize) -> Self {
        let mut rng = fastrand::Rng::with_seed(seed);
        let value = value(&mut rng, value_len);
        Self { rng, keys, value }
    }
}

impl Requests for Puts {
    type Message = PutRequest;
    const PATH: &'static str = PutRequest::PATH;

    fn next(&mut self) -> PutRequest {
        PutRequest {
            key: key(self.rng.u64(0..self.keys)),
            value: self.value.clone(),
            ..Default::default()
        }
    }

    fn check(&self, _: &PutRequest, answer: &[u8]) -> Result<()> {
        let header = PutResponse::decode(answer)?.header.context("no header")?;
        ensure!(
            header.revision > 1,
            "a put ended at revision {}",
            header.revision
        );
        Ok(())
    }

    fn payload(&self) -> u64 {
        self.value.len() as u64
    }
}

/// Gets of random keys out of `keys`.
#[derive(Debug)]
pub(crate) struct Gets {
    pub(crate) rng: fastrand::Rng,
    pub(crate) keys: u64,
    pub(crate) serializable: bool,
}

impl Requests for Gets {
    type Message = RangeRequest;
    const PATH: &'static str = RangeRequest::PATH;

    fn next(&mut self) -> RangeRequest {
        RangeRequest {
            key: key(self.rng.u64(0..self.keys)),
            serializable: self.serializable,
            ..Default::default()
        }
    }

    fn check(&self, request: &RangeRequest, answer: &[u8]) -> Result<()> {
        let answer = RangeResponse::decode(answer)?;
        let right =
            matches!(&answer.kvs[..], [kv] if kv.key == request.key && !kv.value.is_empty());
        ensure!(
            right && answer.count == 1,
            "a get of one key found {answer:?}"
        );
        Ok(())
    }
}

/// Ranges over `keys` keys from the first one on.
#[derive(Debug)]
pub(crate) struct Lists {
    pub(crate) keys: u64,
}

impl Requests for Lists {
    type Message = RangeRequest;
    const PATH: &'static str = RangeRequest::PATH;
    const COUNTS_ANSWERS: bool = true;

    fn next(&mut self) -> RangeRequest {
        RangeRequest {
            key: key(0),
            range_end: key(self.keys),
            ..Default::default()
        }
    }

    fn check(&self, _: &RangeRequest, answer: &[u8]) -> Result<()> {
        let answer = RangeResponse::decode(answer)?;
        let right = (0..self.keys)
            .map(key)
            .eq(answer.kvs.iter().map(|kv| kv.key.clone()));
        ensure!(
            right && !answer.more,
            "a range does not have all keys in order"
        );
        Ok(())
    }
}

/// The first thousand of `keys` keys in the order of their values.
#[derive(Debug)]
pub(crate) struct Sorts {
    pub(crate) keys: u64,
}

impl Requests for Sorts {
    type Message = RangeRequest;
    const PATH: &'static str = RangeRequest::PATH;

    fn next(&mut self) -> RangeRequest {
        RangeRequest {
            key: PREFIX.into(),
            range_end: PREFIX_END.into(),
            limit: 1_000,
            sort_order: SortOrder::Ascend as i32,
            sort_target: SortTarget::Value as i32,
            ..Default::default()
        }
    }

    fn check(&self, _: &RangeRequest, answer: &[u8]) -> Result<()> {
        let answer = RangeResponse::decode(answer)?;
        ensure!(
            answer.count.cast_unsigned() == self.keys && answer.kvs.len() == 1_000,
            "a sorted range has {} of {} keys",
            answer.kvs.len(),
            answer.count
        );
        ensure!(
            answer.kvs.is_sorted_by_key(|kv| &kv.value),
            "a sorted range is not in order"
        );
        Ok(())
    }
}

/// The values that a store is filled with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Content {
    /// So many bytes that do not compress.
    Random(usize),
    Pods,
}

/// Puts of every key once, several in a transaction.
#[derive(Debug)]
pub(crate) struct Fill {
    next: u64,
    end: u64,
    content: Content,
    rng: fastrand::Rng,
    pods: Values,
    /// Puts in a transaction.
    batch: u64,
}

impl Fill {
    pub(crate) fn new(keys: std::ops::Range<u64>, content: Content, batch_max: u64) -> Self {
        let value_len = match content {
            Content::Random(len) => len,
            Content::Pods => Resource::Pods.value_len_mean(),
        };
        Self {
            next: keys.start,
            end: keys.end,
            content,
            rng: fastrand::Rng::with_seed(keys.start),
            pods: Values::new(Resource::Pods, false),
            // Stays under the default limits of 128 operations and 1.5 MiB.
            batch: (1_000_000 / value_len.max(1) as u64).clamp(1, batch_max),
        }
    }
}

impl Requests for Fill {
    type Message = TxnRequest;
    const PATH: &'static str = TxnRequest::PATH;

    fn next(&mut self) -> TxnRequest {
        let end = self.end.min(self.next + self.batch);
        let success = (self.next..end)
            .map(|number| {
                let value = match self.content {
                    Content::Random(len) => value(&mut self.rng, len),
                    Content::Pods => self.pods.make(number as usize, Duration::ZERO),
                };
                let put = PutRequest {
                    key: key(number),
                    value,
                    ..Default::default()
                };
                RequestOp {
                    request: Some(Request::RequestPut(put)),
                }
            })
            .collect();
        self.next = end;
        TxnRequest {
            success,
            ..Default::default()
        }
    }

    fn check(&self, request: &TxnRequest, answer: &[u8]) -> Result<()> {
        let answer = TxnResponse::decode(answer)?;
        let right = answer.succeeded && answer.responses.len() == request.success.len();
        ensure!(right, "a transaction of puts was not executed");
        Ok(())
    }

    fn left(&self) -> u64 {
        self.end - self.next
    }
}
