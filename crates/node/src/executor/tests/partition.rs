//! Network partitions.

use std::time::Duration;

use super::cluster::Cluster;
use crate::MemberId;

/// The longest time that a member waits before it campaigns.
const ELECTION_MAX: Duration = Duration::from_secs(2);

/// Lets members receive messages only if `reaches` returns true.
fn part(cluster: &mut Cluster, reaches: impl Fn(u64, u64) -> bool) {
    let ids: Vec<_> = cluster.sites.keys().copied().collect();
    for from in &ids {
        for to in &ids {
            if !reaches(from.0, to.0) {
                cluster.cut_links.insert((*from, *to));
            }
        }
    }
}

fn end_partition(cluster: &mut Cluster) {
    cluster.cut_links.clear();
    cluster.settle();
}

/// Returns how long a majority needs until it accepts writes. Checks that the minority answers no
/// reads meanwhile.
fn split(cluster: &mut Cluster, side: u64) -> Duration {
    let is_in = |id: u64| side >> (id - 1) & 1 == 1;
    part(cluster, |a, b| is_in(a) == is_in(b));
    let ids: Vec<_> = cluster.sites.keys().copied().collect();
    let (majority, minority): (Vec<_>, Vec<_>) = ids.iter().partition(|id| is_in(id.0));
    let payloads: Vec<_> = majority.iter().map(|id| cluster.propose(*id)).collect();
    let lost: Vec<_> = minority.iter().map(|id| cluster.propose(*id)).collect();
    let reads: Vec<_> = minority.iter().map(|id| cluster.read(*id)).collect();
    // A write to an isolated leader is lost, so it is repeated, like clients do.
    let mut last = payloads[0].clone();
    let mut since = Duration::ZERO;
    let took = cluster.run_until(|cluster| {
        since += super::cluster::STEP;
        if since >= Duration::from_millis(50) {
            since = Duration::ZERO;
            last = cluster.propose(majority[0]);
        }
        majority.iter().any(|id| cluster.has(*id, &last))
    });
    cluster.run_for(ELECTION_MAX / 2);
    for read in reads {
        assert!(!matches!(*read.lock().unwrap(), Some(Ok(_))));
    }
    let has_any = |id: &MemberId| lost.iter().any(|payload| cluster.has(*id, payload));
    assert!(!ids.iter().any(has_any));
    cluster.assert_agreement();
    took
}

/// Tries all partitions that leave a majority, with the leader in the minority if possible.
fn every_split(members: u64) {
    let mut cluster = Cluster::of(members, members);
    cluster.settle();
    let mut all = Vec::new();
    for side in 1..1u64 << members {
        if u64::from(side.count_ones()) > members / 2 {
            let outside = u64::from(side.trailing_ones()) + 1;
            lead(&mut cluster, MemberId(outside.min(members)));
            all.push(split(&mut cluster, side));
            end_partition(&mut cluster);
        }
    }
    assert_eq!(all.len(), 1 << (members - 1));
    all.sort_unstable();
    // This is simulated time, so it is the same on every machine. If votes are split, an election
    // takes a timeout longer.
    let (most, worst) = (all[all.len() * 9 / 10], all[all.len() - 1]);
    assert!(most <= ELECTION_MAX, "{all:?}");
    assert!(worst <= 2 * ELECTION_MAX, "{all:?}");
}

/// Makes this member the leader.
fn lead(cluster: &mut Cluster, member: MemberId) {
    let leader = cluster.elect();
    let running = cluster.sites[&leader].running.as_ref().unwrap();
    running.handle().transfer_leader(member);
    cluster.run_until(|cluster| cluster.leader() == Some(member));
}

/// covers: N-01
#[test]
fn every_majority_of_three_continues() {
    every_split(3);
}

/// covers: N-01
#[test]
fn every_majority_of_five_continues() {
    every_split(5);
}

/// covers: N-01
#[test]
fn every_majority_of_seven_continues() {
    every_split(7);
}

/// Each member can reach a majority, but each a different one.
///
/// covers: N-05
#[test]
fn bridges_and_rings_are_safe() {
    let bridge_of_three = |a: u64, b: u64| a == b || a == 2 || b == 2;
    let bridge_of_five = |a: u64, b: u64| (a <= 3 && b <= 3) || (a >= 3 && b >= 3);
    let ring_of_five = |a: u64, b: u64| matches!((a + 5 - b) % 5, 0 | 1 | 4);
    for seed in 0..4 {
        for (members, reaches) in [
            (3, &bridge_of_three as &dyn Fn(u64, u64) -> bool),
            (5, &bridge_of_five),
            (5, &ring_of_five),
        ] {
            let mut cluster = Cluster::of(members, seed);
            cluster.settle();
            part(&mut cluster, reaches);
            let mut written = Vec::new();
            for _ in 0..20 {
                for id in 1..=members {
                    written.push(cluster.propose(MemberId(id)));
                }
                cluster.run_for(Duration::from_millis(500));
                cluster.assert_agreement();
            }
            end_partition(&mut cluster);
            let state = cluster.sites[&MemberId(1)].payloads();
            let times = |payload| state.iter().filter(|applied| *applied == payload).count();
            assert!(written.iter().all(|payload| times(payload) <= 1));
            assert!(written.iter().any(|payload| times(payload) == 1));
        }
    }
}

#[test]
fn a_leader_that_commits_nothing_says_so_and_stays() {
    let mut cluster = Cluster::new(1, 64 << 20);
    let leader = cluster.elect();
    cluster.settle();
    let handle = cluster
        .site(leader)
        .running
        .as_ref()
        .unwrap()
        .handle()
        .clone();
    let before = handle.status().soft;
    let slow = cluster.propose(leader);
    cluster.undeliverable = Some(slow.clone());
    cluster.run_for(Duration::from_secs(30));
    assert_eq!(handle.status().soft, before);
    assert!(handle.uncommitted_for() > Duration::from_secs(29));
    cluster.undeliverable = None;
    cluster.run_until(|cluster| cluster.has(leader, &slow) && handle.uncommitted_for().is_zero());
}
