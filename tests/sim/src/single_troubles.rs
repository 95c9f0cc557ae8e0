//! Clusters of three members under one kind of trouble, which comes again and again.

use std::time::Duration;

use super::plan::{Plan, Trouble};
use super::trace::Trace;
use super::world::World;

/// Runs some seeds, which must keep all promises. Returns the most elections that one has seen.
fn run(trouble: Trouble, drift_ppm_max: i32) -> usize {
    let (mut elections, mut expired, mut renewals) = (0, 0, 0);
    for seed in [0, 1, 3] {
        let plan = Plan {
            members: 3,
            troubles: vec![trouble],
            troubles_last: Duration::from_secs(20),
            // With more pauses, a majority would hardly ever run.
            trouble_every: Duration::from_millis(1500),
            drift_ppm_max,
            uncallable: None,
            operates_every: None,
            value_bytes_max: 40,
            clients: 3,
            think: Duration::from_millis(200),
            ..Plan::new(seed)
        };
        let mut world = World::new(plan, Trace::new(false, false));
        let summary = world.run();
        let summary = summary.unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
        assert!(world.counts.troubles > 3 && summary.answered > 10);
        elections = elections.max(world.invariants.elections());
        expired += world.counts.expired;
        renewals += world.counts.renewals;
    }
    // Otherwise no lease was judged.
    assert!(expired > 0 && renewals > 0, "{expired}, {renewals}");
    elections
}

/// The wall clocks jump by years, and all monotonic clocks are exact.
///
/// covers: T-01
#[test]
fn jumps_of_the_wall_clock_start_no_election_and_end_no_lease() {
    assert_eq!(run(Trouble::Drift, 0), 1);
}

/// covers: T-02
#[test]
fn clocks_that_differ_by_a_tenth_end_no_lease_earlier_than_that() {
    run(Trouble::Drift, 100_000);
}

/// For a member that is paused, time stands still and then jumps ahead.
///
/// covers: T-03
#[test]
fn time_that_a_member_has_missed_ends_no_lease_early() {
    assert!(run(Trouble::Pause, 0) > 1, "no leader was paused for long");
}

/// covers: N-06
#[test]
fn lost_late_and_reordered_messages_lose_nothing() {
    run(Trouble::BadNetwork, 0);
}
