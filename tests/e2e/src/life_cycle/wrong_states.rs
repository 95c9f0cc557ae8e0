//! Members whose state does not follow from what the others began with and their common log.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use ferrod_env::RealDisk;
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::member_dir;
use ferrod_harness::{Cluster, PATIENCE, Program, Setup, run_test};
use ferrod_mvcc::backend::{Lmdb, LmdbOptions};
use ferrod_mvcc::{EntryId, KeySpaceOptions};
use ferrod_node::{
    DurableLog, Entry, EntryKind, HardState, LogBatch, MemberId, ReadyNumber, WalOptions,
};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{AlarmType, AuthRoleAddRequest};
use ferrod_store::{Store, StoredConfState};

use super::Operation::{AddVoter, AuthOn, Backup, Compact, KillAll, RestoreOnOne};
use super::operator::{Operator, ends_with, remove_database, restore};

const WRONG: &str = "takes the state of another one at its next start";

/// Release 3d8b71d2 sent only the log to members that joined a restored one. They must find that out
/// and get the data, be they one of two voters or the majority.
///
/// # Errors
/// If such a member serves, or the restored one loses its data.
pub fn members_without_the_backup_recover(binary: &Path, joined: usize) -> Result<()> {
    run_test(async |folder| {
        let mut operator = Operator::begin(&Program::new(binary), folder, 1).await?;
        operator.take_all(&[AuthOn, Backup, RestoreOnOne]).await?;
        operator.take_all(&vec![AddVoter; joined]).await?;
        let cluster = &mut operator.cluster;
        for member in cluster.members().rev() {
            cluster.stop(member).await?;
        }
        fs::remove_file(member_dir(cluster.setup(0)).join("origin"))?;
        for member in 1..=joined {
            give_only_the_log(cluster.setup(0), cluster.setup(member))?;
        }
        // A majority without the restored member cannot know what it lacks.
        let is_majority = joined > 1;
        if is_majority {
            (1..=joined).try_for_each(|member| cluster.spawn(member))?;
            for member in 1..=joined {
                cluster.wait_ready(member).await?;
            }
        }
        cluster.spawn(0)?;
        for member in 1..=joined {
            match is_majority {
                true => ends_with(cluster, member, WRONG).await?,
                false => ends_before_serving(cluster, member, WRONG).await?,
            }
        }
        cluster.start_all().await?;
        for member in cluster.members() {
            let is_kept = member_dir(cluster.setup(member))
                .join("db.damaged-1")
                .exists();
            ensure!(
                is_kept == (member > 0),
                "member {member} has put its database aside: {is_kept}"
            );
        }
        operator.write_and_check(0).await?;
        operator.take_all(&[Compact, KillAll, AddVoter]).await
    })
}

/// The only member of a restored cluster loses its database, and still has its whole log.
///
/// # Errors
/// If it starts without the data of the backup.
pub fn a_lost_database_is_not_rebuilt_from_the_log(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut operator = Operator::begin(&Program::new(binary), folder, 1).await?;
        // A member that began empty needs only its log.
        operator.cluster.stop(0).await?;
        remove_database(operator.cluster.setup(0))?;
        operator.cluster.restart(0).await?;
        operator.take_all(&[RestoreOnOne]).await?;
        let cluster = &mut operator.cluster;
        cluster.stop(0).await?;
        let dir = member_dir(cluster.setup(0));
        let refusal = "the log cannot rebuild it";
        remove_database(cluster.setup(0))?;
        ends_before_serving(cluster, 0, refusal).await?;
        drop(Lmdb::open(&dir.join("db"), LmdbOptions::for_quota(0))?);
        ends_before_serving(cluster, 0, refusal).await?;
        // Release 3d8b71d2 has not recorded how a log began.
        remove_database(cluster.setup(0))?;
        fs::remove_file(dir.join("origin"))?;
        ends_before_serving(cluster, 0, refusal).await
    })
}

/// The database of a restore is put in place of that of a healthy member.
///
/// # Errors
/// If its data replace those of the cluster.
pub fn a_restored_database_does_not_overrule_the_cluster(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(binary);
        let mut other = Operator::begin(&program, &folder.join("other"), 1).await?;
        other.take_all(&[AuthOn, Backup, Backup, Backup]).await?;
        let restored = Setup::new(program.clone(), &folder.join("restored"))?;
        restore(&other.backup_file(), &restored, &[]).await?;

        let mut operator = Operator::begin(&program, &folder.join("own"), 3).await?;
        let swap = |setup: &Setup| {
            remove_database(setup)?;
            Ok(fs::rename(
                member_dir(&restored).join("db"),
                member_dir(setup).join("db"),
            )?)
        };
        operator.restart_after(2, swap).await?;
        operator.write_and_check(0).await
    })
}

/// A member has a role that is in no entry, and the same keys as the others. One of three takes the
/// state of the majority. One of two causes an alarm.
///
/// # Errors
/// If the difference is not found.
pub fn differing_roles_are_found(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut operator = Operator::begin(&Program::new(binary), folder, 3).await?;
        operator.cluster.stop(1).await?;
        add_role_behind_the_log(operator.cluster.setup(1))?;
        waits_for_the_third_member(&mut operator.cluster).await?;
        operator.cluster.restart(1).await?;
        operator.take_all(&[super::Operation::Remove]).await?;

        operator.cluster.stop(1).await?;
        add_role_behind_the_log(operator.cluster.setup(1))?;
        operator.cluster.restart(1).await?;
        let client = operator.client(0).await?;
        let alarm = poll(PATIENCE, async || {
            client.alarm_list().await.ok()?.alarms.pop()
        });
        let alarm = alarm.await.context("no alarm was raised")?;
        ensure!(
            (alarm.member_id, alarm.alarm()) == (0, AlarmType::Corrupt),
            "{alarm:?}"
        );
        Ok(())
    })
}

/// Member 1 differs from member 0, and member 2 answers late.
async fn waits_for_the_third_member(cluster: &mut Cluster) -> Result<()> {
    let before = times_served(cluster, 1);
    cluster.process(2)?.pause()?;
    cluster.spawn(1)?;
    let words = "it is not known which are right";
    cluster.wait_for_log(1, words).await?;
    cluster.process(2)?.resume()?;
    ends_with(cluster, 1, WRONG).await?;
    ensure!(times_served(cluster, 1) == before, "it has served clients");
    Ok(())
}

async fn ends_before_serving(cluster: &mut Cluster, member: usize, words: &str) -> Result<()> {
    let before = times_served(cluster, member);
    cluster.spawn(member)?;
    ends_with(cluster, member, words).await?;
    ensure!(
        times_served(cluster, member) == before,
        "member {member} has served clients"
    );
    Ok(())
}

fn times_served(cluster: &Cluster, member: usize) -> usize {
    let log = cluster.setup(member).log();
    log.matches("ready to serve").count()
}

/// Leaves a stopped member as if it had received all entries of another one, and no snapshot.
fn give_only_the_log(from: &Setup, to: &Setup) -> Result<()> {
    let (dir, source) = (
        member_dir(to),
        ferrod_node::dump(&RealDisk, &member_dir(from).join("wal")).log,
    );
    let own = ferrod_node::dump(&RealDisk, &dir.join("wal"));
    // The source was stopped last, so it has all entries that are committed.
    let commit = source.hard_state().commit.max(own.log.hard_state().commit);
    let term = source.hard_state().term.max(own.log.hard_state().term);
    fs::remove_dir_all(dir.join("wal"))?;
    remove_database(to)?;
    let identity = own.identity.context("a log has an identity")?;
    let mut log = DurableLog::create(
        Arc::new(RealDisk),
        &dir.join("wal"),
        WalOptions::default(),
        identity,
        &[],
    )?;
    log.write(&[LogBatch {
        number: ReadyNumber(0),
        snapshot: None,
        entries: source.entries().to_vec(),
        hard_state: Some(HardState {
            term,
            vote: MemberId::NONE,
            commit,
        }),
        sync: true,
    }])?;
    change_store(to, |store| {
        let mut voters = Vec::new();
        for entry in source
            .entries()
            .iter()
            .take_while(|entry| entry.index <= commit)
        {
            apply(store, entry, &mut voters)?;
        }
        Ok(())
    })
}

/// Applies an entry of a log whose only changes of members add voters.
fn apply(store: &mut Store, entry: &Entry, voters: &mut Vec<u64>) -> Result<()> {
    if entry.kind == EntryKind::Normal {
        store.apply(Store::decode(entry.payload.clone())?)?;
    } else {
        let change = entry.change().context("a change of members")?;
        voters.push(change.member.0);
        voters.sort_unstable();
        let change = ferrod_replica::to_member_change(&change).context("a new member")?;
        store.apply_member_change(change, &StoredConfState::new(voters.clone(), Vec::new()))?;
    }
    store.publish(EntryId {
        index: entry.index.0,
        term: entry.term.0,
    });
    Ok(())
}

fn add_role_behind_the_log(member: &Setup) -> Result<()> {
    change_store(member, |store| {
        let name = "in no entry".to_owned();
        store
            .apply(Request::AuthRoleAdd(AuthRoleAddRequest { name }).into())?
            .answer?;
        store.publish(store.applied());
        Ok(())
    })
}

fn change_store(member: &Setup, change: impl FnOnce(&mut Store) -> Result<()>) -> Result<()> {
    let backend = Lmdb::open(&member_dir(member).join("db"), LmdbOptions::for_quota(0))?;
    let (mut store, mut flusher) = Store::open(Arc::new(backend), KeySpaceOptions::default())?;
    change(&mut store)?;
    flusher.flush()?;
    Ok(())
}
