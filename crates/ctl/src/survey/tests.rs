use ferrod_client::proto::{Member, MemberListResponse, ResponseHeader, StatusResponse};
use ferrod_dashboard::internal::findings;
use tokio::time::Instant;

use super::*;
use crate::sample::Sample;

fn silent(id: u64) -> Answers {
    Answers {
        endpoint: format!("m{id}:2379"),
        error: Some("refused".into()),
        ..Answers::default()
    }
}

/// One of three etcd members, which refuses calls. It is connected to the second.
fn without_login(id: u64, more_metrics: &str) -> Answers {
    let known = [1, 2, 3]
        .map(|peer| format!("etcd_network_known_peers{{Remote=\"{peer}\"}} 1\n"))
        .concat();
    let metrics = format!(
        "etcd_server_id{{server_id=\"{id}\"}} 1\netcd_server_has_leader 1\netcd_network_active_peers{{Remote=\"2\"}} 1\n{known}{more_metrics}"
    );
    Answers {
        metrics: Some(Sample::parse(&metrics, Instant::now())),
        health: Some(Ok(())),
        ..silent(id)
    }
}

fn etcd(cluster_id: u64, member_id: u64) -> Answers {
    let member = |id| Member {
        id,
        name: format!("m{id}"),
        client_urls: vec![format!("http://m{id}:2379")],
        peer_urls: vec![format!("http://m{id}:2380")],
        is_learner: false,
    };
    let header = Some(ResponseHeader {
        cluster_id,
        member_id,
        ..ResponseHeader::default()
    });
    Answers {
        status: Some(StatusResponse {
            header,
            leader: 1,
            ..StatusResponse::default()
        }),
        list: Some(MemberListResponse {
            header,
            members: (1..=3).map(member).collect(),
        }),
        error: None,
        ..without_login(member_id, "")
    }
}

fn found<const N: usize>(answers: [Answers; N]) -> String {
    let all = findings(&Survey::of(answers.into()).overview);
    let lines = all
        .iter()
        .map(|it| format!("{} {}", it.id, it.member).trim().to_owned());
    lines.collect::<Vec<_>>().join(", ")
}

fn ill(reason: &str, answers: Answers) -> Answers {
    Answers {
        health: Some(Err(reason.into())),
        ..answers
    }
}

#[test]
fn each_member_is_asked_once() {
    let visits = [etcd(7, 1), silent(2)].map(|answers| Visit::of(0, &answers));
    assert_eq!(merge::unvisited(&visits), ["http://m3:2379"]);
}

#[test]
fn endpoints_are_told_from_members() {
    let beside_two = |third| found([etcd(7, 1), etcd(7, 2), third]);
    assert_eq!(beside_two(etcd(7, 3)), "");
    assert_eq!(beside_two(silent(3)), "member-down m3");
    assert_eq!(
        beside_two(ill("WAITING: empty", silent(3))),
        "member-down m3"
    );
    assert_eq!(
        beside_two(ill("WAITING: empty", silent(4))),
        "member-down m3, waiting"
    );
    assert_eq!(beside_two(silent(4)), "member-down m3, endpoint-down");
    assert_eq!(beside_two(etcd(8, 3)), "foreign-endpoint, member-down m3");
    assert_eq!(beside_two(ill("RANGE ERROR", etcd(7, 3))), "not-serving m3");
}

#[test]
fn pages_replace_the_calls_that_need_a_login() {
    let member = |id| without_login(id, "");
    assert_eq!(found([1, 2, 3].map(member)), "");
    assert_eq!(found([member(1)]), "member-down 3, not-examined 2");
    assert_eq!(
        found([1, 2, 3].map(|id| ill("ALARM NOSPACE", member(id)))),
        "alarm"
    );
    assert!(found([ill("RAFT NO LEADER", member(1))]).starts_with("no-quorum"));
    let slow = "etcd_disk_wal_fsync_duration_seconds_count 200\netcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.064\"} 200";
    let all = [
        member(1),
        without_login(2, slow),
        without_login(3, "ferrod_disk_full 1"),
    ];
    assert_eq!(found(all), "disk-full 3, slow-disk 2");
}

#[test]
fn calls_alone_are_half_an_examination() {
    let mut first = Answers {
        metrics: None,
        ..etcd(7, 1)
    };
    first.status.as_mut().unwrap().errors = vec!["memberID:2  alarm:CORRUPT ".into()];
    assert_eq!(
        found([first, etcd(7, 2), etcd(7, 3)]),
        "alarm m2, not-examined m1"
    );
}

#[test]
fn a_second_url_completes_the_examination() {
    let calls = Answers {
        metrics: None,
        ..etcd(7, 1)
    };
    assert_eq!(
        found([calls, without_login(1, ""), etcd(7, 2), etcd(7, 3)]),
        ""
    );
}

#[test]
fn calls_go_to_the_first_member_that_serves() {
    let survey = Survey::of(vec![
        silent(1),
        ill("RAFT NO LEADER", etcd(7, 2)),
        etcd(7, 3),
    ]);
    assert_eq!(survey.best_endpoint(), Some("m3:2379"));
}
