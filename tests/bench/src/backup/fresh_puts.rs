//! Puts whose values are all different, so that the compression of the log gains nothing from them.

use anyhow::{Context, Result};
use ferrod_proto::etcdserverpb::{PutRequest, PutResponse};
use prost::Message;

use crate::load::Requests;
use crate::requests::{key, value};

/// Puts of random keys. The same seed gives the same ones.
pub(super) struct FreshPuts {
    rng: fastrand::Rng,
    keys: u64,
    value_len: usize,
    left: u64,
}

impl FreshPuts {
    pub(super) fn new(seed: usize, keys: u64, value_len: usize) -> FreshPuts {
        FreshPuts {
            rng: fastrand::Rng::with_seed(seed as u64),
            keys,
            value_len,
            left: u64::MAX,
        }
    }

    /// Like those of the scenario `put-many`.
    pub(super) fn small(seed: usize) -> FreshPuts {
        FreshPuts::new(seed, 1_000_000, 256)
    }

    /// Ends after so many puts.
    pub(super) fn only(self, left: u64) -> FreshPuts {
        FreshPuts { left, ..self }
    }
}

impl Requests for FreshPuts {
    type Message = PutRequest;
    const PATH: &'static str = "/etcdserverpb.KV/Put";

    fn next(&mut self) -> PutRequest {
        self.left -= 1;
        PutRequest {
            key: key(self.rng.u64(0..self.keys)),
            value: value(&mut self.rng, self.value_len),
            ..Default::default()
        }
    }

    fn check(&self, _: &PutRequest, answer: &[u8]) -> Result<()> {
        PutResponse::decode(answer)?.header.context("no header")?;
        Ok(())
    }

    fn left(&self) -> u64 {
        self.left
    }
}
