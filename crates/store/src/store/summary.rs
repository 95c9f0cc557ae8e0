//! A summary of the state, by which members that have applied the same entry compare themselves.
//!
//! It reads no row of a key, so it can be made between two entries. Members of different versions
//! compare their summaries, so what goes into the checksums must never change.

use std::collections::BTreeMap;
use std::fmt;

use ferrod_auth::{AuthState, KeyAccess, Permission, UserRole};
use ferrod_lease::Leases;
use ferrod_proto::authpb;
use prost::Message;

use super::Store;
use crate::user_rows::role_row;
use crate::{ClusterLevel, Members};

/// The numbers and checksums of a state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Summary {
    /// The current revision.
    pub revision: i64,
    /// The revision of the latest compaction; -1 if there was none.
    pub compacted: i64,
    /// The number of keys.
    pub keys: u64,
    /// The auth revision.
    pub auth_revision: u64,
    /// Checksum of users, roles, and whether authentication is enabled.
    pub users: u32,
    /// Checksum of the leases.
    pub leases: u32,
    /// Checksum of the members, and of the level of the cluster.
    pub members: u32,
}

impl Store {
    /// Summarises the state, including changes that are not published yet. Visits each user, role
    /// and lease.
    pub fn summary(&self) -> Summary {
        Summary {
            revision: self.keyspace.revision(),
            compacted: self.keyspace.compacted(),
            keys: self.keyspace.key_count(),
            auth_revision: self.cluster.auth.revision(),
            users: of_users(&self.cluster.auth, role_row),
            leases: of_leases(&self.leases.read()),
            members: of_members(&self.cluster.members, self.level),
        }
    }

    /// [`Summary::users`] with one permission for each range, in the order of the ranges; `None` if no role has
    /// two with the same key. etcd sorts those unstably, so their order depends on which program has granted them.
    #[doc(hidden)]
    pub fn unordered_users(&self) -> Option<u32> {
        let auth = &self.cluster.auth;
        let mut roles = auth.role_names().filter_map(|name| auth.role(name));
        let has_equal_keys = roles.any(|role| {
            role.permissions
                .windows(2)
                .any(|pair| pair[0].key == pair[1].key)
        });
        has_equal_keys.then(|| of_users(auth, |name, role| role_row(name, &by_range(role))))
    }

    /// A hash that is cheap enough for every entry: of all keys with their values, revisions and
    /// leases, the latest compaction, the auth revision and the number of leases. Backups store it, so
    /// it must never change.
    pub fn state_hash(&self) -> u64 {
        /// Odd, so that no bit is lost.
        const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
        let parts = [
            self.keyspace.compacted().cast_unsigned(),
            self.cluster.auth.revision(),
            self.leases.read().len() as u64,
        ];
        let mix = |hash: u64, part| hash.wrapping_mul(FACTOR).wrapping_add(part);
        parts.into_iter().fold(self.keyspace.keys_digest(), mix)
    }
}

impl Summary {
    /// The summary of a store that has applied nothing and was not restored.
    #[must_use]
    pub fn of_empty_store() -> Summary {
        let auth = AuthState::default();
        Summary {
            revision: 1,
            compacted: -1,
            keys: 0,
            auth_revision: auth.revision(),
            users: of_users(&auth, role_row),
            leases: of_leases(&Leases::new()),
            members: of_members(&Members::default(), ClusterLevel::FIRST),
        }
    }

    /// Whether both have the same keys, users and leases, whatever their members.
    #[must_use]
    pub fn has_same_data(&self, other: &Summary) -> bool {
        let members = other.members;
        Summary { members, ..*self } == *other
    }

    /// Whether keys or users were changed more often than in the other state.
    #[must_use]
    pub fn has_more_than(&self, other: &Summary) -> bool {
        self.revision > other.revision || self.auth_revision > other.auth_revision
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "revision {}, compacted {}, {} keys, auth revision {}, users {:08x}, leases {:08x}, members {:08x}",
            self.revision,
            self.compacted,
            self.keys,
            self.auth_revision,
            self.users,
            self.leases,
            self.members
        )
    }
}

/// A CRC-32C of fields, each after its length.
#[derive(Default)]
struct Checksum(u32);

impl Checksum {
    fn add(&mut self, field: impl AsRef<[u8]>) {
        let field = field.as_ref();
        self.0 = crc32c::crc32c_append(self.0, &(field.len() as u64).to_be_bytes());
        self.0 = crc32c::crc32c_append(self.0, field);
    }
}

/// Leaves out the hashes of passwords: before etcd 3.5 each member made its own, and a migration
/// keeps them. A lost change of a password still shows in the auth revision.
fn of_users(auth: &AuthState, row: impl Fn(&str, &UserRole) -> authpb::Role) -> u32 {
    let mut sum = Checksum::default();
    sum.add([u8::from(auth.is_enabled())]);
    for (name, user) in auth
        .user_names()
        .filter_map(|name| Some((name, auth.user(name)?)))
    {
        sum.add(name);
        sum.add([u8::from(user.no_password)]);
        sum.add((user.roles.len() as u64).to_be_bytes());
        user.roles.iter().for_each(|role| sum.add(role));
    }
    for (name, role) in auth
        .role_names()
        .filter_map(|name| Some((name, auth.role(name)?)))
    {
        sum.add(row(name, role).encode_to_vec());
    }
    sum.0
}

/// The same rights, with one permission for each range.
fn by_range(role: &UserRole) -> UserRole {
    let mut ranges = BTreeMap::new();
    for next in &role.permissions {
        let merged = ranges
            .entry((&next.key, &next.range_end))
            .or_insert_with(|| next.clone());
        let allows = |access| merged.allows(access) || next.allows(access);
        merged.kind = match (allows(KeyAccess::Read), allows(KeyAccess::Write)) {
            (true, true) => Permission::READ_WRITE,
            (true, false) => Permission::READ,
            (false, true) => Permission::WRITE,
            (false, false) => merged.kind.max(next.kind),
        };
    }
    UserRole {
        permissions: ranges.into_values().collect(),
    }
}

/// Leaves out the times to live, which etcd raises to a minimum that each of its members derives
/// from its own flags.
fn of_leases(leases: &Leases) -> u32 {
    let mut sum = Checksum::default();
    for (id, lease) in leases.iter() {
        sum.add(id.0.to_be_bytes());
        sum.add((lease.key_count() as u64).to_be_bytes());
    }
    sum.0
}

/// Leaves out names, client URLs and removed members, which older versions of etcd did not keep
/// reliably in their databases.
fn of_members(members: &Members, level: ClusterLevel) -> u32 {
    let mut sum = Checksum::default();
    // Shows a member that has skipped the entry, because it ran a release without levels just then.
    if level > ClusterLevel::FIRST {
        // A state that comes from an etcd has its level, also if the others are at level 5.
        sum.add(level.min(ClusterLevel::ETCD_PEERS).0.to_be_bytes());
    }
    for member in members.present.values() {
        sum.add(member.id.to_be_bytes());
        sum.add([u8::from(member.is_learner)]);
    }
    sum.0
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use ferrod_mvcc::{KeySpaceOptions, backend::Memory};
    use ferrod_proto::etcdserverpb::internal_raft_request::Request;
    use ferrod_proto::etcdserverpb::{AuthRoleAddRequest, LeaseGrantRequest};

    use super::*;
    use crate::{Member, MemberChange, StoredConfState};

    /// A store with one role, lease and member, which have these numbers.
    fn summary(role: u64, lease: i64, member: u64) -> Summary {
        let (mut store, _flusher) =
            Store::open(Arc::new(Memory::new()), KeySpaceOptions::default()).unwrap();
        assert_eq!(store.summary(), Summary::of_empty_store());
        let role = Request::AuthRoleAdd(AuthRoleAddRequest {
            name: role.to_string(),
        });
        let lease = Request::LeaseGrant(LeaseGrantRequest { id: lease, ttl: 9 });
        for request in [role, lease] {
            store.apply(request.into()).unwrap().answer.unwrap();
        }
        let conf = StoredConfState::new(vec![member], Vec::new());
        let member = Member {
            id: member,
            ..Member::default()
        };
        store
            .apply_member_change(MemberChange::Add(member), &conf)
            .unwrap();
        store.summary()
    }

    /// covers: D-25
    #[test]
    fn it_shows_roles_leases_and_members_that_differ_at_equal_revisions() {
        let first = summary(1, 1, 1);
        for other in [summary(2, 1, 1), summary(1, 2, 1), summary(1, 1, 2)] {
            assert_ne!(other, first);
            assert!(!other.has_more_than(&first) && !first.has_more_than(&other));
        }
        assert!(summary(1, 1, 2).has_same_data(&first));
    }

    #[test]
    fn the_checksums_never_change() {
        let released = "revision 1, compacted -1, 0 keys, auth revision 2, users 4821d96f, leases 194c327b, members be0d4d0a";
        assert_eq!(summary(1, 1, 1).to_string(), released);
    }
}
