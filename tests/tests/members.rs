//! End-to-end tests that need only ferrod. `cargo xtask e2e` runs longer ones, and comparisons with
//! etcd.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::time::Duration;

use ferrod_tests::harness::{Program, Setup};
use ferrod_tests::{
    answers, authorization, backups, bad_input, corruption_check, crash, damage, dashboard,
    directories, discovery, failover, gateway, large_responses, life_cycle, limits, locks, metrics,
    operation, proxies, starting, stopping, three_members, tls, tools, unix_sockets, upgrade,
    upkeep,
};

const FERROD: &str = env!("CARGO_BIN_EXE_ferrod-under-test");
const FERROCTL: &str = env!("CARGO_BIN_EXE_ferroctl-under-test");

/// covers: P-01, P-KV-01, P-KV-03, P-KV-04
#[test]
fn a_killed_member_loses_nothing() {
    let options = crash::Options {
        rounds: 12,
        subject: Some(FERROD.into()),
        ..Default::default()
    };
    crash::run(&options).unwrap();
}

/// covers: P-01, P-KV-01, P-KV-03, P-KV-04
#[test]
#[ignore = "an hour: thousands of kills"]
fn a_member_killed_thousands_of_times_loses_nothing() {
    for seed in 2..12 {
        let subject = Some(FERROD.into());
        let options = crash::Options {
            rounds: 500,
            seed,
            subject,
            ..Default::default()
        };
        crash::run(&options).unwrap();
    }
}

/// covers: P-A-09, U-03, U-04, U-06
#[test]
fn bad_input_is_refused_with_a_reason() {
    let options = bad_input::Options {
        subject: Some(FERROD.into()),
        ..Default::default()
    };
    bad_input::run(&options).unwrap();
}

/// covers: P-A-01, P-A-03, P-A-05, S-05, S-06, S-07, R-064
#[test]
fn every_call_needs_its_rights() {
    authorization::matrix(FERROD.as_ref()).unwrap();
}

/// covers: P-A-02, S-08
#[test]
fn rights_change_while_they_are_used() {
    authorization::on_one_member(FERROD.as_ref()).unwrap();
    authorization::on_three_members(FERROD.as_ref()).unwrap();
}

/// covers: P-A-07
#[test]
fn a_revoked_right_ends_watches() {
    authorization::revoked(FERROD.as_ref()).unwrap();
}

/// covers: P-A-06, S-07
#[test]
fn tokens_end() {
    authorization::simple(FERROD.as_ref()).unwrap();
    authorization::signed(FERROD.as_ref()).unwrap();
}

#[test]
fn a_right_password_is_not_called_wrong_without_a_leader() {
    authorization::without_leader(FERROD.as_ref()).unwrap();
}

#[test]
fn the_audit_log_tells_who_was_refused() {
    authorization::audited(FERROD.as_ref()).unwrap();
}

/// covers: P-A-04, S-10, R-056
#[test]
fn passwords_and_tokens_are_nowhere_in_the_clear() {
    authorization::secrets(FERROD.as_ref()).unwrap();
}

/// covers: S-09
#[test]
fn guessed_passwords_disturb_no_others() {
    authorization::guessing(FERROD.as_ref()).unwrap();
}

/// covers: S-09
#[test]
fn only_administrators_have_passwords_hashed() {
    authorization::hashing(FERROD.as_ref()).unwrap();
}

/// covers: P-B-02
#[test]
fn the_leader_writes_backups() {
    backups::written_by_the_leader(FERROD.as_ref()).unwrap();
}

/// covers: D-26
#[test]
fn tools_back_up_a_stopped_member() {
    tools::of_stopped_member(FERROD.as_ref(), FERROCTL.as_ref()).unwrap();
}

/// covers: D-26
#[test]
fn tools_back_up_a_member_without_majority() {
    tools::of_last_survivor(FERROD.as_ref(), FERROCTL.as_ref()).unwrap();
}

/// covers: U-18
#[test]
fn tools_work_on_volumes_of_another_user() {
    tools::on_volumes(FERROD.as_ref(), FERROCTL.as_ref()).unwrap();
}

#[test]
fn tools_show_sums_that_add_up() {
    tools::tree_adds_up(FERROD.as_ref(), FERROCTL.as_ref()).unwrap();
}

#[test]
fn tools_and_logs_say_why_tls_is_refused() {
    tools::tls_refusals(FERROD.as_ref(), FERROCTL.as_ref()).unwrap();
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

/// Each revision is a watch response of its own, no message is too long for its client, and
/// streamed ranges are sorted.
#[test]
fn answers_are_cut_and_sorted_as_clients_expect() {
    answers::run(FERROD.as_ref()).unwrap();
}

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

/// covers: D-13
#[test]
fn idle_connections_do_not_end_a_member() {
    limits::idle_connections(FERROD.as_ref()).unwrap();
}

/// covers: U-05
#[test]
fn silent_connections_do_not_stop_monitoring() {
    limits::silent_monitoring(FERROD.as_ref()).unwrap();
}

/// covers: P-A-08, T-05
#[test]
fn certificates_are_renewed_under_load() {
    tls::renewal(FERROD.as_ref()).unwrap();
}

/// covers: U-05
#[test]
fn clients_without_a_handshake_disturb_no_others() {
    tls::silent_clients(FERROD.as_ref()).unwrap();
}

/// covers: P-A-08, S-02, T-05
#[test]
fn members_speak_tls_with_each_other() {
    tls::between_members(FERROD.as_ref()).unwrap();
}

/// covers: P-A-08, S-02
#[test]
fn the_owner_of_an_old_certificate_cannot_issue_others() {
    tls::forged_certificates(FERROD.as_ref()).unwrap();
}

#[test]
fn members_make_their_own_certificates() {
    tls::made_by_members(FERROD.as_ref()).unwrap();
}

#[test]
fn unusable_certificates_are_explained() {
    tls::unusable_files(FERROD.as_ref()).unwrap();
}

#[test]
fn one_address_serves_clients_with_tls_and_without() {
    tls::both_on_one_address(FERROD.as_ref()).unwrap();
}

#[test]
fn pages_are_served_over_https() {
    tls::pages(FERROD.as_ref()).unwrap();
}

/// covers: D-12
#[test]
fn a_compaction_makes_room_under_the_quota() {
    limits::old_versions(FERROD.as_ref()).unwrap();
}

/// covers: D-12
#[test]
fn the_smallest_quota_leaves_room_for_some_keys() {
    limits::smallest_quota(FERROD.as_ref()).unwrap();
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
fn the_json_gateway_answers_as_that_of_etcd() {
    gateway::compare("ferrod", FERROD.into()).unwrap();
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

/// covers: S-12, S-15, S-16
#[test]
fn flags_close_every_way_to_the_keys() {
    ferrod_tests::protection::http_flags(FERROD.as_ref()).unwrap();
    ferrod_tests::protection::no_flag_is_forgotten(FERROD.as_ref()).unwrap();
}

/// covers: S-01, S-02, S-15
#[test]
fn flags_for_tls_have_their_effect_on_every_port() {
    ferrod_tests::protection::tls_flags(FERROD.as_ref()).unwrap();
}

/// covers: S-15
#[test]
fn a_restriction_without_effect_is_refused() {
    ferrod_tests::protection::restrictions_without_effect(FERROD.as_ref()).unwrap();
}

/// covers: P-A-05
#[test]
fn a_common_name_neither_helps_nor_hinders_over_http() {
    ferrod_tests::protection::common_names_give_no_rights(FERROD.as_ref()).unwrap();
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
fn slow_requests_are_named_in_the_log() {
    ferrod_tests::slow_requests::are_named_in_the_log(FERROD.as_ref()).unwrap();
}

/// `e2e amplification` has all requests, at a larger size.
/// covers: U-15
#[test]
fn large_requests_cost_little_more_than_their_size() {
    let only = [
        "gRPC header",
        "long path",
        "long host",
        "/v3/kv/range ",
        "KV/Txn Many",
        "/readyz",
    ];
    let options = ferrod_tests::amplification::Options {
        bytes: 100_000,
        only: only.map(String::from).into(),
        time: false,
        subject: Some(FERROD.into()),
    };
    assert!(ferrod_tests::amplification::large_requests(&options).unwrap() > 100);
}

/// covers: U-14
#[test]
fn unread_responses_of_many_connections_are_bounded() {
    use ferrod_tests::amplification::{Unread, unread_responses};
    unread_responses(FERROD, Unread::TxnThatReads).unwrap();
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
#[ignore = "shows an open fault now and then: with a small quota, NOSPACE can come before the compaction"]
fn v2_and_kv_writers_never_fill_the_quota() {
    directories::writers_go_on(FERROD.as_ref()).unwrap();
}

/// covers: U-16
#[test]
#[ignore = "shows an open fault now and then: with a small quota, NOSPACE can come before the compaction"]
fn v2_writers_drop_no_history_of_v3_keys() {
    directories::v3_history_stays(FERROD.as_ref()).unwrap();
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

#[test]
fn members_and_clients_meet_at_unix_sockets() {
    unix_sockets::run(FERROD.as_ref()).unwrap();
}

#[test]
fn members_find_each_other_by_dns() {
    discovery::members(FERROD.as_ref()).unwrap();
}

#[test]
fn members_find_each_other_by_a_discovery_service() {
    discovery::by_service(FERROD.as_ref(), FERROD.as_ref()).unwrap();
}

/// covers: U-09, P-L-07
#[test]
fn thousands_of_leases_end_in_the_same_second() {
    upkeep::expiry(&upkeep_options()).unwrap();
}

/// covers: U-10, D-23
#[test]
fn members_maintain_their_data_in_every_way_at_once() {
    upkeep::all_at_once(&upkeep_options()).unwrap();
}

fn upkeep_options() -> upkeep::Options {
    upkeep::Options {
        subject: Some(FERROD.into()),
        ..Default::default()
    }
}

#[test]
fn a_gateway_connects_clients_with_members_that_run() {
    proxies::gateway(FERROD.as_ref()).unwrap();
}

#[test]
fn a_proxy_changes_nothing_but_the_namespace() {
    proxies::grpc_proxy(FERROD.as_ref()).unwrap();
}

/// covers: S-15
#[test]
fn settings_of_a_proxy_protect_or_are_refused() {
    proxies::refuses_useless_settings(FERROD.as_ref()).unwrap();
    proxies::applies_its_settings(FERROD.as_ref()).unwrap();
}

#[test]
fn clients_of_a_proxy_share_watches() {
    proxies::shared_watches(FERROD.as_ref()).unwrap();
}

#[test]
fn a_client_that_reads_nothing_delays_no_other_behind_a_proxy() {
    proxies::unread_watches(FERROD.as_ref()).unwrap();
    proxies::unread_reads(FERROD.as_ref()).unwrap();
}

/// covers: P-W-05
#[test]
fn a_proxy_encrypts_and_hides_lost_members() {
    proxies::watches_and_certificates(FERROD.as_ref()).unwrap();
}

/// covers: P-KV-01, P-KV-03, P-A-09, P-W-11
#[test]
fn three_members_agree_and_survive_the_loss_of_one() {
    three_members::run(FERROD.as_ref()).unwrap();
}

/// covers: P-KV-03, P-KV-08
#[test]
fn a_follower_loses_no_write_when_its_connections_break() {
    failover::broken_link::loses_no_write(FERROD.as_ref()).unwrap();
}

/// The long election timeout keeps a busy machine from causing an election.
///
/// covers: N-15
#[test]
fn reset_connections_depose_no_leader() {
    let options = failover::resets::Options {
        resets: 10,
        election_timeout: 3000,
        subject: Some(FERROD.into()),
    };
    failover::resets::run(&options).unwrap();
}

/// covers: N-16
#[test]
fn a_request_that_was_given_up_is_never_sent() {
    failover::given_up::is_never_sent(FERROD.as_ref()).unwrap();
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

/// covers: P-L-04
#[test]
fn a_lease_renewed_at_a_follower_survives_a_vanished_leader() {
    failover::leases::survive_a_vanished_leader(FERROD.as_ref()).unwrap();
}

#[test]
fn three_members_agree_with_the_shortest_times() {
    three_members::with_the_shortest_times(FERROD.as_ref()).unwrap();
}

/// covers: N-03
#[test]
fn a_member_that_cannot_be_called_counts() {
    three_members::a_member_that_cannot_be_called_counts(FERROD.as_ref()).unwrap();
}

/// covers: N-10
#[test]
fn large_entries_cross_slow_links() {
    three_members::large_entries_cross_slow_links(FERROD.as_ref()).unwrap();
}

/// covers: D-02, D-03, D-06, D-18, P-KV-03, P-KV-06, P-M-02, P-M-05
#[test]
fn damaged_members_heal_from_the_others() {
    let options = damage::Options {
        subject: Some(FERROD.into()),
        ..Default::default()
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

#[path = "../../crates/client/examples/lock.rs"]
#[expect(dead_code, reason = "`main` is for `cargo run --example lock`")]
mod lock;

#[path = "../../crates/client/examples/election.rs"]
#[expect(dead_code, reason = "`main` is for `cargo run --example election`")]
mod election;

#[path = "../../crates/client/examples/fencing.rs"]
#[expect(dead_code, reason = "`main` is for `cargo run --example fencing`")]
mod fencing;

#[path = "../../crates/client/examples/lease.rs"]
#[expect(dead_code, reason = "`main` is for `cargo run --example lease`")]
mod lease;

#[path = "../../crates/client/examples/tls.rs"]
#[expect(dead_code, reason = "`main` is for `cargo run --example tls`")]
mod tls_example;

#[path = "../../crates/client/examples/txn.rs"]
#[expect(dead_code, reason = "`main` is for `cargo run --example txn`")]
mod txn;

/// The client's examples need a server, so they run here.
///
/// covers: P-K-02, P-K-03
#[test]
fn the_examples_of_the_client_work() {
    let dir = tempfile::tempdir().unwrap();
    let setup = Setup::new(FERROD, dir.path()).unwrap();
    let member = setup.start().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    runtime.unwrap().block_on(async {
        lock::run(&setup.endpoint()).await.unwrap();
        election::run(&setup.endpoint()).await.unwrap();
        fencing::run(&setup.endpoint()).await.unwrap();
        lease::run(&setup.endpoint()).await.unwrap();
        txn::run(&setup.endpoint()).await.unwrap();
    });
    member.stop().unwrap();
}

#[test]
fn the_example_of_the_client_with_tls_works() {
    tls::example(FERROD.as_ref(), tls_example::run).unwrap();
}

/// covers: P-K-01, P-K-04
#[test]
fn the_lock_and_election_services_work() {
    let dir = tempfile::tempdir().unwrap();
    let member = Setup::new(FERROD, dir.path()).unwrap().start().unwrap();
    locks::check(&member.setup().endpoint()).unwrap();
    member.stop().unwrap();
}

/// Runs a command of etcdctl or etcdutl. Returns its exit code and its output.
fn ctl(words: &[&str]) -> (u8, String) {
    let (mut output, mut errors) = (Vec::new(), Vec::new());
    let terminal = ferrod_ctl::Terminal::new(std::io::empty(), &mut output, &mut errors);
    let words = words.iter().map(Into::into);
    let code = ferrod_ctl::run(words, ferrod_ctl::Environment::default(), terminal);
    let text = [output, errors].concat();
    (code, String::from_utf8(text).unwrap())
}

#[test]
fn the_files_of_a_stopped_member_are_hashed_and_defragmented() {
    let dir = tempfile::tempdir().unwrap();
    let setup = Setup::new(FERROD, dir.path()).unwrap();
    let data_dir = setup.data_dir();
    let (endpoint, data_dir) = (setup.endpoint(), data_dir.to_str().unwrap());
    let member = setup.start().unwrap();
    for number in 0..300 {
        let (key, value) = (format!("key{}", number % 40), "x".repeat(5000));
        let (code, text) = ctl(&["etcdctl", "--endpoints", &endpoint, "put", &key, &value]);
        assert_eq!((code, text.as_str()), (0, "OK\n"));
    }
    let online = || ctl(&["etcdctl", "--endpoints", &endpoint, "endpoint", "hashkv"]).1;
    let wanted = online();
    let backup = dir.path().join("backup.db");
    let backup = backup.to_str().unwrap();
    let save = [
        "etcdctl",
        "--endpoints",
        &endpoint,
        "snapshot",
        "save",
        backup,
    ];
    assert_eq!(ctl(&save).0, 0);
    let (code, refusal) = ctl(&["etcdutl", "defrag", "--data-dir", data_dir, "--timeout=1ms"]);
    assert!(
        code == 1 && refusal.contains("stop the member first"),
        "{refusal}"
    );
    member.stop().unwrap();

    let offline = || ctl(&["etcdutl", "hashkv", data_dir]).1;
    let hash = offline();
    assert_eq!(
        format!("{endpoint}, {hash}"),
        wanted.trim_end().to_owned() + ", -1\n"
    );
    let (code, text) = ctl(&["etcdctl", "defrag", "--data-dir", data_dir]);
    assert!(
        code == 0 && text.contains("finished defragmenting directory"),
        "{text}"
    );
    assert_eq!(offline(), hash);
    assert_eq!(ctl(&["etcdutl", "hashkv", backup]).1, hash);
    let member = setup.start().unwrap();
    assert_eq!(online(), wanted);
    member.stop().unwrap();
}

#[test]
fn keys_are_listed_as_directories() {
    let dir = tempfile::tempdir().unwrap();
    let setup = Setup::new(FERROD, dir.path()).unwrap();
    let endpoint = setup.endpoint();
    let member = setup.start().unwrap();
    let ferroctl = |words: &[&str]| {
        let words = [&["ferroctl", "--endpoints", &endpoint], words].concat();
        let (code, text) = ctl(&words);
        assert_eq!(code, 0, "{text}");
        text
    };
    for number in 0..300 {
        ferroctl(&["put", &format!("/app/shop/{number:03}"), "12345"]);
    }
    for key in ["/app/name", "/app/shop", "plain", "/app/a\u{1b}[2J/x"] {
        ferroctl(&["put", key, "v"]);
    }
    let listed = ferroctl(&["ls", "/app"]);
    let expected = [
        "         1       13 B  a\\u{1b}[2J/",
        "                       name",
        "                       shop",
        "       300    ~5.4 kB  shop/",
    ];
    assert_eq!(listed.lines().collect::<Vec<_>>(), expected);
    let drawn = ferroctl(&["tree", "--depth=3", "--limit=2", "/app/shop"]);
    let expected = "/app/shop/  300 keys, ~5.4 kB\n├── 000\n├── 001\n└── …\n";
    assert_eq!(drawn, expected);
    assert!(ferroctl(&["top"]).contains("leader"));
    member.stop().unwrap();
}

/// Each member shows the state and the latencies of all others, and which member does not answer.
#[test]
fn members_report_to_the_dashboard() {
    dashboard::members_report(FERROD.as_ref()).unwrap();
}

/// covers: U-13
#[test]
fn a_short_transaction_cannot_exhaust_the_members() {
    large_responses::are_refused_on_all_members_alike(FERROD.as_ref()).unwrap();
}

/// covers: U-13
#[test]
fn unread_responses_to_writes_are_bounded() {
    large_responses::that_are_not_read_are_bounded(FERROD.as_ref()).unwrap();
}

/// covers: M-11
#[test]
fn members_that_join_or_recover_after_a_restore_have_the_backup() {
    let steps = "auth-on:0,backup:0,restore-on-one:0,add-voter:0,add-learner:1,lose-database:0,damage-database:1,restore-on-all:0,damage-database:2";
    life_cycle::replay(&Program::new(FERROD), steps).unwrap();
}

/// The odd member has no data, a raised revision, and another backup.
///
/// covers: M-12
#[test]
fn a_member_that_begins_with_other_data_is_refused() {
    let steps = "restore-unequally:0,restore-unequally:4,backup:0,restore-unequally:8";
    life_cycle::replay(&Program::new(FERROD), steps).unwrap();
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
