//! The entries at the end of etcd's log that are not in its database yet.
//!
//! ferrod applies them after the migration, by etcd's rules. Their bytes never change, because other
//! members have them too. An entry at which ferrod would stop is found here, while etcd can still
//! apply it.

use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_raftlog::{Entry, EntryKind};
use ferrod_store::Store;

use super::RESTART;
use crate::Error;

/// Checks that ferrod can apply an entry.
///
/// # Errors
/// [`Error::NeedsEtcd`] if only etcd can.
pub(super) fn check(entry: &Entry) -> Result<(), Error> {
    let is_supported = match entry.kind {
        EntryKind::ConfChange => entry.change().is_some(),
        EntryKind::Normal => Store::decode(entry.payload.clone())
            .is_ok_and(|decoded| !decoded.request.as_ref().is_some_and(needs_etcd)),
    };
    if is_supported {
        return Ok(());
    }
    let index = entry.index;
    Err(Error::NeedsEtcd(format!(
        "entry {index} of etcd's log is not in its database yet, and this version cannot apply it: {RESTART}"
    )))
}

/// Whether a request has a password of which each member makes its own hash, as before version 3.5.
fn needs_etcd(request: &Request) -> bool {
    let is_plain = |password: &str, hash: &str| !password.is_empty() && hash.is_empty();
    match request {
        Request::AuthUserAdd(r) => {
            let has_password = r.options.is_none_or(|options| !options.no_password);
            has_password && is_plain(&r.password, &r.hashed_password)
        }
        Request::AuthUserChangePassword(r) => is_plain(&r.password, &r.hashed_password),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use ferrod_proto::etcdserverpb::{
        AuthEnableRequest, AuthRoleAddRequest, AuthUserAddRequest, InternalRaftRequest, PutRequest,
        RequestHeader,
    };
    use ferrod_raftlog::{LogIndex, Term};
    use prost::Message;

    use super::*;

    fn checked(payload: impl Into<Bytes>) -> Result<(), String> {
        let entry = Entry {
            index: LogIndex(7),
            term: Term(2),
            kind: EntryKind::Normal,
            payload: payload.into(),
        };
        check(&entry).map_err(|error| error.to_string())
    }

    fn by_alice(request: Request) -> Vec<u8> {
        let envelope = InternalRaftRequest {
            header: Some(RequestHeader {
                id: 5,
                username: "alice".into(),
                auth_revision: 3,
            }),
            request: Some(request),
            ..InternalRaftRequest::default()
        };
        envelope.encode_to_vec()
    }

    #[test]
    fn authentication_needs_no_etcd() {
        checked("").unwrap();
        checked(by_alice(Request::AuthEnable(AuthEnableRequest {}))).unwrap();
        checked(by_alice(Request::Put(PutRequest::default()))).unwrap();
    }

    #[test]
    fn of_the_v2_api_only_announcements_are_applied() {
        checked(&b"\x12\x03PUT\x1a\n/0/version\"\x053.4.0"[..]).unwrap();
        let refused = checked(&b"\x12\x03PUT\x1a\x06/1/key\"\x01v"[..]).unwrap_err();
        assert!(refused.starts_with("entry 7 of etcd's log"), "{refused}");
    }

    #[test]
    fn requests_that_only_etcd_can_apply_are_refused() {
        let name = "r".repeat(512);
        checked(by_alice(Request::AuthRoleAdd(AuthRoleAddRequest { name }))).unwrap();
        let needs_etcd = Request::AuthUserAdd(AuthUserAddRequest {
            name: "alice".into(),
            password: "secret".into(),
            ..AuthUserAddRequest::default()
        });
        let refused = checked(by_alice(needs_etcd)).unwrap_err();
        assert!(refused.contains("cannot apply it"), "{refused}");
    }
}
