//! HTTP/2 itself, and the interfaces beside gRPC.

use ferrod_tests::{dashboard, directories, gateway};

use crate::FERROD;

#[test]
fn the_json_gateway_answers_as_that_of_etcd() {
    gateway::compare("ferrod", (*FERROD).into()).unwrap();
}

#[test]
fn browsers_use_the_json_gateway() {
    gateway::web_sockets(FERROD.as_ref()).unwrap();
}

/// covers: R-058, S-12
#[test]
fn hostile_json_requests_disturb_no_others() {
    gateway::hostile_requests(FERROD.as_ref()).unwrap();
}

/// covers: U-12
#[test]
fn timeouts_of_clients_end_their_calls() {
    ferrod_tests::transport::timeouts(FERROD.as_ref()).unwrap();
}

#[test]
fn compressed_calls_get_compressed_responses() {
    ferrod_tests::transport::compression(FERROD.as_ref()).unwrap();
}

#[test]
fn an_early_answer_resets_no_request() {
    ferrod_tests::transport::early_answers(FERROD.as_ref()).unwrap();
}

#[test]
fn requests_may_be_as_lax_as_for_go() {
    ferrod_tests::transport::lax_requests(FERROD.as_ref()).unwrap();
}

#[test]
fn the_v2_api_answers_as_in_etcd_3_4() {
    directories::as_recorded(FERROD.as_ref()).unwrap();
}

/// covers: U-17
#[test]
fn v2_ttls_go_on_with_another_leader_and_leave_no_lease() {
    directories::ttls(FERROD.as_ref()).unwrap();
}

/// covers: U-16
#[test]
fn v2_and_kv_writers_never_fill_the_quota() {
    directories::writers_go_on(FERROD.as_ref()).unwrap();
}

/// covers: U-16
#[test]
fn v2_writers_drop_no_history_of_v3_keys() {
    directories::v3_history_stays(FERROD.as_ref()).unwrap();
}

/// covers: U-16
#[test]
fn v2_writers_clear_an_alarm_from_before_a_restart() {
    directories::an_old_alarm_is_cleared(FERROD.as_ref()).unwrap();
}

/// covers: U-16
#[test]
fn v2_and_kv_compact_nothing_for_a_stranger() {
    directories::a_stranger_compacts_nothing(FERROD.as_ref()).unwrap();
}

#[test]
fn v2_limits_count_the_right_sizes() {
    directories::limits(FERROD.as_ref()).unwrap();
}

/// covers: P-A-09
#[test]
fn bad_http_requests_change_nothing() {
    directories::bad_requests(FERROD.as_ref()).unwrap();
}

/// Each member shows the state and the latencies of all others, and which member does not answer.
#[test]
fn members_report_to_the_dashboard() {
    dashboard::members_report(FERROD.as_ref()).unwrap();
}

#[test]
fn every_dashboard_shows_the_continuous_backup() {
    dashboard::backup_report(FERROD.as_ref()).unwrap();
}
