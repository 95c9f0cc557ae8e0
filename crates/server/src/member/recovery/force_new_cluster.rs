//! `--force-new-cluster`: the only member that is left of a cluster becomes a cluster of its own.

use ferrod_config::Config;
use ferrod_node::{
    ConfChangeKind, ConfState, DurableLog, LogIndex, MemberId, OpenedLog, RecoveredLog,
    StartingPoint,
};
use ferrod_recovery::internal::{MemberCondition, Permission, Purpose};
use ferrod_replica::to_conf_change;
use ferrod_store::{Member, MemberChange};

use crate::error::Error;
use crate::member::autopilot::forcing;
use crate::member::open::texts;

/// Refuses the flag for a member whose data may not found a cluster.
///
/// # Errors
/// With the way out.
pub(super) fn check(config: &Config) -> Result<(), Error> {
    if !config.cluster.force_new {
        return Ok(());
    }
    let dir = config.member_dir();
    let condition =
        MemberCondition::read(&dir).map_err(|source| super::system("read", &dir, source))?;
    let Permission::Refused(doubt) = condition.permission(Purpose::ForceNewCluster) else {
        return Ok(());
    };
    Err(Error::Start(format!(
        "--force-new-cluster cannot be used with a member {doubt} (see {}): use another member; {}",
        dir.join(doubt.file_name()).display(),
        config.directories().last_resort()
    )))
}

/// The entry after `applied` that removes this member.
pub(in crate::member) fn pending_removal(
    log: &RecoveredLog,
    local: MemberId,
    applied: LogIndex,
) -> Option<LogIndex> {
    let mut unapplied = log.entries().iter().filter(|entry| entry.index > applied);
    unapplied.find_map(|entry| {
        let change = entry.change()?;
        (change.kind == ConfChangeKind::Remove && change.member == local).then_some(entry.index)
    })
}

/// Refuses a log that ends with the removal of its own member. Forcing would commit that, and no id
/// can be added twice.
///
/// # Errors
/// With the way out.
pub(in crate::member) fn check_log(
    log: &RecoveredLog,
    local: MemberId,
    applied: LogIndex,
) -> Result<(), Error> {
    if pending_removal(log, local, applied).is_some() {
        return Err(Error::Start(format!(
            "the log of member {local} holds its own removal: stop it and name it in --lost, or save its data with \
             `ferroctl snapshot save --data-dir` and restore them"
        )));
    }
    Ok(())
}

/// Appends the removal of all other members to the log. Their ids are never used again.
///
/// # Errors
/// If the log cannot be written.
pub(in crate::member) fn force_new_cluster(
    config: &Config,
    log: &mut DurableLog,
    opened: &mut OpenedLog,
    from: &StartingPoint,
) -> Result<(), Error> {
    let local = MemberId(opened.identity.member);
    if config.members_file.is_some()
        && let Err(refusal) = check_log(&opened.recovered, local, from.applied)
    {
        forcing::unmark(config)?;
        return Err(refusal);
    }
    let changes = |conf: &ConfState| {
        let changes = member_changes(local, conf, || texts(&config.advertise_peer_urls));
        changes
            .iter()
            .map(|change| to_conf_change(0, change))
            .collect()
    };
    let done = log
        .force_new_cluster(&mut opened.recovered, from, changes)
        .map_err(|source| Error::system("leave the other members behind", source))?;
    if done.kept > 0 {
        // etcd discards these entries, although some may have been acknowledged.
        tracing::warn!(
            "commit-index-from-wal" = done.commit.0,
            "number-of-kept-entries" = done.kept,
            "keeping WAL entries that were not known to be committed"
        );
    }
    tracing::info!(
        "cluster-id" = %format!("{:x}", opened.identity.cluster),
        "local-member-id" = %local,
        "commit-index" = opened.recovered.hard_state().commit.0,
        "forcing restart member"
    );
    if config.members_file.is_none() {
        tracing::warn!(
            "remove --force-new-cluster before you add members: each start with it drops them, and the writes that only they have"
        );
    }
    Ok(())
}

/// Makes this member a voter, if it is none, and then removes all others.
fn member_changes(
    local: MemberId,
    conf: &ConfState,
    peer_urls: impl FnOnce() -> Vec<String>,
) -> Vec<MemberChange> {
    let mut changes = Vec::new();
    if conf.learners.contains(&local) {
        changes.push(MemberChange::Promote(local.0));
    } else if !conf.voters.contains(&local) {
        changes.push(MemberChange::Add(Member {
            id: local.0,
            peer_urls: peer_urls(),
            ..Member::default()
        }));
    }
    let all = conf.voters.iter().chain(&conf.learners);
    let others = all.filter(|member| **member != local);
    changes.extend(others.map(|member| MemberChange::Remove(member.0)));
    changes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_whose_removal_is_pending_cannot_survive() {
        let mut log = RecoveredLog::default();
        let removal = ferrod_node::Entry {
            index: LogIndex(1),
            term: ferrod_node::Term(1),
            kind: ferrod_node::EntryKind::ConfChange,
            payload: to_conf_change(0, &MemberChange::Remove(2)).encode(),
        };
        log.push_entry(removal).unwrap();
        let may = |id, applied| check_log(&log, MemberId(id), LogIndex(applied)).is_ok();
        assert_eq!([may(2, 0), may(3, 0), may(2, 1)], [false, true, true]);
    }

    /// covers: M-08, R-054
    #[test]
    fn this_member_becomes_the_only_voter() {
        let ids = |ids: &[u64]| ids.iter().map(|id| MemberId(*id)).collect::<Vec<_>>();
        let changes = |voters: &[u64], learners: &[u64]| {
            let conf = ConfState::new(ids(voters), ids(learners));
            member_changes(MemberId(2), &conf, || vec!["u".into()])
        };
        use MemberChange::{Promote, Remove};
        assert_eq!(changes(&[2], &[]), []);
        assert_eq!(changes(&[1, 2, 3], &[4]), [Remove(1), Remove(3), Remove(4)]);
        assert_eq!(changes(&[1, 3], &[2]), [Promote(2), Remove(1), Remove(3)]);
        let added = changes(&[1], &[]);
        assert!(matches!(&added[..], [MemberChange::Add(member), Remove(1)] if member.id == 2));
    }
}
