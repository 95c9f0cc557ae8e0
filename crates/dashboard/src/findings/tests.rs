use serde_json::{Value, json};

use super::*;
use crate::answer::overview_json;
use crate::overview::{Alarm, Failure, FailureKind, Program};
use crate::report::Report;

const NOW: i64 = 1_000_010;
const SLOT: u64 = 50_000;

/// Three members, of which the first leads and has these fields in its report.
fn cluster(fields: &Value) -> Overview {
    let member = |id: u8| {
        let mut report = json!({"leader": "1", "is_disk_full": false, "quota_bytes": 1000, "committed": 9000, "applied": 9000,
            "flags": {"--max-txn-ops": "128"}, "supported_level": 5, "level": 5});
        for (name, value) in fields.as_object().unwrap().iter().filter(|_| id == 1) {
            report[name] = value.clone();
        }
        json!({"id": id.to_string(), "name": format!("m{id}"), "peer_urls": [format!("http://m{id}:2380")], 
            "client_urls": ["url"], "program": "ferrod", "report": report})
    };
    let overview = json!({"time": NOW, "slot_seconds": 20, "bounds_micros": [1000, 90_000, 900_000], "members": [member(1), member(2), member(3)]});
    serde_json::from_value(overview).unwrap()
}

fn healthy() -> Overview {
    cluster(&json!({}))
}

fn report(cluster: &mut Overview, member: usize) -> &mut Report {
    cluster.members[member].report.as_mut().unwrap()
}

fn failure(kind: FailureKind) -> Failure {
    Failure {
        endpoint: "http://x:2379".into(),
        kind,
        reason: "why".into(),
    }
}

/// Checks severity, id and member of all findings, and words in the texts of the first.
#[track_caller]
fn check(cluster: &Overview, expected: &str, words: &str) {
    let found = findings(cluster);
    let heads = found.iter().map(|it| {
        format!("{} {} {}", it.severity, it.id, it.member)
            .trim()
            .to_owned()
    });
    assert_eq!(heads.collect::<Vec<_>>().join(", "), expected, "{found:#?}");
    let text = found
        .first()
        .map(|it| format!("{} {}", it.summary, it.advice));
    assert!(
        text.unwrap_or_default().contains(words),
        "{words}: {found:#?}"
    );
}

fn slow(series: &str, slot: u64, bucket: u64, count: u64) -> Value {
    json!({"latencies": {"sync": [], series: [[slot, 0, 0, 100, bucket, count]]}})
}

fn prefix(used: u64, limit: u64) -> Value {
    json!({"quotas": {"prefixes": [{"rule": "/a/*/", "used_bytes": used, "limit_bytes": limit}]}})
}

fn shipping(name: &str, value: impl Serialize) -> Value {
    json!({"continuous_backup": {"is_shipping": true, "end_revision": 5, "max_lag_seconds": 60, name: value}})
}

#[test]
fn each_fault_in_a_report_is_one_finding() {
    #[rustfmt::skip]
    let cases = [
        (json!({"is_disk_full": true}), "problem disk-full m1", "add space"),
        (json!({"trouble": "it hangs; look at it"}), "problem not-serving m1", "it hangs. Look at it."),
        (json!({"leader": null}), "problem member-down m1", "cut off"),
        (json!({"differing_etcds": ["3"]}), "problem data-differ m3", "those of m1"),
        (json!({"autopilot": {"blocked": ["a_b", "m2 differs"]}}), "problem autopilot-blocked m1", "(a b). It says: m2 differs."),
        (json!({"autopilot": {"differences": ["m4 is listed"]}}), "warning members-differ", "m4 is listed"),
        (json!({"autopilot": {"replaced": [["a", "m2"]]}}), "warning replaced", "m2 was replaced"),
        (json!({"autopilot": {"replaced": [["a", "m2"], ["b", "m3"]]}}), "problem replaced", "m2, m3"),
        (json!({"neglected_revisions": 20_000}), "warning no-compaction", "20000"),
        (json!({"autopilot": {"file_error": "line 3"}}), "warning members-file m1", "line 3"),
        (json!({"is_disk_full": null}), "warning not-examined m1", "in part"),
        (json!({"db_used_bytes": 800}), "warning quota m1", "80%"),
        (json!({"quotas": {"memory_used_bytes": 9, "memory_quota_bytes": 10}}), "warning memory-quota m1", "90%"),
        (json!({"quotas": {"memory_used_bytes": 9, "memory_quota_bytes": 10, "memory_enforced_bytes": 10}}), "problem memory-quota m1", "90%"),
        (prefix(80, 100), "warning prefix-quota", "/a/*/ has used 80%"),
        (prefix(0, 501), "warning large-prefix-quota", "above half"),
        (json!({"quotas": {"rules": "/a/=5"}}), "warning differing-flags", "/a/=5 on m1; not set on m2, m3"),
        (json!({"flags": {"--max-txn-ops": "5"}}), "warning differing-flags", "128 on m2, m3; 5 on m1."),
        (json!({"quota_bytes": -1}), "warning differing-flags", "--quota-backend-bytes"),
        (json!({"supported_level": 6}), "warning held-level", "upgraded m2, m3"),
        (json!({"certificate_expires": NOW + 3 * 86_400}), "warning certificate m1", "in 3 days"),
        (json!({"certificate_expires": NOW - 7200}), "problem certificate m1", "2 hours ago"),
        (json!({"autopilot": {"voters": 5}}), "problem member-down", "5 voters, but the cluster has only m1, m2, m3"),
        (json!({"is_certificate_outdated": true}), "warning certificate m1", "cannot load"),
        (json!({"set_aside": ["/d/member.removed-1"]}), "warning set-aside m1", "/d/member.removed-1"),
        (json!({"backup_interval_seconds": 60, "last_backup": NOW - 600}), "warning backup m1", "10 minutes old"),
        (json!({"backup_interval_seconds": 60, "started_at": NOW, "backup_failures": 1}), "warning backup m1", "No scheduled"),
        (shipping("is_shipping", false), "warning backup", "--backup-url"),
        (shipping("error_cause", "denied"), "warning backup m1", "failing (denied)"),
        (shipping("unconfirmed_lines", 1), "warning backup m1", "nobody has confirmed"),
        (shipping("other_lines", 1), "warning backup m1", "another history"),
        (shipping("end_revision", 0), "warning backup m1", "cannot be restored yet"),
        (shipping("lag_seconds", 71), "warning backup m1", "last 71 s"),
        (json!({"applied": 3000}), "warning lag m1", "6000 entries"),
        (slow("sync", SLOT, 2, 3), "warning slow-disk m1", "90 ms"),
        (slow("replicate 1", SLOT, 2, 3), "warning slow-network m1", "90 ms"),
        (slow("apply", SLOT, 2, 3), "warning slow-apply m1", "90 ms"),
        (slow("commit", SLOT, 2, 3), "warning slow-commit", "90 ms"),
        (slow("queued", SLOT, 3, 3), "warning overload m1", "900 ms"),
        (slow("refused", SLOT, 1, 3), "warning overload m1", "103 in"),
    ];
    for (fields, expected, words) in cases {
        check(&cluster(&fields), expected, words);
    }
}

#[test]
fn what_is_normal_is_no_finding() {
    for fields in [
        json!({"field_of_a_later_release": 1}),
        json!({"db_used_bytes": 799, "db_bytes": 1000}),
        json!({"certificate_expires": NOW + 31 * 86_400}),
        json!({"backup_interval_seconds": 60, "started_at": NOW}),
        prefix(399, 500),
        prefix(5, 0),
        shipping("lag_seconds", 70),
        slow("sync", SLOT, 2, 2),
        slow("sync", SLOT - 15, 2, 50),
        slow("refused", SLOT - 3, 1, 1),
    ] {
        check(&cluster(&fields), "", "");
    }
}

#[test]
fn the_worst_comes_first_and_the_advice_fits_the_quorum() {
    let mut cluster = cluster(&slow("sync", SLOT, 2, 9));
    cluster.members[2].report = None;
    check(
        &cluster,
        "problem member-down m3, warning slow-disk m1",
        "member remove 3",
    );
    cluster.members[1].report = None;
    cluster.alarms.push(Alarm {
        member: "2".into(),
        kind: "NOSPACE".into(),
    });
    let all = "problem no-quorum, problem alarm m2, problem member-down m2, problem member-down m3, warning slow-disk m1";
    check(&cluster, all, "--force-new-cluster");
    assert!(!findings(&cluster)[2].advice.contains("remove"));
    report(&mut cluster, 0).autopilot = Some(Default::default());
    check(&cluster, all, "recover --endpoints=http://m1:2380");
    cluster.members[1].failure = Some(failure(FailureKind::Waiting));
    check(&cluster, all, "volumes are mounted");
    cluster
        .members
        .iter_mut()
        .for_each(|member| member.client_urls.clear());
    check(&cluster, all, "This new cluster");
}

#[test]
fn an_alarm_whose_cause_is_gone_only_needs_disarming() {
    for (used, words) in [(700, "Delete keys"), (100, "room again")] {
        let mut cluster = cluster(&json!({"db_used_bytes": used}));
        cluster.alarms.push(Alarm {
            member: "2".into(),
            kind: "NOSPACE".into(),
        });
        check(&cluster, "problem alarm m2", words);
    }
}

#[test]
fn a_quorum_needs_a_leader_and_voters() {
    let mut cluster = healthy();
    cluster.members[2].is_learner = true;
    check(&cluster, "warning even-voters", "2 voters");
    cluster.members[1].report = None;
    check(
        &cluster,
        "problem no-quorum, problem member-down m2",
        "1 of 2",
    );
    let mut cluster = healthy();
    (0..3).for_each(|member| report(&mut cluster, member).leader = None);
    check(&cluster, "problem no-quorum", "An election");
}

#[test]
fn what_was_not_examined_is_not_healthy() {
    let mut nothing = Overview::default();
    check(&nothing, "problem not-examined", "nothing is known");
    nothing.other_endpoints.push(failure(FailureKind::Waiting));
    check(&nothing, "problem no-quorum", "It says: why.");

    let mut cluster = healthy();
    let etcd = &mut cluster.members[2];
    (etcd.report, etcd.program, etcd.is_connected) = (None, Program::Etcd, true);
    check(&cluster, "warning not-examined m3", "runs etcd");
    cluster.members[2].failure = Some(failure(FailureKind::NoAnswer));
    check(&cluster, "problem not-examined m3", "http://x:2379: why");
    cluster.members[2].program = Program::Ferrod;
    check(&cluster, "problem member-down m3", "does not answer");
    cluster.members[2].failure = None;
    check(&cluster, "warning not-examined m3", "in time");

    let mut cluster = healthy();
    cluster.list_error = Some("denied".into());
    check(&cluster, "problem not-examined", "denied");
}

#[test]
fn a_report_that_was_taken_later_proves_no_lag() {
    let mut cluster = cluster(&json!({"committed": 90_000, "applied": 90_000}));
    report(&mut cluster, 0).round = 1;
    check(&cluster, "", "");
}

#[test]
fn slots_that_the_page_has_are_judged_but_not_sent() {
    let cluster = cluster(&json!({"latencies": {"sync": [[SLOT - 1, 0, 2, 9], [SLOT, 0, 0, 1]]}}));
    let answer: Value = serde_json::from_slice(&overview_json(cluster, SLOT - 1, None)).unwrap();
    assert_eq!(answer["findings"][0]["id"], "slow-disk");
    assert_eq!(
        answer["members"][0]["report"]["latencies"]["sync"],
        json!([[SLOT, 0, 0, 1]])
    );
}

#[test]
fn absurd_numbers_cause_no_panic() {
    let max = u64::MAX;
    let mut cluster = cluster(
        &json!({"latencies": {"sync": [[], [max, max, max, max, max, max, 0, max, 1]]}, "db_used_bytes": max,
        "certificate_expires": i64::MIN, "backup_interval_seconds": max, "last_backup": i64::MAX, "trouble": "; ü"}),
    );
    for time in [i64::MIN, 0, i64::MAX] {
        cluster.time = time;
        assert_eq!(findings(&cluster)[0].id, FindingId::NotServing);
    }
}
