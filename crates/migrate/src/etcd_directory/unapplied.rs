//! The entries at the end of etcd's log that are not in its database yet.
//!
//! ferrod applies them after the migration. Where it would do this in another way than etcd, the
//! entry is changed, or the migration refused.

use bytes::Bytes;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::nested::decode_entry;
use ferrod_raftlog::{Entry, EntryKind};
use prost::Message;

use super::RESTART;
use crate::Error;

/// Lowest TTL of a lease in seconds, with etcd's default election timeout. With a longer one it is
/// higher, but etcd's files do not contain the timeout.
const LEASE_TTL_MIN: i64 = 2;

/// The user with all rights.
const ROOT: &str = "root";

/// A request to the keys of the v2 API, by which etcd up to version 3.5 also publishes names and
/// versions. It is not in an envelope like all other requests.
#[derive(Clone, PartialEq, Message)]
struct V2Request {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(string, tag = "2")]
    method: String,
    #[prost(string, tag = "3")]
    path: String,
    /// Any bytes.
    #[prost(bytes = "bytes", tag = "4")]
    value: Bytes,
}

impl V2Request {
    /// Whether it publishes the name of a member, or the version of the cluster.
    fn is_announcement(&self) -> bool {
        let is_of_member = self.path.contains("/members/");
        let key = if is_of_member {
            "/attributes"
        } else {
            "/version"
        };
        self.method == "PUT" && self.path.ends_with(key)
    }
}

/// Changes an entry so that ferrod applies it like etcd.
///
/// # Errors
/// [`Error::NeedsEtcd`] if only etcd can apply it.
pub(super) fn convert(entry: &mut Entry, is_auth_enabled: bool) -> Result<(), Error> {
    let index = entry.index;
    let unsupported = || {
        Error::NeedsEtcd(format!(
            "entry {index} of etcd's log is not in its database yet, and this version cannot apply it: {RESTART}"
        ))
    };
    if entry.kind == EntryKind::ConfChange {
        return entry.change().map(drop).ok_or_else(unsupported);
    }
    let Ok(mut decoded) = decode_entry(entry.payload.clone()) else {
        let request = V2Request::decode(entry.payload.clone());
        if !request.is_ok_and(|request| request.is_announcement()) {
            return Err(unsupported());
        }
        // Later versions of etcd ignore it, too: each member publishes its name again when it
        // starts, and the leader sets the version.
        entry.payload = Bytes::new();
        return Ok(());
    };
    match &mut decoded.request {
        // The first entry of a leader is empty.
        None => return Ok(()),
        // Members propose these without a user, and etcd does not check them. ferrod wants the
        // rights of `root`.
        Some(
            Request::ClusterMemberAttrSet(_)
            | Request::ClusterVersionSet(_)
            | Request::LeaseCheckpoint(_),
        ) if is_auth_enabled => {
            let header = decoded.header.get_or_insert_default();
            header.username = ROOT.to_owned();
        }
        Some(_) if is_auth_enabled => {
            return Err(Error::NeedsEtcd(format!(
                "entry {index} of etcd's log is not in its database yet, and only etcd can check its permissions: {RESTART}"
            )));
        }
        // The rights of all later entries would count. But those that etcd's members propose
        // themselves name no user.
        Some(Request::AuthEnable(_)) => return Err(unsupported()),
        // Before version 3.5, each member made its own hash of a password.
        Some(Request::AuthUserAdd(r))
            if r.hashed_password.is_empty()
                && r.options.is_none_or(|options| !options.no_password) =>
        {
            return Err(unsupported());
        }
        Some(Request::AuthUserChangePassword(r)) if r.hashed_password.is_empty() => {
            return Err(unsupported());
        }
        // etcd raises the TTL when it applies the entry, and ferrod before it proposes one.
        Some(Request::LeaseGrant(grant)) if grant.ttl < LEASE_TTL_MIN => grant.ttl = LEASE_TTL_MIN,
        Some(_) => return Ok(()),
    }
    entry.payload = decoded.encode_to_vec().into();
    Ok(())
}

#[cfg(test)]
mod tests {
    use ferrod_proto::etcdserverpb::{
        AuthEnableRequest, AuthUserAddRequest, InternalRaftRequest, LeaseGrantRequest, PutRequest,
        RequestHeader,
    };
    use ferrod_proto::membershippb::ClusterVersionSetRequest;
    use ferrod_raftlog::{LogIndex, Term};

    use super::*;

    /// What etcd 3.4 writes when a member has started, and when the cluster has a new version.
    const NAME: &[u8] = b"\x08\x82\xe4\xcb\x9a\xfe\xd4\xa8\xd8\x93\x01\x12\x03PUT\
        \x1a&/0/members/ac7c97ef0ec193b0/attributes\
        \"5{\"name\":\"m1\",\"clientURLs\":[\"http://127.0.0.1:23790\"]}\
        (\x002\x008\x00H\x00P\x00X\x00`\x00h\x00p\x00x\x00\x80\x01\x00";
    const VERSION: &[u8] = b"\x08\x84\xe4\xcb\x9a\xfe\xd4\xa8\xd8\x93\x01\x12\x03PUT\
        \x1a\n/0/version\"\x053.4.0(\x002\x008\x00H\x00P\x00X\x00`\x00h\x00p\x00x\x00\x80\x01\x00";

    fn entry(payload: impl Into<Bytes>) -> Entry {
        Entry {
            index: LogIndex(7),
            term: Term(2),
            kind: EntryKind::Normal,
            payload: payload.into(),
        }
    }

    fn request(username: &str, request: Request) -> Entry {
        let envelope = InternalRaftRequest {
            header: Some(RequestHeader {
                id: 5,
                username: username.into(),
                auth_revision: 3,
            }),
            request: Some(request),
            ..InternalRaftRequest::default()
        };
        entry(envelope.encode_to_vec())
    }

    fn converted(mut entry: Entry, is_auth_enabled: bool) -> Result<Entry, String> {
        match convert(&mut entry, is_auth_enabled) {
            Ok(()) => Ok(entry),
            Err(error) => Err(error.to_string()),
        }
    }

    #[test]
    fn a_new_lease_has_at_least_the_minimum_ttl() {
        let grant = |ttl| request("", Request::LeaseGrant(LeaseGrantRequest { ttl, id: 9 }));
        for (requested, granted) in [(-1, 2), (0, 2), (1, 2), (2, 2), (60, 60)] {
            let converted = converted(grant(requested), false);
            assert_eq!(converted, Ok(grant(granted)), "{requested}");
        }
    }

    #[test]
    fn names_and_versions_from_the_v2_api_are_left_out() {
        for payload in [NAME, VERSION] {
            for is_auth_enabled in [false, true] {
                let converted = converted(entry(payload), is_auth_enabled);
                assert_eq!(converted, Ok(entry("")));
            }
        }
    }

    #[test]
    fn keys_of_the_v2_api_are_refused() {
        let put = |method: &str, path: &str| V2Request {
            id: 1,
            method: method.into(),
            path: path.into(),
            value: "v".into(),
        };
        for other in [
            put("PUT", "/1/key"),
            put("DELETE", "/0/version"),
            put("PUT", "/0/members/1/version"),
            put("PUT", "/1/attributes"),
        ] {
            let refused = converted(entry(other.encode_to_vec()), false).unwrap_err();
            assert!(refused.starts_with("entry 7 of etcd's log"), "{refused}");
        }
    }

    #[test]
    fn with_authentication_only_requests_of_clients_need_etcd() {
        assert_eq!(converted(entry(""), true), Ok(entry("")));
        let version = |username| {
            let ver = "3.7.0".to_owned();
            let set = ClusterVersionSetRequest { ver };
            request(username, Request::ClusterVersionSet(set))
        };
        assert_eq!(converted(version(""), true), Ok(version("root")));
        assert_eq!(converted(version(""), false), Ok(version("")));
        let put = request("alice", Request::Put(PutRequest::default()));
        let refused = converted(put.clone(), true).unwrap_err();
        assert!(refused.contains("only etcd can check"), "{refused}");
        assert_eq!(converted(put.clone(), false), Ok(put));
    }

    #[test]
    fn requests_that_only_etcd_can_apply_are_refused() {
        for needs_etcd in [
            Request::AuthEnable(AuthEnableRequest {}),
            Request::AuthUserAdd(AuthUserAddRequest {
                name: "alice".into(),
                password: "secret".into(),
                ..AuthUserAddRequest::default()
            }),
        ] {
            let refused = converted(request("", needs_etcd), false).unwrap_err();
            assert!(refused.contains("cannot apply it"), "{refused}");
        }
    }
}
