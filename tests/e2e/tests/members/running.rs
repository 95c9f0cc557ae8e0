//! Starting, stopping, upkeep and monitoring.

use ferrod_tests::{metrics, operation, starting, stopping, upkeep};

use crate::FERROD;

/// covers: P-03, P-04
#[test]
fn an_interrupted_first_start_can_be_repeated() {
    starting::interrupted_at_first(FERROD.as_ref()).unwrap();
}

#[test]
fn a_new_member_takes_little() {
    starting::takes_little(FERROD.as_ref()).unwrap();
}

/// covers: P-04, P-KV-11
#[test]
fn a_compaction_goes_on_after_a_restart() {
    starting::goes_on_where_it_was(FERROD.as_ref()).unwrap();
}

#[test]
fn a_member_stops_while_connections_come() {
    stopping::ends_while_connections_come(FERROD.as_ref()).unwrap();
}

#[test]
fn a_member_that_stops_ends_its_streams() {
    stopping::ends_its_streams(FERROD.as_ref()).unwrap();
}

#[test]
fn a_member_stops_while_it_waits_for_others() {
    stopping::ends_while_it_waits_for_others(FERROD.as_ref()).unwrap();
}

#[test]
fn every_metric_is_there_and_moves() {
    metrics::run(FERROD.as_ref()).unwrap();
}

#[test]
fn metrics_show_what_a_cluster_does() {
    metrics::run_with_cluster(FERROD.as_ref()).unwrap();
}

#[test]
fn administrators_see_what_a_member_does() {
    operation::run(FERROD.as_ref()).unwrap();
}

#[test]
fn a_collector_receives_the_spans_of_a_member() {
    operation::spans_arrive(FERROD.as_ref()).unwrap();
}

#[test]
fn slow_requests_are_named_in_the_log() {
    ferrod_tests::slow_requests::are_named_in_the_log(FERROD.as_ref()).unwrap();
}

/// covers: U-09, P-L-07
#[test]
fn thousands_of_leases_end_in_the_same_second() {
    upkeep::expiry(&upkeep::Options::default()).unwrap();
}

/// covers: U-10, D-23
#[test]
fn members_maintain_their_data_in_every_way_at_once() {
    upkeep::all_at_once(&upkeep::Options::default()).unwrap();
}
