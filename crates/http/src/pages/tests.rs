use std::collections::BTreeMap;
use std::io::Read;

use ferrod_config::WebConfig;
use ferrod_metrics::MetricsOptions;
use ferrod_metrics::internal::Outage;
use http::HeaderMap;
use http_body_util::BodyExt;

use super::*;
use crate::{AlarmKind, Consistency, RaftStatus};

/// A member with the state that a test needs.
#[derive(Debug, Clone)]
struct Member {
    has_leader: bool,
    is_learner: bool,
    alarms: Vec<AlarmKind>,
    serializable: Result<(), String>,
    linearizable: Result<(), String>,
    versions: Option<String>,
    recovery_reason: Option<String>,
    disk_trouble: Option<String>,
    outage: Option<Outage>,
}

impl Member {
    fn healthy() -> Member {
        Member {
            has_leader: true,
            is_learner: false,
            alarms: Vec::new(),
            serializable: Ok(()),
            linearizable: Ok(()),
            versions: Some("3.7.0".to_owned()),
            recovery_reason: None,
            disk_trouble: None,
            outage: None,
        }
    }
}

impl Probe for Member {
    fn has_leader(&self) -> bool {
        self.has_leader
    }

    fn is_learner(&self) -> bool {
        self.is_learner
    }

    fn recovery_reason(&self) -> Option<String> {
        self.recovery_reason.clone()
    }

    fn disk_trouble(&self) -> Option<String> {
        self.disk_trouble.clone()
    }

    fn has_outage(&self, outage: Outage) -> bool {
        self.outage == Some(outage)
    }

    fn alarms(&self) -> Vec<AlarmKind> {
        self.alarms.clone()
    }

    async fn read(&self, consistency: Consistency) -> Result<(), String> {
        match consistency {
            Consistency::Serializable => self.serializable.clone(),
            Consistency::Linearizable => self.linearizable.clone(),
        }
    }

    fn cluster_version(&self) -> Option<String> {
        self.versions.clone()
    }

    fn storage_version(&self) -> Option<String> {
        self.versions.clone()
    }

    async fn raft_status(&self) -> RaftStatus {
        RaftStatus {
            id: 0xa,
            term: 2,
            vote: 0xa,
            commit: 9,
            lead: 0xa,
            raft_state: "StateLeader",
            applied: 8,
            progress: BTreeMap::from([(0xa, (9, 10))]),
            lead_transferee: 0,
        }
    }

    fn refresh(&self, metrics: &Metrics) {
        metrics.mvcc.current_revision.set(17);
    }
}

/// Status, headers and body, for comparisons.
struct Seen {
    status: u16,
    headers: HeaderMap,
    body: Vec<u8>,
}

impl Seen {
    fn text(&self) -> &str {
        std::str::from_utf8(&self.body).unwrap()
    }

    fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(|value| value.to_str().unwrap())
    }
}

fn pages(member: Member, hosts: &[&str], origins: &[&str]) -> Pages<Member> {
    let words = |words: &[&str]| words.iter().map(|&word| word.to_owned()).collect();
    let web = WebConfig {
        cors: words(origins),
        host_whitelist: words(hosts),
        gateway: true,
        profiles: true,
        v2: true,
    };
    let metrics = Arc::new(Metrics::new(MetricsOptions::default()));
    Pages::new(member, metrics, Access::new(&web), web.profiles)
}

fn ask(
    pages: &Pages<Member>,
    page_set: PageSet,
    method: &str,
    target: &str,
    headers: &[(&str, &str)],
) -> Seen {
    let mut request = Request::builder().method(method).uri(target);
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    let request = request.body(()).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = { runtime }.build().unwrap();
    runtime.block_on(async {
        let (parts, body) = pages.answer(page_set, &request).await.into_parts();
        Seen {
            status: parts.status.as_u16(),
            headers: parts.headers,
            body: body.collect().await.unwrap().to_bytes().to_vec(),
        }
    })
}

fn get(member: Member, target: &str) -> (u16, String) {
    let seen = ask(
        &pages(member, &["*"], &["*"]),
        PageSet::Clients,
        "GET",
        target,
        &[],
    );
    (seen.status, seen.text().to_owned())
}

const PLAIN: &str = "text/plain; charset=utf-8";

#[test]
fn version_shows_three_versions() {
    assert_eq!(
        get(Member::healthy(), "/version"),
        (
            200,
            r#"{"etcdserver":"3.7.4","etcdcluster":"3.7.0","storage":"3.7.0"}"#.to_owned()
        )
    );
    let young = Member {
        versions: None,
        ..Member::healthy()
    };
    assert_eq!(
        get(young, "/version").1,
        r#"{"etcdserver":"3.7.4","etcdcluster":"not_decided","storage":"unknown"}"#
    );
}

#[test]
fn health_shows_the_first_problem() {
    let healthy = Member::healthy();
    let good = (200, r#"{"health":"true","reason":""}"#.to_owned());
    let bad = |reason: &str| {
        (
            503,
            format!("{{\"health\":\"false\",\"reason\":\"{reason}\"}}\n"),
        )
    };
    assert_eq!(get(healthy.clone(), "/health"), good);

    let full = Member {
        alarms: vec![AlarmKind::NoSpace],
        ..healthy.clone()
    };
    assert_eq!(get(full.clone(), "/health"), bad("ALARM NOSPACE"));
    assert_eq!(
        get(full.clone(), "/health?exclude=CORRUPT&exclude="),
        bad("ALARM NOSPACE")
    );
    assert_eq!(get(full, "/health?exclude=CORRUPT&exclude=NOSPACE"), good);

    let both = Member {
        alarms: vec![AlarmKind::NoSpace, AlarmKind::Corrupt],
        ..healthy.clone()
    };
    assert_eq!(get(both, "/health"), bad("ALARM CORRUPT"));

    for (outage, name) in [
        (Outage::NotCommitting, "NOT COMMITTING"),
        (Outage::NotApplying, "NOT APPLYING"),
        (Outage::Starting, "STARTING"),
    ] {
        let waiting = Member {
            outage: Some(outage),
            ..healthy.clone()
        };
        let reason = format!("{name}: {}", outage.reason());
        assert_eq!(get(waiting.clone(), "/health"), bad(&reason));
        assert_eq!(get(waiting.clone(), "/health?serializable=true"), good);
        assert_eq!(get(waiting.clone(), "/livez").0, 200);
        assert_eq!(get(waiting, "/readyz").0 == 503, outage == Outage::Starting);
    }

    let stuck = Member {
        disk_trouble: Some("the disk is full".to_owned()),
        ..healthy.clone()
    };
    assert_eq!(get(stuck.clone(), "/health"), bad("DISK: the disk is full"));
    assert_eq!(get(stuck.clone(), "/health?serializable=true"), good);
    assert_eq!(get(stuck, "/health?exclude=NOSPACE"), good);

    let doubted = Member {
        recovery_reason: Some("corrupt data".to_owned()),
        ..healthy.clone()
    };
    assert_eq!(
        get(doubted.clone(), "/health"),
        bad("RECOVERING: corrupt data")
    );
    let (status, page) = get(doubted.clone(), "/readyz");
    assert_eq!(status, 503);
    assert!(
        page.contains("[-]data_corruption failed: this member is recovering"),
        "{page}"
    );
    // A member that recovers must be left alone.
    assert_eq!(get(doubted.clone(), "/health?serializable=true"), good);
    assert_eq!(get(doubted, "/livez").0, 200);

    let lonely = Member {
        has_leader: false,
        linearizable: Err("etcdserver: no leader".to_owned()),
        ..healthy.clone()
    };
    assert_eq!(get(lonely.clone(), "/health"), bad("RAFT NO LEADER"));
    assert_eq!(
        get(lonely.clone(), "/health?serializable=1"),
        bad("RAFT NO LEADER")
    );
    assert_eq!(get(lonely, "/health?serializable=true"), good);

    let slow = Member {
        linearizable: Err("etcdserver: request \"timed\" out".to_owned()),
        ..healthy
    };
    let reason = r#"RANGE ERROR:etcdserver: request \"timed\" out"#;
    assert_eq!(get(slow, "/health"), bad(reason));
}

#[test]
fn health_is_counted() {
    let mut member = Member::healthy();
    let pages_good = pages(member.clone(), &[], &[]);
    ask(&pages_good, PageSet::Metrics, "GET", "/health", &[]);
    ask(&pages_good, PageSet::Metrics, "GET", "/readyz", &[]);
    let text = pages_good.metrics.text();
    assert!(text.contains("etcd_server_health_success 1\n"));
    assert!(text.contains("etcd_server_healthcheck{name=\"non_learner\",type=\"readyz\"} 1\n"));
    member.serializable = Err("x".to_owned());
    member.linearizable = Err("x".to_owned());
    let pages_bad = pages(member, &[], &[]);
    ask(&pages_bad, PageSet::Metrics, "GET", "/health", &[]);
    ask(&pages_bad, PageSet::Metrics, "GET", "/livez", &[]);
    let text = pages_bad.metrics.text();
    assert!(text.contains("etcd_server_health_failures 1\n"));
    assert!(text.contains(
        "etcd_server_healthchecks_total{name=\"serializable_read\",status=\"error\",type=\"livez\"} 1\n"
    ));
}

#[test]
fn readyz_runs_all_checks_and_livez_one() {
    let healthy = Member::healthy();
    let ok = (200, "ok\n".to_owned());
    for path in [
        "/livez",
        "/readyz",
        "/livez/serializable_read",
        "/readyz/data_corruption",
        "/readyz/linearizable_read",
        "/readyz/non_learner",
        "/readyz?exclude=nope",
    ] {
        assert_eq!(get(healthy.clone(), path), ok, "{path}");
    }
    assert_eq!(
        get(healthy.clone(), "/readyz?verbose"),
        (
            200,
            "[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n\
             [+]non_learner ok\nok\n"
                .to_owned()
        )
    );
    assert_eq!(
        get(
            healthy.clone(),
            "/readyz?verbose=&exclude=non_learner&exclude=data_corruption"
        )
        .1,
        "[+]serializable_read ok\n[+]linearizable_read ok\nok\n"
    );
    let sick = Member {
        is_learner: true,
        alarms: vec![AlarmKind::Corrupt],
        linearizable: Err("etcdserver: no leader".to_owned()),
        ..healthy
    };
    assert_eq!(
        get(sick.clone(), "/readyz"),
        (
            503,
            "[-]data_corruption failed: alarm activated: CORRUPT\n[+]serializable_read ok\n\
             [-]linearizable_read failed: etcdserver: no leader\n\
             [-]non_learner failed: not supported for learner\n\n"
                .to_owned()
        )
    );
    assert_eq!(get(sick.clone(), "/livez"), ok);
    // A single check is not excluded by name.
    let (status, _) = get(sick, "/readyz/non_learner?exclude=non_learner");
    assert_eq!(status, 503);
}

#[test]
fn unknown_paths_and_methods_are_refused_as_in_go() {
    let pages = pages(Member::healthy(), &["*"], &["*"]);
    for path in [
        "/",
        "/nope",
        "/livez/",
        "/livez/nope",
        "/health/",
        "/v2/keys",
    ] {
        let seen = ask(&pages, PageSet::Clients, "GET", path, &[]);
        assert_eq!(
            (seen.status, seen.text()),
            (404, "404 page not found\n"),
            "{path}"
        );
        assert_eq!(seen.header("content-type"), Some(PLAIN));
        assert_eq!(seen.header("x-content-type-options"), Some("nosniff"));
    }
    for path in [
        "/version",
        "/health",
        "/livez",
        "/readyz/non_learner",
        "/debug/vars",
    ] {
        for method in ["POST", "HEAD", "DELETE"] {
            let seen = ask(&pages, PageSet::Clients, method, path, &[]);
            assert_eq!(
                (seen.status, seen.text()),
                (405, "Method Not Allowed\n"),
                "{path}"
            );
            assert_eq!(seen.header("allow"), Some("GET"));
            assert_eq!(seen.header("content-type"), Some(PLAIN));
        }
    }
    for path in ["/version", "/debug/vars", "/v3/kv/range"] {
        assert_eq!(
            ask(&pages, PageSet::Metrics, "GET", path, &[]).status,
            404,
            "{path}"
        );
    }
}

#[test]
fn profiles_are_listed() {
    let (status, index) = get(Member::healthy(), "/debug/pprof/");
    assert!(
        status == 200 && index.contains("/debug/pprof/profile"),
        "{index}"
    );
    let (status, text) = get(Member::healthy(), "/debug/pprof/heap");
    assert!(
        status == 404 && text.starts_with("Unknown profile"),
        "{text}"
    );
}

#[test]
fn paths_are_cleaned_as_in_go() {
    let pages = pages(Member::healthy(), &["*"], &["*"]);
    for (page_set, target, location) in [
        (
            PageSet::Clients,
            "//health?serializable=true",
            "/health?serializable=true",
        ),
        (PageSet::Clients, "/x/../version", "/version"),
        (PageSet::Clients, "//v3/kv/range", "/v3/kv/range"),
        (PageSet::Clients, "/livez//nope", "/livez/nope"),
        (PageSet::Metrics, "//metrics", "/metrics"),
        (PageSet::Metrics, "/./readyz", "/readyz"),
    ] {
        let seen = ask(&pages, page_set, "GET", target, &[]);
        assert_eq!(
            (seen.status, seen.header("location")),
            (307, Some(location))
        );
        let body = format!("<a href=\"{location}\">Temporary Redirect</a>.\n\n");
        assert_eq!(seen.text(), body);
        // The method and the body are to be sent again, which is what 307 means.
        let seen = ask(&pages, page_set, "POST", target, &[]);
        assert_eq!(
            (seen.status, seen.header("location")),
            (307, Some(location))
        );
        assert_eq!(seen.text(), "");
    }
}

#[test]
fn allowed_origins_get_cors_headers() {
    let all = pages(Member::healthy(), &["*"], &["*"]);
    let seen = ask(
        &all,
        PageSet::Clients,
        "OPTIONS",
        "/nope",
        &[("origin", "http://x:1")],
    );
    assert_eq!((seen.status, seen.text()), (200, ""));
    assert_eq!(seen.header("access-control-allow-origin"), Some("*"));
    let methods = "POST, GET, OPTIONS, PUT, DELETE";
    assert_eq!(seen.header("access-control-allow-methods"), Some(methods));
    let headers = "accept, content-type, authorization";
    assert_eq!(seen.header("access-control-allow-headers"), Some(headers));
    let seen = ask(&all, PageSet::Metrics, "GET", "/health", &[]);
    assert_eq!(seen.header("access-control-allow-origin"), None);

    let some = pages(Member::healthy(), &["*"], &["http://x:1"]);
    for (origin, told) in [("http://x:1", Some("http://x:1")), ("http://y:1", None)] {
        let seen = ask(
            &some,
            PageSet::Clients,
            "GET",
            "/version",
            &[("origin", origin)],
        );
        assert_eq!(seen.status, 200);
        assert_eq!(seen.header("access-control-allow-origin"), told);
    }
}

#[test]
fn unknown_host_names_are_refused() {
    let pages = pages(Member::healthy(), &["good", "::1"], &["*"]);
    for host in ["good", "good:2379", "[::1]:2379", "::1"] {
        let seen = ask(
            &pages,
            PageSet::Clients,
            "GET",
            "/version",
            &[("host", host)],
        );
        assert_eq!(seen.status, 200, "{host}");
    }
    for host in ["evil", "good.evil:1", ""] {
        let seen = ask(
            &pages,
            PageSet::Clients,
            "OPTIONS",
            "/version",
            &[("host", host)],
        );
        assert_eq!(seen.status, 421, "{host}");
        assert!(seen.text().contains("CVE-2018-5702"));
        assert_eq!(seen.header("access-control-allow-origin"), None);
    }
    let seen = ask(
        &pages,
        PageSet::Metrics,
        "GET",
        "/metrics",
        &[("host", "evil")],
    );
    assert_eq!(seen.status, 200);
}

#[test]
fn metrics_are_fresh_and_may_be_compressed() {
    let pages = pages(Member::healthy(), &["*"], &["*"]);
    let seen = ask(&pages, PageSet::Metrics, "POST", "/metrics", &[]);
    assert_eq!(seen.status, 200);
    let plain = "text/plain; version=0.0.4; charset=utf-8";
    assert_eq!(seen.header("content-type"), Some(plain));
    assert_eq!(seen.header("content-encoding"), None);
    assert!(
        seen.text()
            .contains("etcd_debugging_mvcc_current_revision 17\n")
    );
    assert!(
        seen.text()
            .contains("promhttp_metric_handler_requests_in_flight 1\n")
    );

    let accept = [("accept-encoding", "deflate, gzip;q=0.5")];
    let seen = ask(&pages, PageSet::Clients, "GET", "/metrics", &accept);
    assert_eq!(seen.header("content-encoding"), Some("gzip"));
    let mut text = String::new();
    let mut decoder = flate2::read::GzDecoder::new(&*seen.body);
    decoder.read_to_string(&mut text).unwrap();
    assert!(text.contains("promhttp_metric_handler_requests_total{code=\"200\"} 1\n"));
    let accept = [("accept-encoding", "gzip;q=0, br")];
    let seen = ask(&pages, PageSet::Clients, "GET", "/metrics", &accept);
    assert_eq!(seen.header("content-encoding"), None);
}

#[test]
fn variables_are_one_per_line() {
    let (status, text) = get(Member::healthy(), "/debug/vars");
    assert_eq!(status, 200);
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines.len(), 6);
    assert!(text.ends_with("\n}\n"));
    let value: serde_json::Value = serde_json::from_str(&text).unwrap();
    assert_eq!(value["raft.status"]["id"], "a");
    assert_eq!(value["raft.status"]["progress"]["a"]["next"], 10);
    assert!(value["file_descriptor_limit"].as_u64().unwrap() > 0);
}
