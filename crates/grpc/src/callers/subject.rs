//! Finds the prefix of a request in its encoded form, which is cheaper than to keep a decoded key.

use std::ops::RangeInclusive;

use ferrod_metrics::Rpc;
use ferrod_proto::internal::Fields;

/// A prefix ends at this slash, or at an earlier one if there is none within the limit.
const SLASHES_MAX: usize = 3;
const PREFIX_BYTES_MAX: usize = 96;
/// Fields that are looked at in one message.
const FIELDS_MAX: usize = 16;

/// What a request is counted for.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Subject<'m> {
    pub(crate) prefix: &'m [u8],
    pub(crate) writes: bool,
}

impl Subject<'_> {
    pub(crate) fn of(rpc: Rpc, message: &[u8]) -> Subject<'_> {
        let (request, writes) = match rpc {
            Rpc::Range | Rpc::RangeStream => (Some(message), false),
            Rpc::Put | Rpc::DeleteRange => (Some(message), true),
            Rpc::Txn => {
                // The operations of both branches. Their field 1 is a range, and 4 a transaction.
                let mut ops = fields(message, 2..=3)
                    .filter_map(|(_, op)| fields(op, 1..=3).next())
                    .peekable();
                let first = ops.peek().map(|(_, request)| *request);
                (first, ops.any(|(kind, _)| kind != 1))
            }
            _ => (None, false),
        };
        let key = request.and_then(|request| fields(request, 1..=1).next());
        let key = key.map_or(&[][..], |(_, key)| &key[..key.len().min(PREFIX_BYTES_MAX)]);
        let slashes = (0..key.len()).filter(|at| key[*at] == b'/');
        let len = slashes.take(SLASHES_MAX).last().map_or(0, |at| at + 1);
        Subject {
            prefix: &key[..len],
            writes,
        }
    }
}

/// The fields of bytes with one of these numbers, up to the first invalid field.
fn fields(message: &[u8], numbers: RangeInclusive<u32>) -> impl Iterator<Item = (u32, &[u8])> {
    Fields::new(message)
        .take(FIELDS_MAX)
        .map_while(Result::ok)
        .filter_map(|(number, value)| Some((number, value.bytes()?)))
        .filter(move |(number, _)| numbers.contains(number))
}

#[cfg(test)]
mod tests {
    use ferrod_proto::etcdserverpb::request_op::Request;
    use ferrod_proto::etcdserverpb::{Compare, PutRequest, RequestOp, TxnRequest};
    use prost::Message as _;

    use super::*;

    #[test]
    fn a_transaction_may_read_before_it_writes() {
        let ops = [
            Request::RequestRange(Default::default()),
            Request::RequestPut(Default::default()),
        ];
        let mut txn = TxnRequest::default();
        for (op, writes) in ops.into_iter().zip([false, true]) {
            txn.success.push(RequestOp { request: Some(op) });
            assert_eq!(Subject::of(Rpc::Txn, &txn.encode_to_vec()).writes, writes);
        }
    }

    #[test]
    fn the_prefix_is_that_of_the_first_operation() {
        for (key, prefix) in [
            ("/registry/pods/a/b", "/registry/pods/"),
            ("a/b", "a/"),
            ("a", ""),
        ] {
            let put = PutRequest {
                key: key.into(),
                ..PutRequest::default()
            };
            let txn = TxnRequest {
                compare: vec![Compare::default()],
                success: vec![RequestOp {
                    request: Some(Request::RequestPut(put.clone())),
                }],
                failure: Vec::new(),
            };
            let (prefix, txn) = (prefix.as_bytes(), txn.encode_to_vec());
            let expected = Subject {
                prefix,
                writes: true,
            };
            assert_eq!(Subject::of(Rpc::Put, &put.encode_to_vec()), expected);
            assert_eq!(Subject::of(Rpc::Txn, &txn), expected);
            assert_eq!(
                Subject::of(Rpc::Txn, &txn[..txn.len() - 1]),
                Subject::default()
            );
        }
    }
}
