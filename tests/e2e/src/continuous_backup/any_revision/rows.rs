//! Compares the rows of a snapshot with the model.

use std::collections::BTreeMap;
use std::fmt::Debug;

use anyhow::{Context, Result, ensure};
use ferrod_proto::authpb::{Role, User};
use ferrod_proto::leasepb::Lease;

use super::super::export::Export;
use crate::model::{Change, History, Model};

/// Whether a snapshot has any of the states with this revision.
pub(super) fn has_passed(revision: i64, changes: &[Change], export: &Export) -> bool {
    let mut model = Model::new();
    changes.iter().any(|change| {
        model.apply(change);
        model.revision == revision && check(&model, export).is_ok()
    })
}

/// Compares each bucket of a snapshot, except for those of the members.
pub(super) fn check(model: &Model, export: &Export) -> Result<()> {
    let compacted = export.number("meta", "scheduledCompactRev")?;
    same("meta", [compacted], [model.compacted])?;
    let [found, wanted] = [export.history()?, model.history.clone()]
        .map(|history| readable(history, compacted.unwrap_or(0)));
    same("key", found, wanted)?;

    let leases = export.messages::<Lease>("lease")?.into_iter();
    let leases = leases.map(|lease| (lease.id, lease.ttl));
    same("lease", leases, model.leases.clone())?;

    let users = export.messages::<User>("authUsers")?;
    let has_password = |user: &User| user.password.starts_with(b"$2");
    ensure!(users.iter().all(has_password), "{users:?}");
    let found = users.into_iter().map(|user| (user.name, user.roles));
    let wanted = (model.users.clone().into_iter())
        .map(|(name, roles)| (name.into(), roles.into_iter().collect()));
    same("authUsers", found, wanted)?;

    let wanted = model.roles.clone().into_iter().map(|(name, rights)| Role {
        name: name.into(),
        key_permission: rights.into_values().collect(),
    });
    same("authRoles", export.messages("authRoles")?, wanted)?;

    let is_enabled = export.rows("auth")?.remove(&b"authEnabled"[..]);
    let found = (
        is_enabled.is_some_and(|value| value[..] == [1]),
        export.number("auth", "authRevision")?.unwrap_or(1),
    );
    same("auth", [found], [(model.has_auth, model.auth_revision)])?;
    same("alarm", export.rows("alarm")?, [])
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
