//! The continuous backup to a directory, and to the small S3 server.

use ferrod_harness::s3::Condition;
use ferrod_tests::continuous_backup::lines::{self, Double};
use ferrod_tests::continuous_backup::{
    Programs, accidents, credentials, generations, handovers, health, now, outages, retention,
    shipping, standby, transfers,
};

use crate::{FERROCTL, FERROD};

fn programs() -> Programs<'static> {
    Programs {
        ferrod: FERROD.as_ref(),
        ferroctl: FERROCTL.as_ref(),
    }
}

#[test]
fn an_idle_cluster_makes_no_requests_between_checks() {
    shipping::an_idle_cluster_makes_no_requests_between_checks(programs()).unwrap();
}

#[test]
fn a_full_backup_that_is_removed_is_mended() {
    health::an_idle_cluster_mends(programs(), "full", 0, health::Damage::Removed).unwrap();
}

#[test]
fn a_full_backup_that_is_emptied_is_mended() {
    health::an_idle_cluster_mends(programs(), "full", 0, health::Damage::Emptied).unwrap();
}

#[test]
fn a_log_file_that_is_removed_is_mended() {
    health::an_idle_cluster_mends(programs(), "log", 1, health::Damage::Removed).unwrap();
}

#[test]
fn a_log_file_that_is_flipped_is_mended() {
    health::an_idle_cluster_mends(programs(), "log", 1, health::Damage::Flipped).unwrap();
}

#[test]
fn a_last_log_file_that_is_removed_is_mended() {
    health::an_idle_cluster_mends(programs(), "log", 0, health::Damage::Removed).unwrap();
}

#[test]
fn a_new_leader_reads_all_of_its_base() {
    health::a_new_leader_reads_all_of_its_base(programs()).unwrap();
}

#[test]
fn an_expired_full_backup_shortens_the_window() {
    health::an_expired_full_backup_shortens_the_window(programs()).unwrap();
}

#[test]
fn a_shorter_interval_keeps_the_past() {
    health::a_shorter_interval_keeps_the_past(programs()).unwrap();
}

#[test]
fn a_key_is_dropped_too_early() {
    health::a_key_is_dropped_too_early(programs()).unwrap();
}

#[test]
fn a_forgotten_key_uploads_nothing() {
    health::a_forgotten_key_uploads_nothing(programs()).unwrap();
}

#[test]
fn empty_lists_are_reported() {
    health::empty_lists_are_reported(programs()).unwrap();
}

#[test]
fn the_unit_verifies() {
    health::the_unit_verifies(programs()).unwrap();
}

#[test]
fn root_asks_through_any_member() {
    now::root_asks_through_any_member(programs()).unwrap();
}

#[test]
fn the_log_may_be_behind() {
    now::the_log_may_be_behind(programs()).unwrap();
}

/// covers: P-B-04
#[test]
fn steady_work_only_uploads() {
    shipping::steady_work_only_uploads(programs()).unwrap();
}

/// covers: P-B-04, P-B-05
#[test]
fn killed_leaders_leave_no_gap_and_three_members_return() {
    shipping::killed_leaders_leave_no_gap(programs()).unwrap();
}

/// covers: P-B-05
#[test]
fn a_killed_or_stopped_single_member_leaves_no_gap() {
    shipping::a_single_member_leaves_no_gap(programs()).unwrap();
}

/// covers: P-B-06
#[test]
fn a_bucket_that_hangs_stops_no_write() {
    outages::a_short_one_leaves_no_gap(programs(), Condition::Hanging, None).unwrap();
}

/// covers: P-B-06
#[test]
fn a_full_bucket_stops_no_write() {
    outages::a_short_one_leaves_no_gap(programs(), Condition::Full, Some("refused")).unwrap();
}

#[test]
fn a_bucket_that_denies_uploads_stops_no_write() {
    outages::a_short_one_leaves_no_gap(programs(), Condition::ReadOnly, Some("denied")).unwrap();
}

/// covers: P-B-06
#[test]
fn a_bucket_that_is_away_stops_no_write() {
    outages::a_short_one_leaves_no_gap(programs(), Condition::Away, Some("unreachable")).unwrap();
}

/// covers: P-B-06
#[test]
fn a_long_outage_is_reported_and_begins_a_new_window() {
    outages::a_long_one_begins_a_new_window(programs()).unwrap();
}

/// covers: P-B-06
#[test]
fn old_files_are_removed_and_every_listed_revision_is_restored() {
    retention::every_listed_revision_is_restored(programs()).unwrap();
}

#[test]
fn a_failed_removal_is_repeated() {
    retention::a_failed_removal_is_repeated(programs()).unwrap();
}

/// covers: P-B-05
#[test]
fn a_restored_cluster_begins_a_new_generation() {
    generations::a_restore_begins_a_new_one(programs()).unwrap();
}

/// covers: P-B-05
#[test]
fn a_forced_cluster_begins_a_new_generation() {
    generations::a_forced_cluster_begins_a_new_one(programs()).unwrap();
}

#[test]
fn a_standby_follows_leaders_and_generations() {
    standby::follows_leaders_and_generations(programs()).unwrap();
}

#[test]
fn failing_parts_are_reported_and_aborted() {
    transfers::failing_parts_are_reported_and_aborted(programs()).unwrap();
}

#[test]
fn a_standby_takes_over_without_its_bucket() {
    transfers::a_standby_takes_over_without_its_bucket(programs()).unwrap();
}

#[test]
fn a_private_ca_must_be_named() {
    transfers::a_private_ca_must_be_named(programs()).unwrap();
}

#[test]
fn wrong_credentials_are_reported_and_no_secret_is_shown() {
    credentials::wrong_ones_are_reported_and_not_shown(programs()).unwrap();
}

#[test]
fn the_credentials_of_the_machine_are_not_asked_for() {
    credentials::those_of_the_machine_are_not_asked_for(programs()).unwrap();
}

#[test]
fn a_volume_that_was_unmounted_leaves_no_hole() {
    accidents::a_volume_is_unmounted(programs()).unwrap();
}

#[test]
fn a_cluster_without_its_data_harms_neither_backup_nor_standby() {
    accidents::a_cluster_begins_again_without_data(programs()).unwrap();
}

#[test]
fn a_standby_fetches_a_new_generation_at_its_signal() {
    accidents::a_standby_is_behind_at_its_signal(programs()).unwrap();
}

/// covers: P-B-05
#[test]
fn a_copy_is_told_apart() {
    lines::a_double_is_told_apart(programs(), Double::Copy).unwrap();
}

/// covers: P-B-05
#[test]
fn a_forced_copy_is_told_apart() {
    lines::a_double_is_told_apart(programs(), Double::ForcedCopy).unwrap();
}

/// covers: P-B-05
#[test]
fn a_drill_is_told_apart() {
    lines::a_double_is_told_apart(programs(), Double::Drill).unwrap();
}

/// covers: P-B-05
#[test]
fn a_restored_snapshot_is_told_apart() {
    lines::a_double_is_told_apart(programs(), Double::Snapshot).unwrap();
}

/// covers: P-B-05
#[test]
fn a_twin_is_told_apart() {
    lines::a_double_is_told_apart(programs(), Double::Twin).unwrap();
}

#[test]
fn a_gap_keeps_the_descent() {
    lines::a_gap_keeps_the_descent(programs()).unwrap();
}

#[test]
fn a_standby_survives_a_reboot() {
    lines::a_standby_survives_a_reboot(programs()).unwrap();
}

#[test]
fn an_idle_standby_backs_off() {
    lines::an_idle_standby_backs_off(programs()).unwrap();
}

#[test]
fn a_leader_that_hands_over_ships_what_is_left() {
    handovers::a_leader_ships_what_is_left(programs()).unwrap();
}

#[test]
fn a_standby_ends_where_a_restore_would() {
    lines::a_standby_ends_where_a_restore_would(programs()).unwrap();
}
