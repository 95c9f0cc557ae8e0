//! Transactions with very many comparisons and operations. Decoded, they need up to a hundred times
//! the memory of their message, so they are counted first, and only a few are decoded at a time.

use ferrod_env::steps::{self, Work};
use ferrod_proto::ApiError;
use ferrod_proto::internal::Fields;
use ferrod_proto::nested::TXN_DEPTH_MAX;
use tonic::Status;

use super::dispatch::Call;
use super::status;
use crate::limits::connection::{HeldPermits, TXN_ELEMENTS_MAX};

/// A transaction with so many elements is short. By default, one without nested ones has 384 at most.
const SHORT_ELEMENTS_MAX: usize = 512;

/// The number of elements of an encoded transaction, if it is long.
pub(super) fn elements(message: &[u8]) -> Option<usize> {
    // An element has two bytes or more.
    let elements = (message.len() > 2 * SHORT_ELEMENTS_MAX).then(|| count(message, TXN_DEPTH_MAX));
    elements.filter(|elements| *elements > SHORT_ELEMENTS_MAX)
}

/// Waits until a transaction with so many elements may be decoded. Keep the permits until it ends.
///
/// # Errors
/// `too many operations in txn request`.
pub(super) async fn admit(call: &Call, elements: usize) -> Result<HeldPermits, Status> {
    let without_nesting = call.worker.engine.limits.txn_ops_max.saturating_mul(3);
    if elements > without_nesting.max(TXN_ELEMENTS_MAX as usize) {
        return Err(status::of(ApiError::TooManyOps));
    }
    let count = elements.min(TXN_ELEMENTS_MAX as usize) as u32;
    let permits = call.limits.txn_elements.acquire(count).await;
    steps::turn(Work::Conversion).await;
    Ok(permits)
}

/// Counts comparisons and operations, as far as the decoder will get.
fn count(txn: &[u8], depth_left: usize) -> usize {
    const COMPARE: u32 = 1;
    const SUCCESS: u32 = 2;
    const FAILURE: u32 = 3;
    const NESTED: u32 = 4;
    let Some(depth_left) = depth_left.checked_sub(1) else {
        return 0;
    };
    let within = |operation| {
        let nested = Fields::new(operation)
            .delimited()
            .filter(|(number, _)| *number == NESTED);
        nested.map(|(_, txn)| count(txn, depth_left)).sum::<usize>()
    };
    let elements = Fields::new(txn)
        .delimited()
        .map(|(number, element)| match number {
            COMPARE => 1,
            SUCCESS | FAILURE => 1 + within(element),
            _ => 0,
        });
    elements.sum()
}

#[cfg(test)]
mod tests {
    use ferrod_proto::etcdserverpb::request_op::Request;
    use ferrod_proto::etcdserverpb::{Compare, RequestOp, TxnRequest};
    use prost::Message;

    use super::*;

    #[test]
    fn elements_count_at_each_depth_and_behind_unknown_fields() {
        let inner = TxnRequest {
            compare: vec![Compare::default(); 100],
            success: vec![RequestOp::default(); 100],
            failure: vec![RequestOp::default(); 100],
        };
        assert_eq!(elements(&inner.encode_to_vec()), None);
        let nested = RequestOp {
            request: Some(Request::RequestTxn(inner)),
        };
        let outer = TxnRequest {
            failure: vec![nested; 2],
            ..TxnRequest::default()
        };
        let unknown_number = [9 << 3, 1];
        let message = [&unknown_number[..], &outer.encode_to_vec()].concat();
        assert_eq!(elements(&message), Some(602));
    }
}
