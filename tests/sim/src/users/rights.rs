//! A naive model of users and their rights, which judges each decision of the members from the log.
//!
//! Everything is denied that no permission allows at the place of the request in the log. That all
//! members decide alike is checked while they apply the entries.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use ferrod_auth::{AuthInfo, ROOT};
use ferrod_harness::check::Violation;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{
    DeleteRangeRequest, PutRequest, RangeRequest, TxnRequest, request_op,
};
use ferrod_store::ClusterLevel;

/// A request of the log, and what became of it.
#[derive(Debug, Clone)]
pub(crate) struct Decision {
    pub(crate) by: AuthInfo,
    pub(crate) request: Request,
    pub(crate) outcome: Result<(), ApiError>,
}

/// A read, which does not go through the log.
#[derive(Debug, Clone)]
pub(crate) struct ReadDecision {
    pub(crate) by: AuthInfo,
    pub(crate) range: RangeRequest,
    pub(crate) allowed: bool,
}

/// All decisions, by the log index at which they were made.
#[derive(Debug, Default)]
pub(crate) struct Decisions {
    entries: BTreeMap<u64, Decision>,
    reads: BTreeMap<u64, Vec<ReadDecision>>,
}

impl Decisions {
    pub(crate) fn applied(&mut self, index: u64, decision: Decision) {
        self.entries.entry(index).or_insert(decision);
    }

    /// Adds a read by a member that has applied the log up to `index`.
    pub(crate) fn read(&mut self, index: u64, decision: ReadDecision) {
        self.reads.entry(index).or_default().push(decision);
    }

    /// Returns the number of decisions, and of refusals among them.
    ///
    /// covers: C-07, P-A-02, P-A-03, P-A-06, S-08
    ///
    /// # Errors
    /// The first wrong decision.
    pub(crate) fn check(&self) -> Result<(usize, usize), Violation> {
        let wrong = |index: u64, decision: &dyn std::fmt::Debug, rights: &Rights| {
            let text = format!("at {index}: {decision:?}, with {rights:?}");
            Err(Violation::new("C-07", text))
        };
        let mut rights = Rights::default();
        let (mut decided, mut refused) = (0, 0);
        let indexes: BTreeSet<u64> = self
            .entries
            .keys()
            .chain(self.reads.keys())
            .copied()
            .collect();
        for index in indexes {
            if let Some(decision) = self.entries.get(&index) {
                let before = rights.clone();
                if !rights.agrees(decision) {
                    return wrong(index, decision, &before);
                }
                decided += 1;
                refused += usize::from(is_denial(&decision.outcome));
            }
            for read in self.reads.get(&index).into_iter().flatten() {
                let request = Request::Range(read.range.clone());
                if rights.allows(&read.by, &request) == Some(!read.allowed) {
                    return wrong(index, read, &rights);
                }
                decided += 1;
                refused += usize::from(!read.allowed);
            }
        }
        Ok((decided, refused))
    }
}

fn is_denial(outcome: &Result<(), ApiError>) -> bool {
    matches!(
        outcome,
        Err(ApiError::PermissionDenied
            | ApiError::AuthOldRevision
            | ApiError::UserNameIsEmpty
            | ApiError::UserNameNotFound)
    )
}

/// Users and roles after an entry.
#[derive(Debug, Clone)]
struct Rights {
    is_enabled: bool,
    /// Whether only keys, users and roles need rights in the log.
    follows_etcd: bool,
    revision: u64,
    /// The roles of each user.
    users: BTreeMap<String, BTreeSet<String>>,
    /// The permissions of each role: end and kind, by the first key.
    roles: BTreeMap<String, BTreeMap<Bytes, (Bytes, i32)>>,
}

impl Default for Rights {
    fn default() -> Rights {
        Rights {
            is_enabled: false,
            follows_etcd: false,
            revision: 1,
            users: BTreeMap::new(),
            roles: BTreeMap::new(),
        }
    }
}

impl Rights {
    /// Whether the outcome is right. Takes over what the request changes.
    fn agrees(&mut self, decision: &Decision) -> bool {
        let Decision {
            by,
            request,
            outcome,
        } = decision;
        let allowed = self.allows(by, request);
        let succeeds = match allowed {
            Some(false) => None,
            _ => self.change(request),
        };
        match (allowed, succeeds) {
            (None, _) => true,
            (Some(_), Some(succeeds)) => outcome.is_ok() == succeeds,
            (Some(allowed), None) => allowed != is_denial(outcome),
        }
    }

    /// Whether the user may do this. `None` if it also depends on the keys of a lease, or on the
    /// shape of etcd's interval tree, which may refuse a range whose end is before its start.
    fn allows(&self, by: &AuthInfo, request: &Request) -> Option<bool> {
        if !self.is_enabled {
            return Some(true);
        }
        let roles = self.users.get(&by.username);
        let is_root = roles.is_some_and(|roles| roles.contains(ROOT));
        let mut needs = Needs::default();
        match request {
            Request::Range(r) => needs.range(r),
            Request::Put(r) => needs.put(r),
            Request::DeleteRange(r) => needs.delete_range(r),
            Request::Txn(r) => needs.txn(r),
            Request::LeaseGrant(_) => {}
            Request::LeaseRevoke(_) => needs.a_lease = true,
            Request::Compaction(_)
            | Request::LeaseCheckpoint(_)
            | Request::Alarm(_)
            | Request::ClusterMemberAttrSet(_) => return Some(is_root || self.follows_etcd),
            _ => return Some(is_root),
        }
        let is_recent = needs.keys.is_empty() || by.revision >= self.revision;
        let may = |(kind, key, end): &(i32, Bytes, Bytes)| {
            is_root || points(key, end).all(|point| self.has(&by.username, *kind, &point))
        };
        let is_known = by.revision > 0 || (self.follows_etcd && needs.keys.is_empty());
        let allowed = is_known && is_recent && needs.keys.iter().all(may);
        let is_reversed =
            |(_, key, end): &(i32, Bytes, Bytes)| !matches!(**end, [] | [0]) && end < key;
        let is_open = needs.a_lease || (self.follows_etcd && needs.keys.iter().any(is_reversed));
        (!allowed || is_root || !is_open).then_some(allowed)
    }

    /// Whether one permission of the user contains this key.
    fn has(&self, user: &str, kind: i32, point: &[u8]) -> bool {
        let roles = self.users.get(user).into_iter().flatten();
        let mut permissions = roles.filter_map(|role| self.roles.get(role)).flatten();
        permissions.any(|(key, (end, allowed))| {
            (*allowed == kind || *allowed == BOTH) && contains(key, end, point)
        })
    }

    /// Changes users or roles, if that is possible. `None` if the request is about something else.
    fn change(&mut self, request: &Request) -> Option<bool> {
        let is_guarded = |name: &str| self.is_enabled && name == ROOT;
        let done = match request {
            _ if *request == ClusterLevel::ETCD_PEERS.to_request() => {
                self.follows_etcd = true;
                return Some(true);
            }
            Request::AuthEnable(_) => {
                let root = self.users.get(ROOT);
                let may_enable = root.is_some_and(|roles| roles.contains(ROOT));
                self.is_enabled |= may_enable;
                return Some(may_enable);
            }
            Request::AuthDisable(_) => {
                self.revision += u64::from(std::mem::take(&mut self.is_enabled));
                return Some(true);
            }
            Request::AuthUserAdd(r) => {
                let is_new = !self.users.contains_key(&r.name);
                self.users.entry(r.name.clone()).or_default();
                is_new
            }
            Request::AuthUserDelete(r) => {
                !is_guarded(&r.name) && self.users.remove(&r.name).is_some()
            }
            Request::AuthUserGrantRole(r) => {
                let exists = r.role == ROOT || self.roles.contains_key(&r.role);
                let user = self.users.get_mut(&r.user).filter(|_| exists);
                let Some(roles) = user else {
                    return Some(false);
                };
                if !roles.insert(r.role.clone()) {
                    return Some(true);
                }
                true
            }
            Request::AuthUserRevokeRole(r) => {
                let is_guarded = is_guarded(&r.name) && r.role == ROOT;
                let user = self.users.get_mut(&r.name).filter(|_| !is_guarded);
                user.is_some_and(|roles| roles.remove(&r.role))
            }
            Request::AuthRoleAdd(r) => {
                let is_new = !self.roles.contains_key(&r.name);
                self.roles.entry(r.name.clone()).or_default();
                is_new
            }
            Request::AuthRoleDelete(r) => {
                let existed = !is_guarded(&r.role) && self.roles.remove(&r.role).is_some();
                for roles in self.users.values_mut().filter(|_| existed) {
                    roles.remove(&r.role);
                }
                existed
            }
            Request::AuthRoleGrantPermission(r) => {
                let permission = r.perm.clone().unwrap_or_default();
                let (key, end) = (permission.key, permission.range_end);
                let role = self.roles.get_mut(&r.name);
                role.map(|role| role.insert(key, (end, permission.perm_type)))
                    .is_some()
            }
            Request::AuthRoleRevokePermission(r) => {
                let role = self.roles.get_mut(&r.role);
                role.is_some_and(|role| role.remove(&r.key).is_some())
            }
            _ => return None,
        };
        self.revision += u64::from(done);
        Some(done)
    }
}

const READ: i32 = 0;
const WRITE: i32 = 1;
const BOTH: i32 = 2;

/// What a request needs.
#[derive(Default)]
struct Needs {
    /// The kind of permission, and the range.
    keys: Vec<(i32, Bytes, Bytes)>,
    /// All keys of some lease too.
    a_lease: bool,
}

impl Needs {
    fn range(&mut self, r: &RangeRequest) {
        self.keys.push((READ, r.key.clone(), r.range_end.clone()));
    }

    fn put(&mut self, r: &PutRequest) {
        self.keys.push((WRITE, r.key.clone(), Bytes::new()));
        if r.prev_kv {
            self.keys.push((READ, r.key.clone(), Bytes::new()));
        }
        self.a_lease |= r.lease != 0;
    }

    fn delete_range(&mut self, r: &DeleteRangeRequest) {
        self.keys.push((WRITE, r.key.clone(), r.range_end.clone()));
        if r.prev_kv {
            self.keys.push((READ, r.key.clone(), r.range_end.clone()));
        }
    }

    fn txn(&mut self, r: &TxnRequest) {
        for compare in &r.compare {
            let (key, end) = (compare.key.clone(), compare.range_end.clone());
            self.keys.push((READ, key, end));
        }
        for op in r.success.iter().chain(&r.failure) {
            match &op.request {
                Some(request_op::Request::RequestRange(r)) => self.range(r),
                Some(request_op::Request::RequestPut(r)) => self.put(r),
                Some(request_op::Request::RequestDeleteRange(r)) => self.delete_range(r),
                Some(request_op::Request::RequestTxn(r)) => self.txn(r),
                None => {}
            }
        }
    }
}

/// Whether a key is in a range.
fn contains(key: &[u8], end: &[u8], point: &[u8]) -> bool {
    match end {
        b"" => point == key,
        b"\0" => point >= key,
        end => key <= point && point < end,
    }
}

/// Keys that stand for all keys of a range: its first one, and in it each key at which a range can
/// begin or end, with the key behind it.
fn points(key: &Bytes, end: &Bytes) -> impl Iterator<Item = Vec<u8>> {
    let numbered = (0..=12).map(|number| format!("k{number:02}"));
    let limits = ["k".to_owned(), "l".to_owned()].into_iter().chain(numbered);
    let all = limits.flat_map(|limit| [limit.clone(), format!("{limit}\0")]);
    let inside = all
        .map(String::into_bytes)
        .filter(|point| contains(key, end, point));
    std::iter::once(key.to_vec()).chain(inside)
}

#[cfg(test)]
mod tests {
    use ferrod_proto::etcdserverpb::{
        AuthEnableRequest, AuthUserAddRequest, AuthUserGrantRoleRequest,
    };

    use super::*;

    #[test]
    fn a_right_that_was_never_granted_is_found() {
        let name = || ROOT.to_owned();
        let add = AuthUserAddRequest {
            name: name(),
            ..AuthUserAddRequest::default()
        };
        let (user, role) = (name(), name());
        let requests = [
            Request::AuthUserAdd(add),
            Request::AuthUserGrantRole(AuthUserGrantRoleRequest { user, role }),
            Request::AuthEnable(AuthEnableRequest {}),
            Request::Put(PutRequest::default()),
        ];
        let check = |put| {
            let mut decisions = Decisions::default();
            for (index, request) in requests.iter().enumerate() {
                let is_put = matches!(request, Request::Put(_));
                let decision = Decision {
                    by: AuthInfo {
                        username: "u".to_owned(),
                        revision: 3,
                    },
                    request: request.clone(),
                    outcome: if is_put { put } else { Ok(()) },
                };
                decisions.applied(index as u64 + 1, decision);
            }
            decisions.check()
        };
        assert_eq!(check(Err(ApiError::PermissionDenied)).unwrap(), (4, 1));
        assert!(check(Ok(())).is_err());
    }
}
