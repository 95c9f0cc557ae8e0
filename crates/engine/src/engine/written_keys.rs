//! The keys that a transaction of `/v2` or `/kv` writes.

use bytes::Bytes;
use ferrod_proto::etcdserverpb::TxnRequest;
use ferrod_proto::etcdserverpb::request_op::Request;

/// Keys that a transaction may write or delete.
pub enum WrittenKeys {
    /// This key.
    One(Bytes),
    /// All keys with this prefix.
    Prefix(Bytes),
}

impl WrittenKeys {
    /// The keys of a transaction of `/v2` or `/kv`. The only ranges that these delete are
    /// directories.
    pub fn of(txn: &TxnRequest) -> Vec<WrittenKeys> {
        let mut written = Vec::new();
        for op in txn.success.iter().chain(&txn.failure) {
            match &op.request {
                Some(Request::RequestPut(put)) => written.push(WrittenKeys::One(put.key.clone())),
                Some(Request::RequestDeleteRange(delete)) => {
                    written.push(match delete.range_end.is_empty() {
                        true => WrittenKeys::One(delete.key.clone()),
                        false => WrittenKeys::Prefix(delete.key.clone()),
                    });
                }
                Some(Request::RequestTxn(nested)) => written.extend(WrittenKeys::of(nested)),
                Some(Request::RequestRange(_)) | None => {}
            }
        }
        written
    }
}
