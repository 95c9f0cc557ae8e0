//! `ferroctl undo`.

use ferrod_harness::Program;
use ferrod_tests::undo::{self, Programs};

use crate::{FERROCTL, FERROD};

fn programs() -> Programs {
    Programs::new(Program::new(*FERROD), *FERROCTL)
}

#[test]
fn undo_follows_the_model_and_watchers_see_ordinary_events() {
    undo::random_histories(&programs(), 0..2).unwrap();
}

/// covers: P-B-07
#[test]
fn undo_leaves_keys_that_changed_after_the_comparison() {
    undo::changed_keys(&programs()).unwrap();
}

#[test]
fn undo_skips_or_detaches_keys_whose_lease_is_gone() {
    undo::lost_leases(&programs()).unwrap();
}

/// covers: P-B-07
#[test]
fn undo_writes_once_when_an_answer_is_lost() {
    undo::lost_answer(&programs()).unwrap();
}

#[test]
fn undo_does_the_rest_after_an_interruption() {
    undo::interruption(&programs()).unwrap();
}

#[test]
fn undo_sets_large_values_back() {
    undo::large_values(&programs()).unwrap();
}

#[test]
fn undo_adapts_to_the_limits_of_the_server() {
    undo::small_limits(&programs()).unwrap();
}

#[test]
fn undo_shows_its_progress() {
    undo::many_keys(&programs(), 5000).unwrap();
}

#[test]
fn undo_writes_only_after_a_yes() {
    undo::question(&programs()).unwrap();
}

#[test]
fn undo_explains_bad_input() {
    undo::bad_input(&programs()).unwrap();
}

#[test]
fn undo_names_a_missing_right() {
    undo::missing_rights(&programs()).unwrap();
}

#[test]
fn undo_reads_compacted_revisions_from_the_backup() {
    undo::from_backup(&programs()).unwrap();
}

#[test]
fn undo_goes_back_to_a_time_of_the_history() {
    undo::to_a_time(&programs()).unwrap();
}

#[test]
fn undo_points_out_keys_with_a_newer_lease() {
    undo::newer_leases(&programs()).unwrap();
}

#[test]
fn undo_talks_to_one_cluster() {
    undo::two_clusters(&programs()).unwrap();
}

#[test]
fn undo_from_the_backup_refuses_a_namespace() {
    undo::behind_a_proxy(&programs()).unwrap();
}
