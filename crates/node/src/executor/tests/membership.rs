//! Members are added, get a vote and are removed, with restarts and snapshots at the same time.

use std::time::Duration;

use ferrod_env::sim::Loss;

use super::cluster::{ALL, Cluster};
use super::snapshot::fill_and_flush;
use crate::{ConfChangeKind, ConfState, MemberId};

const NEW: MemberId = MemberId(4);

fn conf(voters: &[MemberId], learners: &[MemberId]) -> ConfState {
    ConfState::new(voters.to_vec(), learners.to_vec())
}

fn all_have(cluster: &mut Cluster, conf: &ConfState) {
    cluster.settle();
    for member in cluster.sites.keys() {
        assert_eq!(cluster.conf(*member), *conf, "{member}");
    }
}

/// Makes one of the old members lag so far that it needs a snapshot.
fn copy_to(cluster: &mut Cluster, behind: MemberId) {
    // The member that needs the snapshot must not lead.
    while cluster.elect() == behind {
        cluster.cut_off = vec![behind];
        cluster.run_for(Duration::from_secs(4));
        cluster.cut_off.clear();
        cluster.run_for(Duration::from_secs(1));
    }
    let leader = cluster.elect();
    cluster.cut_off = vec![behind];
    fill_and_flush(cluster, leader);
    cluster.cut_off.clear();
    cluster.settle();
    assert_eq!(cluster.site(behind).told.lock().unwrap().installed, 1);
}

/// Returns whether a write is applied at its leader while these members are down.
fn commits_without(cluster: &mut Cluster, down: &[MemberId]) -> bool {
    for member in down {
        cluster.kill(*member, Loss::Process);
    }
    cluster.run_for(Duration::from_secs(6));
    let up = ALL
        .into_iter()
        .find(|member| !down.contains(member))
        .unwrap();
    let payload = cluster.propose(up);
    cluster.run_for(Duration::from_secs(2));
    let done = cluster.has(up, &payload);
    for member in down {
        cluster.start(*member).unwrap();
    }
    cluster.settle();
    done
}

/// covers: R-049, M-07, Q-10
#[test]
fn a_promoted_member_keeps_its_vote() {
    let mut cluster = Cluster::new(1, 4 << 10);
    cluster.elect();
    cluster.join(NEW);
    cluster.change(ConfChangeKind::AddLearner, NEW);
    all_have(&mut cluster, &conf(&ALL, &[NEW]));
    // Two of three voters are enough, whether or not the learner is running.
    assert!(commits_without(&mut cluster, &[MemberId(3), NEW]));
    cluster.change(ConfChangeKind::AddVoter, NEW);
    let four = conf(&[ALL[0], ALL[1], ALL[2], NEW], &[]);
    all_have(&mut cluster, &four);
    for behind in [NEW, MemberId(2)] {
        cluster.restart_all();
        all_have(&mut cluster, &four);
        copy_to(&mut cluster, behind);
        cluster.restart_all();
        all_have(&mut cluster, &four);
    }
    // raft must count the new voter as well: three of four voters are needed.
    assert!(commits_without(&mut cluster, &[MemberId(3)]));
    assert!(!commits_without(&mut cluster, &[MemberId(3), NEW]));
}

/// covers: R-051, M-05
#[test]
fn an_updated_member_keeps_its_role() {
    let mut cluster = Cluster::new(2, 64 << 20);
    cluster.elect();
    cluster.join(NEW);
    cluster.change(ConfChangeKind::AddLearner, NEW);
    cluster.change(ConfChangeKind::Update, NEW);
    cluster.change(ConfChangeKind::Update, MemberId(2));
    all_have(&mut cluster, &conf(&ALL, &[NEW]));
    cluster.restart_all();
    all_have(&mut cluster, &conf(&ALL, &[NEW]));
    assert!(commits_without(&mut cluster, &[MemberId(3), NEW]));
    assert!(!commits_without(&mut cluster, &[MemberId(2), MemberId(3)]));
    cluster.change(ConfChangeKind::AddVoter, NEW);
    all_have(&mut cluster, &conf(&[ALL[0], ALL[1], ALL[2], NEW], &[]));
    assert!(!commits_without(&mut cluster, &[MemberId(3), NEW]));
}

/// A removed member that does not know about its removal keeps requesting votes.
///
/// covers: R-050, S-03
#[test]
fn a_removed_member_stays_away() {
    for seed in 0..5 {
        let mut cluster = Cluster::new(seed, 4 << 10);
        cluster.join(NEW);
        cluster.change(ConfChangeKind::AddVoter, NEW);
        cluster.settle();
        let leader = cluster.elect();
        let gone = [NEW, MemberId(3)]
            .into_iter()
            .find(|member| *member != leader);
        let gone = gone.unwrap();
        cluster.cut_off = vec![gone];
        cluster.change(ConfChangeKind::Remove, gone);
        let left: Vec<_> = cluster
            .sites
            .keys()
            .copied()
            .filter(|member| *member != gone)
            .collect();
        cluster.run_for(Duration::from_secs(5));
        let soft = |cluster: &Cluster| {
            let running = cluster.sites[&leader].running.as_ref().unwrap();
            running.handle().status().soft
        };
        let before = soft(&cluster);
        cluster.cut_off.clear();
        cluster.run_for(Duration::from_secs(10));
        assert_eq!(soft(&cluster), before);
        cluster.kill(gone, Loss::Drop);
        cluster.start(gone).unwrap();
        cluster.run_for(Duration::from_secs(10));
        assert_eq!(soft(&cluster), before);
        cluster.kill(gone, Loss::Process);
        cluster.sites.remove(&gone);

        // Neither a restart nor a snapshot adds it again.
        let three = conf(&left, &[]);
        all_have(&mut cluster, &three);
        cluster.restart_all();
        all_have(&mut cluster, &three);
        copy_to(&mut cluster, left[1]);
        cluster.restart_all();
        all_have(&mut cluster, &three);
        assert!(commits_without(&mut cluster, &[left[1]]));
    }
}

/// A member answers clients as soon as it has applied an entry. So a member that gets its vote may
/// have answered requests which the former only voter has not applied yet.
///
/// covers: R-024, M-01
#[test]
fn the_only_voter_needs_a_read_index_while_another_member_may_have_answered() {
    let (only, other) = (MemberId(1), MemberId(2));
    let mut cluster = Cluster::of(1, 1);
    cluster.join(other);
    cluster.change(ConfChangeKind::AddLearner, other);
    cluster.settle();
    let alone = |cluster: &Cluster| {
        let running = cluster.sites[&only].running.as_ref().unwrap();
        running.handle().skips_read_index()
    };
    assert!(!alone(&cluster), "a learner shows what it has applied");

    cluster.site(only).lags = true;
    cluster.propose_change(ConfChangeKind::AddVoter, other);
    cluster.run_until(|cluster| cluster.conf(other).voters == [only, other]);
    let written = cluster.propose(other);
    cluster.run_until(|cluster| cluster.has(other, &written));
    assert!(!cluster.has(only, &written) && !alone(&cluster));
    cluster.site(only).lags = false;
    cluster.settle();

    // The other member may have answered clients before it lost its vote. Those entries must be
    // applied here before this member reads without a read index again.
    cluster.site(only).lags = true;
    cluster.propose_change(ConfChangeKind::Remove, other);
    let late = cluster.propose(only);
    cluster.run_until(|cluster| cluster.has(other, &late));
    cluster.site(only).lags = false;
    cluster.run_until(|cluster| {
        assert!(cluster.has(only, &late) || !alone(cluster));
        alone(cluster)
    });
}

/// Power fails after the first member has applied the removal, and may have acknowledged it. The
/// removed member never comes back, and no state was flushed.
///
/// covers: M-01, M-02
#[test]
fn the_last_member_remembers_the_removal() {
    for seed in 0..10 {
        for leader_goes in [false, true] {
            let mut cluster = Cluster::of(2, seed);
            cluster.settle();
            cluster.flush_once_and_never_again();
            let leader = cluster.elect();
            let other = ALL.into_iter().find(|member| *member != leader).unwrap();
            let (gone, left) = if leader_goes {
                (leader, other)
            } else {
                (other, leader)
            };
            cluster.propose_change(ConfChangeKind::Remove, gone);
            cluster.run_until(|cluster| {
                [gone, left]
                    .iter()
                    .any(|member| cluster.conf(*member).voters == [left])
            });
            cluster.kill(gone, Loss::Drop);
            cluster.sites.remove(&gone);
            cluster.kill(left, Loss::Drop);
            cluster.start(left).unwrap();
            let payload = cluster.propose(left);
            cluster.run_until(|cluster| cluster.has(left, &payload));
        }
    }
}
