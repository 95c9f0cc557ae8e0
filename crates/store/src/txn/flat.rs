//! The flat form of a nested transaction, which no recursion has to follow.
//!
//! etcd logs transactions that are nested thousands of levels deep, and version 3.6 has no limit
//! but the size of a request. As a tree, they would overflow the stack wherever they are decoded,
//! checked, copied or dropped. So the decoder turns them into a list, which exists only in memory:
//!
//! - `success` has the transaction and all that it contains, in breadth-first order. In each of them,
//!   an empty transaction takes the place of a nested one.
//! - `failure` has one operation without content, which no member proposes.
//!
//! Checks of rights and alarms look at all operations of all branches, and need not know this form.

use ferrod_proto::etcdserverpb::{RequestOp, TxnRequest, request_op::Request};

use super::compare;
use crate::Error;
use crate::rows::Rows;

/// Up to this many transactions stay a tree.
pub(crate) const TREE_TXNS_MAX: usize = 64;

/// Whether a transaction has the flat form.
pub(super) fn is_flat(txn: &TxnRequest) -> bool {
    txn.success.len() > TREE_TXNS_MAX && matches!(txn.failure[..], [RequestOp { request: None }])
}

/// Evaluates the comparisons, and returns the ranges, puts and deletes of the chosen branches in the
/// order of their execution.
pub(super) fn choose(rows: &mut dyn Rows, flat: &TxnRequest) -> Result<Vec<RequestOp>, Error> {
    // Each transaction, with the position of the first one that is nested in it.
    let (mut txns, mut free_idx) = (Vec::new(), 1);
    for txn in nested(&flat.success) {
        txns.push((txn, free_idx));
        free_idx += nested(&txn.success).chain(nested(&txn.failure)).count();
    }
    let mut enter = |txn_idx: usize| -> Result<_, Error> {
        let Some(&(txn, first_idx)) = txns.get(txn_idx) else {
            return Ok(None);
        };
        Ok(Some(match compare::all_hold(rows, &txn.compare)? {
            true => (txn.success.iter(), first_idx),
            false => (txn.failure.iter(), first_idx + nested(&txn.success).count()),
        }))
    };
    let (mut branches, mut chosen) = (Vec::from_iter(enter(0)?), Vec::new());
    while let Some((ops, next_idx)) = branches.last_mut() {
        match ops.next() {
            Some(op) if matches!(op.request, Some(Request::RequestTxn(_))) => {
                let branch = enter(*next_idx)?;
                *next_idx += 1;
                branches.extend(branch);
            }
            Some(op) => chosen.push(op.clone()),
            None => _ = branches.pop(),
        }
    }
    Ok(chosen)
}

fn nested(ops: &[RequestOp]) -> impl Iterator<Item = &TxnRequest> {
    ops.iter().filter_map(|op| match &op.request {
        Some(Request::RequestTxn(txn)) => Some(txn),
        _ => None,
    })
}
