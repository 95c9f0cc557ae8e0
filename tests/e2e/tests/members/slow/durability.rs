//! Kills, damage, backups, restores and upgrades.

use std::time::Duration;

use ferrod_harness::Program;
use ferrod_tests::{backups, corruption_check, crash, damage, large_stores, life_cycle, upgrade};

use crate::{FERROCTL, FERROD};

/// covers: P-01, P-KV-01, P-KV-03, P-KV-04
#[test]
fn a_killed_member_loses_nothing() {
    let options = crash::Options {
        rounds: 12,
        ..Default::default()
    };
    crash::run(&options).unwrap();
}

/// covers: P-B-01
#[test]
fn the_backup_of_a_follower_has_all_acknowledged_writes() {
    backups::of_a_follower_are_current(FERROD.as_ref(), FERROCTL.as_ref()).unwrap();
}

/// covers: P-B-02
#[test]
fn the_leader_writes_backups() {
    backups::written_by_the_leader(FERROD.as_ref()).unwrap();
}

/// covers: P-B-03
#[test]
fn a_failed_backup_does_not_stop_a_member() {
    backups::failures_do_not_stop_the_member(FERROD.as_ref()).unwrap();
}

/// covers: P-B-01, P-B-03, U-11
#[test]
fn a_client_that_reads_its_backup_slowly_delays_no_other() {
    backups::delays_no_other_client(FERROD.as_ref()).unwrap();
}

/// covers: P-16
#[test]
fn the_level_rises_when_all_members_agree() {
    upgrade::levels::rises_when_all_agree(FERROD.as_ref()).unwrap();
}

/// covers: P-14
#[test]
fn data_of_a_newer_version_stop_a_member() {
    upgrade::newer_data::stops_the_member(FERROD.as_ref()).unwrap();
}

/// One scenario of each kind. `e2e damage` has all.
///
/// covers: D-02, D-03, D-06, D-18, P-KV-03, P-KV-06, P-M-02, P-M-05
#[test]
fn damaged_members_heal_from_the_others() {
    let only = [
        "a flipped bit",
        "a wiped directory while",
        "an older copy of one of two",
        "a torn commit",
    ];
    let options = damage::Options {
        only: only.map(String::from).into(),
    };
    damage::run(&options).unwrap();
}

/// covers: D-23, R-022
#[test]
fn a_member_that_has_diverged_is_named() {
    corruption_check::minority_is_named(FERROD.as_ref()).unwrap();
}

/// covers: D-23
#[test]
fn of_two_members_that_differ_neither_is_named() {
    corruption_check::no_member_is_named_without_majority(FERROD.as_ref()).unwrap();
}

/// covers: D-23
#[test]
fn a_member_that_diverges_while_it_runs_is_named() {
    corruption_check::found_while_running(FERROD.as_ref()).unwrap();
}

/// covers: D-23
#[test]
fn a_member_that_has_diverged_does_not_begin_to_serve() {
    corruption_check::found_before_serving(FERROD.as_ref()).unwrap();
}

/// covers: D-23, R-022, R-023
#[test]
fn members_that_hold_the_same_are_never_accused() {
    let length = Duration::from_secs(20);
    corruption_check::no_member_is_accused_in_peace(FERROD.as_ref(), length).unwrap();
}

/// covers: D-23, R-022, R-023
#[test]
#[ignore = "minutes"]
fn members_that_hold_the_same_are_never_accused_for_long() {
    let length = Duration::from_secs(20 * 60);
    corruption_check::no_member_is_accused_in_peace(FERROD.as_ref(), length).unwrap();
}

/// covers: M-11
#[test]
fn members_that_join_or_recover_after_a_restore_have_the_backup() {
    let steps = "auth-on:0,backup:0,restore-on-one:0,add-voter:0,add-learner:1,lose-database:0,damage-database:1,restore-on-all:0,damage-database:2";
    life_cycle::replay(&Program::new(*FERROD), steps).unwrap();
}

/// From one member to five and back. With a choice of 128 or more, the leader removes itself.
///
/// covers: M-02, M-03, M-04, M-05, M-08, M-09, P-M-01, P-M-02, P-KV-03, R-050, R-051, R-052, S-03
#[test]
fn a_cluster_grows_and_shrinks_under_load() {
    let steps = "force-new-cluster:0,kill:0,add-learner:0,add-voter:1,add-learner:2,add-voter:3,remove:128,remove:1,remove:129,remove:0,kill-all:0";
    let program = Program::new(*FERROD).flag("--strict-reconfig-check");
    life_cycle::replay(&program, steps).unwrap();
}

#[test]
fn a_file_shrinks_while_clients_write_and_watch() {
    life_cycle::replay(&Program::new(*FERROD), "shrink:0,kill-all:0").unwrap();
}

/// The odd member has no data, a raised revision, and another backup.
///
/// covers: M-12
#[test]
fn a_member_that_begins_with_other_data_is_refused() {
    let steps = "restore-unequally:0,restore-unequally:4,backup:0,restore-unequally:8";
    life_cycle::replay(&Program::new(*FERROD), steps).unwrap();
}

/// covers: M-11
#[test]
fn one_of_two_members_that_lacks_the_backup_recovers() {
    life_cycle::members_without_the_backup_recover(FERROD.as_ref(), 1).unwrap();
}

/// covers: M-11
#[test]
fn a_majority_that_lacks_the_backup_recovers() {
    life_cycle::members_without_the_backup_recover(FERROD.as_ref(), 2).unwrap();
}

/// covers: M-11
#[test]
fn a_restored_member_does_not_start_from_its_log_alone() {
    life_cycle::a_lost_database_is_not_rebuilt_from_the_log(FERROD.as_ref()).unwrap();
}

/// covers: M-12
#[test]
fn a_restored_database_in_a_healthy_cluster_is_put_aside() {
    life_cycle::a_restored_database_does_not_overrule_the_cluster(FERROD.as_ref()).unwrap();
}

/// covers: D-25
#[test]
fn members_compare_their_roles_when_one_starts() {
    life_cycle::differing_roles_are_found(FERROD.as_ref()).unwrap();
}

/// covers: D-26
#[test]
fn a_member_that_may_lack_data_sends_no_backup() {
    life_cycle::an_unconfirmed_member_sends_no_backup(FERROD.as_ref()).unwrap();
}

/// covers: D-26
#[test]
fn members_that_may_lack_data_wait_for_the_one_that_is_ahead() {
    life_cycle::unconfirmed_members_do_not_confirm_each_other(FERROD.as_ref()).unwrap();
}

/// covers: D-26
#[test]
fn a_member_that_joins_is_marked_before_it_has_a_log() {
    life_cycle::an_interrupted_joiner_stays_unconfirmed(FERROD.as_ref()).unwrap();
}

/// covers: D-06
#[test]
fn a_large_store_lives_compressed() {
    large_stores::lives_compressed(FERROD.as_ref(), FERROCTL.as_ref()).unwrap();
}

#[test]
fn the_new_format_waits_for_the_level() {
    large_stores::format_waits_for_the_level(FERROD.as_ref()).unwrap();
}

/// covers: D-23
#[test]
fn digests_find_a_wrong_member_of_a_large_store() {
    large_stores::digests_find_a_wrong_member(FERROD.as_ref()).unwrap();
}

#[test]
fn the_file_shrinks_by_itself() {
    large_stores::file_shrinks_by_itself(FERROD.as_ref()).unwrap();
}
