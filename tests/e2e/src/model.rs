//! The state that a sequence of requests must leave. It shares no code with the server.

mod change;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use ferrod_proto::authpb::Permission;
use ferrod_proto::mvccpb::KeyValue;

pub(crate) use change::{Change, LONG_TTL, OUTSIDER, ROOT, Write};

/// `cluster recover` raises the revision by this.
pub(crate) const RECOVERY_BUMP: i64 = 1_000_000_000;

/// The place of a row in the history: its revision, and its number within that.
pub(crate) type Place = (i64, i64);

/// A row of the bucket `key`. One that deletes has only a key, and so version 0.
pub(crate) type History = BTreeMap<Place, KeyValue>;

/// The state of a cluster.
#[derive(Debug, Clone)]
pub(crate) struct Model {
    pub(crate) revision: i64,
    pub(crate) compacted: Option<i64>,
    pub(crate) keys: BTreeMap<Bytes, KeyValue>,
    /// Also what was compacted.
    pub(crate) history: History,
    /// The time to live of each.
    pub(crate) leases: BTreeMap<i64, i64>,
    /// The roles of each.
    pub(crate) users: BTreeMap<String, BTreeSet<String>>,
    /// The permissions of each, by their keys.
    pub(crate) roles: BTreeMap<String, BTreeMap<Bytes, Permission>>,
    pub(crate) has_auth: bool,
    pub(crate) auth_revision: i64,
}

impl Model {
    pub(crate) fn new() -> Model {
        Model {
            revision: 1,
            compacted: None,
            keys: BTreeMap::new(),
            history: History::new(),
            leases: BTreeMap::new(),
            users: BTreeMap::new(),
            roles: BTreeMap::new(),
            has_auth: false,
            auth_revision: 1,
        }
    }

    /// The state right after the request that made this revision.
    pub(crate) fn at(revision: i64, changes: &[Change]) -> Model {
        let mut model = Model::new();
        for change in changes {
            if model.revision < revision {
                model.apply(change);
            }
        }
        model
    }

    pub(crate) fn apply(&mut self, change: &Change) {
        match change.clone() {
            Change::Write(write) => self.write(vec![write]),
            Change::Txn(key, version, [then, otherwise]) => {
                let found = self.keys.get(&key).map_or(0, |row| row.version);
                self.write(if found > version { then } else { otherwise });
            }
            Change::Grant(id, ttl) => self.leases.extend([(id, ttl)]),
            Change::Revoke(id) => {
                self.leases.remove(&id);
                let rows = self.delete(|row| row.lease == id);
                self.commit(rows);
            }
            Change::Compact(revision) => self.compacted = Some(revision),
            Change::PutWithoutLease | Change::PutWithoutRight => {}
            Change::SetAuth(is_enabled) => {
                self.has_auth = is_enabled;
                // As in etcd, only the end of authentication counts.
                self.auth_revision += i64::from(!is_enabled);
            }
            Change::AddUser(name) => self.rights().users.extend([(name, BTreeSet::new())]),
            Change::DeleteUser(name) => self.rights().users.retain(|user, _| *user != name),
            Change::AddRole(name) => self.rights().roles.extend([(name, BTreeMap::new())]),
            Change::DeleteRole(name) => {
                self.rights().roles.remove(&name);
                for roles in self.users.values_mut() {
                    roles.remove(&name);
                }
            }
            Change::GrantRole(user, role) => {
                self.rights().users.entry(user).or_default().insert(role);
            }
            Change::Permit(role, permission) => {
                let permissions = self.rights().roles.entry(role).or_default();
                permissions.insert(permission.key.clone(), permission);
            }
        }
    }

    /// Counts a change of users or roles.
    fn rights(&mut self) -> &mut Model {
        self.auth_revision += 1;
        self
    }

    /// Applies the writes of one transaction.
    pub(crate) fn write(&mut self, writes: Vec<Write>) {
        let (revision, mut rows) = (self.revision + 1, Vec::new());
        for write in writes {
            match write {
                Write::Delete(low, high) => {
                    rows.extend(self.delete(|row| low <= row.key && row.key < high));
                }
                Write::Put(put) => {
                    let before = self.keys.get(&put.key);
                    let row = KeyValue {
                        create_revision: before.map_or(revision, |row| row.create_revision),
                        mod_revision: revision,
                        version: before.map_or(0, |row| row.version) + 1,
                        key: put.key,
                        value: put.value,
                        lease: put.lease,
                    };
                    self.keys.insert(row.key.clone(), row.clone());
                    rows.push(row);
                }
            }
        }
        self.commit(rows);
    }

    /// Removes keys, and returns the rows that record it.
    fn delete(&mut self, which: impl Fn(&KeyValue) -> bool) -> Vec<KeyValue> {
        let deleted = self.keys.extract_if(.., |_, row| which(row));
        let tombstone = |(key, _)| KeyValue {
            key,
            ..KeyValue::default()
        };
        deleted.map(tombstone).collect()
    }

    fn commit(&mut self, rows: Vec<KeyValue>) {
        self.revision += i64::from(!rows.is_empty());
        let places = (0..).map(|number| (self.revision, number));
        self.history.extend(places.zip(rows));
    }
}
