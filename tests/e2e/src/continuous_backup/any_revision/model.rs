//! The rows that a sequence of requests must leave in each bucket. It shares no code with the server.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_proto::authpb::{Permission, Role, User};
use ferrod_proto::leasepb::Lease;
use ferrod_proto::mvccpb::KeyValue;

use super::super::export::{Export, History};
use super::change::{Change, Write};

/// The state of a cluster.
#[derive(Debug)]
pub(super) struct Model {
    pub(super) revision: i64,
    pub(super) compacted: Option<i64>,
    keys: BTreeMap<Bytes, KeyValue>,
    /// Also what was compacted.
    history: History,
    /// The time to live of each.
    pub(super) leases: BTreeMap<i64, i64>,
    /// The roles of each.
    pub(super) users: BTreeMap<String, BTreeSet<String>>,
    /// The permissions of each, by their keys.
    pub(super) roles: BTreeMap<String, BTreeMap<Bytes, Permission>>,
    pub(super) has_auth: bool,
    auth_revision: i64,
}

impl Model {
    pub(super) fn new() -> Model {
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
    pub(super) fn at(revision: i64, changes: &[Change]) -> Model {
        let mut model = Model::new();
        for change in changes {
            if model.revision < revision {
                model.apply(change);
            }
        }
        model
    }

    /// Whether a snapshot has any of the states with this revision.
    pub(super) fn has_passed(revision: i64, changes: &[Change], export: &Export) -> bool {
        let mut model = Model::new();
        changes.iter().any(|change| {
            model.apply(change);
            model.revision == revision && model.check(export).is_ok()
        })
    }

    pub(super) fn apply(&mut self, change: &Change) {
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

    fn write(&mut self, writes: Vec<Write>) {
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

    /// Compares each bucket of a snapshot, except for those of the members.
    pub(super) fn check(&self, export: &Export) -> Result<()> {
        let compacted = export.number("meta", "scheduledCompactRev")?;
        same("meta", [compacted], [self.compacted])?;
        let [found, wanted] = [export.history()?, self.history.clone()]
            .map(|history| readable(history, compacted.unwrap_or(0)));
        same("key", found, wanted)?;

        let leases = export.messages::<Lease>("lease")?.into_iter();
        let leases = leases.map(|lease| (lease.id, lease.ttl));
        same("lease", leases, self.leases.clone())?;

        let users = export.messages::<User>("authUsers")?;
        let has_password = |user: &User| user.password.starts_with(b"$2");
        ensure!(users.iter().all(has_password), "{users:?}");
        let found = users.into_iter().map(|user| (user.name, user.roles));
        let wanted = (self.users.clone().into_iter())
            .map(|(name, roles)| (name.into(), roles.into_iter().collect()));
        same("authUsers", found, wanted)?;

        let wanted = self.roles.clone().into_iter().map(|(name, rights)| Role {
            name: name.into(),
            key_permission: rights.into_values().collect(),
        });
        same("authRoles", export.messages("authRoles")?, wanted)?;

        let is_enabled = export.rows("auth")?.remove(&b"authEnabled"[..]);
        let found = (
            is_enabled.is_some_and(|value| value[..] == [1]),
            export.number("auth", "authRevision")?.unwrap_or(1),
        );
        same("auth", [found], [(self.has_auth, self.auth_revision)])?;
        same("alarm", export.rows("alarm")?, [])
    }
}

/// Leaves out the rows that no read can see after a compaction. A snapshot may still have them.
fn readable(mut history: History, compacted: i64) -> History {
    let mut later = history.split_off(&(compacted + 1, 0));
    let mut newest = BTreeMap::new();
    for (place, row) in history {
        newest.insert(row.key.clone(), (place, row));
    }
    later.extend(newest.into_values().filter(|(_, row)| row.version > 0));
    later
}

/// Names the first row that differs.
fn same<T: PartialEq + Debug>(
    bucket: &str,
    found: impl IntoIterator<Item = T>,
    wanted: impl IntoIterator<Item = T>,
) -> Result<()> {
    let (mut found, mut wanted) = (found.into_iter(), wanted.into_iter());
    loop {
        match (found.next(), wanted.next()) {
            (None, None) => return Ok(()),
            (found, wanted) => (found == wanted).then_some(()).with_context(|| {
                let [found, wanted] = [found, wanted].map(|row| format!("{row:?}"));
                format!("bucket {bucket} has {found:.400}\ninstead of {wanted:.400}")
            })?,
        }
    }
}
