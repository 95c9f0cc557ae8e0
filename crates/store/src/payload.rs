//! Decodes the payload of a normal entry, whichever program has proposed it.

mod lenient;
mod v2;

use bytes::Bytes;
use ferrod_lease::LeaseId;
use ferrod_proto::etcdserverpb::InternalRaftRequest;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::internal::Fields;
use ferrod_proto::nested::{decode_entry, has_unknown_request};

use crate::{Error, names};

/// Decodes a payload. See [`Store::decode`](crate::Store::decode) for the errors.
pub(crate) fn decode(payload: &Bytes) -> Result<InternalRaftRequest, Error> {
    let entry = match decode_entry(payload.clone()) {
        Ok(entry) if has_marked_name(&entry, payload) => lenient::decode(payload).unwrap_or(entry),
        Ok(entry) => entry,
        Err(error) => match v2::announcement(payload) {
            Some(entry) => return Ok(entry),
            None => lenient::decode(payload).ok_or_else(|| Error::Malformed {
                what: "log entry".into(),
                reason: error.to_string(),
            })?,
        },
    };
    check_kind(payload)?;
    Ok(entry)
}

/// The lease that an entry grants or revokes, unless it is refused. Other entries are not decoded.
pub fn granted_or_revoked(payload: &Bytes) -> Option<LeaseId> {
    const GRANT: u32 = 8;
    const REVOKE: u32 = 9;
    // The lenient decoder may find a request behind a malformed field.
    if !Fields::new(payload).any(|field| matches!(field, Ok((GRANT | REVOKE, _)) | Err(_))) {
        return None;
    }
    match decode(payload).ok()?.request? {
        Request::LeaseGrant(grant) => Some(LeaseId(grant.id)),
        Request::LeaseRevoke(revoke) => Some(LeaseId(revoke.id)),
        _ => None,
    }
}

/// Whether a name in an entry could be taken for one that is not UTF-8.
fn has_marked_name(entry: &InternalRaftRequest, payload: &[u8]) -> bool {
    match entry.request {
        Some(Request::Put(_) | Request::DeleteRange(_) | Request::Txn(_)) => {
            let header = entry.header.as_ref();
            header.is_some_and(|header| names::contains_mark(header.username.as_bytes()))
        }
        _ => names::contains_mark(payload),
    }
}

/// Refuses a request of a kind that this version does not know.
pub(crate) fn check_kind(payload: &Bytes) -> Result<(), Error> {
    if has_unknown_request(payload) && v2::announcement(payload).is_none() {
        let what = "a request of an unknown kind".to_owned();
        return Err(Error::from_newer_version(what));
    }
    Ok(())
}
