//! Decoding transactions that are nested deeper than the decoder goes.
//!
//! prost stops at 100 messages within each other, which is half as many transactions, and etcd
//! allows as many as a transaction may have operations. So each transaction begins anew here, with
//! a limit of its own: the stack has one.

use std::fmt;

use bytes::{Buf, Bytes};
use prost::Message;
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};

use crate::etcdserverpb::{
    InternalRaftRequest, RequestOp, TxnRequest, internal_raft_request, request_op,
};

/// How deep transactions may nest to be decoded.
pub const TXN_DEPTH_MAX: usize = 200;

/// Why a transaction, or a log entry, could not be decoded.
#[derive(Debug)]
pub enum DecodeError {
    /// A field is not what it should be.
    Field(prost::DecodeError),
    /// A field is longer than what is left.
    CutOff,
    /// Transactions are nested deeper than [`TXN_DEPTH_MAX`].
    TooDeep,
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DecodeError::Field(error) => error.fmt(f),
            DecodeError::CutOff => f.write_str("a field is longer than its message"),
            DecodeError::TooDeep => f.write_str("transactions are nested too deep"),
        }
    }
}

impl std::error::Error for DecodeError {}

impl From<prost::DecodeError> for DecodeError {
    fn from(error: prost::DecodeError) -> DecodeError {
        DecodeError::Field(error)
    }
}

/// Decodes a transaction.
///
/// # Errors
/// If it is not one, or nested too deep.
pub fn decode_txn(bytes: Bytes) -> Result<TxnRequest, DecodeError> {
    let mut txn = TxnRequest::default();
    merge_txn(&mut txn, bytes, TXN_DEPTH_MAX)?;
    Ok(txn)
}

/// Decodes the payload of a log entry.
///
/// # Errors
/// If it is not one, or has a transaction that is nested too deep.
pub fn decode_entry(bytes: Bytes) -> Result<InternalRaftRequest, DecodeError> {
    const TXN: u32 = 6;
    let mut entry = InternalRaftRequest::default();
    merge(&mut entry, bytes, &[TXN], |entry, _, txn| {
        if !matches!(entry.request, Some(internal_raft_request::Request::Txn(_))) {
            let txn = internal_raft_request::Request::Txn(TxnRequest::default());
            entry.request = Some(txn);
        }
        match &mut entry.request {
            Some(internal_raft_request::Request::Txn(known)) => {
                merge_txn(known, txn, TXN_DEPTH_MAX)
            }
            _ => Ok(()),
        }
    })?;
    Ok(entry)
}

/// Returns whether the payload of a log entry has a field for a request that this version does not
/// know. Decodes no request, so it is cheap. An invalid payload has none.
pub fn has_unknown_request(mut bytes: &[u8]) -> bool {
    const ID: u32 = 1;
    const HEADER: u32 = 100;
    // Most entries have one of these.
    const PUT: u32 = 4;
    const TXN: u32 = 6;
    let context = DecodeContext::default;
    let is_request = |tag| {
        let (mut entry, mut empty) = (InternalRaftRequest::default(), &[0_u8][..]);
        let merged = entry.merge_field(tag, WireType::LengthDelimited, &mut empty, context());
        merged.is_ok() && entry.request.is_some()
    };
    while let Ok((tag, wire_type)) = decode_key(&mut bytes) {
        if skip_field(wire_type, tag, &mut bytes, context()).is_err() {
            return false;
        }
        if ![ID, HEADER, PUT, TXN].contains(&tag) && !is_request(tag) {
            return true;
        }
    }
    false
}

fn merge_txn(txn: &mut TxnRequest, bytes: Bytes, depth_left: usize) -> Result<(), DecodeError> {
    const SUCCESS: u32 = 2;
    const FAILURE: u32 = 3;
    let Some(depth_left) = depth_left.checked_sub(1) else {
        return Err(DecodeError::TooDeep);
    };
    merge(txn, bytes, &[SUCCESS, FAILURE], |txn, tag, op| {
        let op = decode_op(op, depth_left)?;
        if tag == SUCCESS {
            txn.success.push(op);
        } else {
            txn.failure.push(op);
        }
        Ok(())
    })
}

fn decode_op(bytes: Bytes, depth_left: usize) -> Result<RequestOp, DecodeError> {
    const TXN: u32 = 4;
    let mut op = RequestOp::default();
    merge(&mut op, bytes, &[TXN], |op, _, txn| {
        // If a field comes twice, both parts belong to one message, unless there was another kind
        // between them.
        let mut known = match op.request.take() {
            Some(request_op::Request::RequestTxn(known)) => known,
            _ => TxnRequest::default(),
        };
        merge_txn(&mut known, txn, depth_left)?;
        op.request = Some(request_op::Request::RequestTxn(known));
        Ok(())
    })?;
    Ok(op)
}

/// Merges fields into a message: those with one of `tags` by `merge_own`, the others as prost does.
fn merge<M: Message>(
    message: &mut M,
    mut bytes: Bytes,
    tags: &[u32],
    mut merge_own: impl FnMut(&mut M, u32, Bytes) -> Result<(), DecodeError>,
) -> Result<(), DecodeError> {
    while bytes.has_remaining() {
        let (tag, wire_type) = decode_key(&mut bytes)?;
        if tags.contains(&tag) && wire_type == WireType::LengthDelimited {
            let len = decode_varint(&mut bytes)?;
            let len = usize::try_from(len).ok().filter(|len| *len <= bytes.len());
            let field = bytes.split_to(len.ok_or(DecodeError::CutOff)?);
            merge_own(message, tag, field)?;
        } else {
            message.merge_field(tag, wire_type, &mut bytes, DecodeContext::default())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcdserverpb::{Compare, PutRequest, RangeRequest};

    fn nested(depth: usize) -> TxnRequest {
        let op = |request| RequestOp {
            request: Some(request),
        };
        let put = |key: &str| {
            op(request_op::Request::RequestPut(PutRequest {
                key: key.to_owned().into(),
                ..Default::default()
            }))
        };
        let range = op(request_op::Request::RequestRange(RangeRequest::default()));
        let mut txn = TxnRequest {
            compare: vec![Compare::default()],
            success: vec![put("a"), range],
            failure: vec![put("b")],
        };
        for _ in 1..depth {
            txn = TxnRequest {
                compare: vec![],
                success: vec![put("c"), op(request_op::Request::RequestTxn(txn))],
                failure: vec![RequestOp::default()],
            };
        }
        txn
    }

    #[test]
    fn transactions_decode_at_any_depth() {
        for depth in [1, 2, 40, TXN_DEPTH_MAX] {
            let txn = nested(depth);
            let bytes = Bytes::from(txn.encode_to_vec());
            assert_eq!(decode_txn(bytes).unwrap(), txn);
            let entry = InternalRaftRequest {
                id: 7,
                request: Some(internal_raft_request::Request::Txn(txn)),
                ..Default::default()
            };
            let bytes = Bytes::from(entry.encode_to_vec());
            assert_eq!(decode_entry(bytes).unwrap(), entry);
        }
        let deeper = Bytes::from(nested(TXN_DEPTH_MAX + 1).encode_to_vec());
        assert!(decode_txn(deeper).is_err());
    }

    /// For any bytes, the result is that of prost's decoder.
    #[test]
    fn damaged_transactions_decode_as_ever() {
        let whole = nested(3).encode_to_vec();
        for at in 0..whole.len() {
            for byte in [0, 1, 0x0a, 0x12, 0x1a, 0x22, 0x7f, 0xff] {
                let mut damaged = whole.clone();
                damaged[at] = byte;
                let bytes = Bytes::from(damaged);
                let (ours, theirs) = (decode_txn(bytes.clone()), TxnRequest::decode(bytes));
                assert_eq!(ours.ok(), theirs.ok(), "{byte} at {at}");
            }
            let bytes = Bytes::copy_from_slice(&whole[..at]);
            assert_eq!(
                decode_txn(bytes.clone()).ok(),
                TxnRequest::decode(bytes).ok()
            );
        }
    }
}
