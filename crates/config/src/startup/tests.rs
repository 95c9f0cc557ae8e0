use std::collections::BTreeSet;

use ferrod_gotext::GoDuration;

use super::*;
use crate::{AutoCompaction, ClusterState};

fn input(args: &[&str], variables: &[(&str, &str)]) -> ProcessInput {
    let mut input = ProcessInput::from_flags(args);
    input.variables = variables
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
        .collect();
    input
}

fn message_of(args: &[&str]) -> ExitMessage {
    match Startup::read(&input(args, &[])) {
        Startup::Exit(message) => message,
        Startup::Prepared(start) => panic!("{start:?}"),
    }
}

fn prepared(input: &ProcessInput) -> PreparedStart {
    match Startup::read(input) {
        Startup::Exit(message) => panic!("{message:?}"),
        Startup::Prepared(start) => *start,
    }
}

fn events_of(start: &PreparedStart) -> Vec<String> {
    start.events.iter().map(DeferredEvent::to_string).collect()
}

#[test]
fn a_member_starts_without_any_flag() {
    let start = prepared(&input(&[], &[]));
    assert_eq!(
        events_of(&start),
        [
            r#"info Running:  {"args":["ferrod"]}"#,
            r#"info failed to detect default host {"error":"no network"}"#,
            r#"warn 'data-dir' was empty; using default {"data-dir":"default.etcd"}"#,
        ]
    );
    let config = start.outcome.unwrap();
    assert_eq!(config.data_dir, Path::new("default.etcd"));
    assert_eq!(config.wal_dir(), Path::new("default.etcd/member/wal"));
    assert_eq!(config.request_timeout().as_secs(), 7);
    assert_eq!(config.lease_ttl_min().as_secs(), 2);
    assert_eq!(config.raft.election_ticks, 10);
    assert_eq!(config.storage.quota.bytes(), Some(2 << 30));
    assert_eq!(config.limits.request_bytes_max, 1_572_864);
    assert_eq!(config.limits.txn_ops_max, 128);
    assert_eq!(config.limits.keepalive_interval.as_secs(), 7200);
    assert_eq!(config.compaction.auto, AutoCompaction::Off);
    assert_eq!(config.compaction.batch_limit, None);
    assert_eq!(config.watch_progress_notify_interval.as_secs(), 600);
    assert_eq!(config.cluster.state, ClusterState::New);
    assert!(!config.extensive_metrics);
}

#[test]
fn zero_means_the_default_and_small_values_are_raised() {
    let config = Startup::read(&input(
        &[
            "--data-dir=/d",
            "--wal-dir=/w",
            "--snapshot-count=0",
            "--snapshot-catchup-entries=0",
            "--grpc-keepalive-min-time=0",
            "--grpc-keepalive-timeout=0",
            "--grpc-keepalive-interval=1m",
            "--watch-progress-notify-interval=1ms",
            "--warning-unary-request-duration=0",
            "--raft-read-timeout=1s",
            "--downgrade-check-time=0",
            "--max-wals=0",
            "--auto-compaction-retention=2",
            "--bootstrap-defrag-threshold-megabytes=3",
            "--metrics=extensive",
            "--election-timeout=1750",
        ],
        &[],
    ))
    .config()
    .unwrap();
    assert_eq!(config.wal_dir(), Path::new("/w"));
    assert_eq!(config.raft.snapshot_count, 10_000);
    assert_eq!(config.raft.snapshot_catchup_entries, 5_000);
    assert_eq!(config.limits.keepalive_min_time.as_secs(), 300);
    assert_eq!(config.limits.keepalive_interval.as_secs(), 7200);
    assert_eq!(config.limits.keepalive_timeout.as_secs(), 20);
    assert_eq!(config.watch_progress_notify_interval.as_millis(), 100);
    assert_eq!(config.warning_unary_request_duration.as_millis(), 300);
    assert_eq!(config.raft.read_timeout.as_secs(), 5);
    assert_eq!(config.downgrade_check_time, None);
    assert_eq!(config.storage.wal_segments_max, None);
    assert_eq!(config.storage.bootstrap_defrag_threshold, Some(3 << 20));
    let two_hours = GoDuration::from_secs(7200);
    assert_eq!(config.compaction.auto, AutoCompaction::Periodic(two_hours));
    assert!(config.extensive_metrics);
    assert_eq!(config.raft.election_ticks, 17);
    assert_eq!(config.lease_ttl_min().as_secs(), 3);
}

#[test]
fn help_and_version_are_printed() {
    let message = message_of(&["--help"]);
    assert_eq!(message.code, 0);
    assert!(message.stdout.contains("\nMember:\n  --name 'default'\n"));
    assert!(message.stderr.starts_with("Usage:\n"));
    for words in [&["--version"][..], &["-version", "--data-dir=x"]] {
        let message = message_of(words);
        assert_eq!(message.code, 0);
        assert!(message.stdout.starts_with("etcd Version: 3.7.4\n"));
        assert_eq!(message.stderr, "");
    }
}

#[test]
fn invalid_flags_end_with_code_2_and_the_usage() {
    let message = message_of(&["--nope"]);
    assert_eq!(message.code, 2);
    assert_eq!(message.stdout, "");
    let expected = format!("flag provided but not defined: -nope\n{}", help::USAGE);
    assert_eq!(message.stderr, expected);
    // etcd has removed these flags.
    for flag in [
        "--discovery=x",
        "--proxy=off",
        "--debug",
        "--ca-file=x",
        "--addr=x",
        "--experimental-enable-v2v3=x",
        "--experimental-max-learners=1",
    ] {
        assert_eq!(message_of(&[flag]).code, 2, "{flag}");
    }
    assert_eq!(message_of(&["--log-level=x"]).code, 2);
}

#[test]
fn contradictory_flags_are_logged() {
    let start = prepared(&input(&["--heartbeat-interval=0"], &[]));
    assert_eq!(
        events_of(&start),
        [
            r#"info Running:  {"args":["ferrod","--heartbeat-interval=0"]}"#,
            r#"warn failed to verify flags {"error":"--heartbeat-interval must be >0 (set to 0ms)"}"#,
        ]
    );
    let start = prepared(&input(&["--version", "foo"], &[]));
    assert_eq!(
        events_of(&start)[1],
        r#"warn failed to verify flags {"error":"\"foo\" is not a valid flag"}"#
    );
    let words = ["--listen-client-urls=http://127.0.0.1:1"];
    let start = prepared(&input(&words, &[]));
    let text = NO_ADVERTISED_CLIENT_URLS;
    assert_eq!(
        events_of(&start)[1..],
        [
            format!("warn failed to verify flags {{\"error\":\"{text}\"}}"),
            format!("warn advertise client URLs are not set {{\"error\":\"{text}\"}}"),
        ]
    );
}

#[test]
fn errors_during_the_start_are_fatal() {
    let start = prepared(&input(&["--auto-compaction-retention=x"], &[]));
    assert!(matches!(start.outcome, Err(StartError::Start(_))));
    assert_eq!(
        events_of(&start).last().unwrap(),
        r#"fatal failed to start the member {"error":"error parsing CompactionRetention: time: invalid duration \"x\"; expected a duration in ms, s, m or h, such as 30s or 1h30m"}"#
    );
}

#[test]
fn a_conflict_is_fatal() {
    let variables = [("ETCD_NAME", "x"), ("ETCD_PRE_VOTE", "1")];
    let start = prepared(&input(&["--name=x"], &variables));
    assert_eq!(
        events_of(&start),
        [
            r#"info recognized and used environment variable {"variable-name":"ETCD_PRE_VOTE","variable-value":"1"}"#,
            r#"fatal conflicting environment variable is shadowed by corresponding command-line flag (either unset environment variable or disable flag)) {"environment-variable":"ETCD_NAME"}"#,
        ]
    );
}

#[test]
fn a_variable_counts_as_given() {
    let variables = [("ETCD_LISTEN_CLIENT_URLS", "http://127.0.0.1:1")];
    let start = prepared(&input(&[], &variables));
    let text = NO_ADVERTISED_CLIENT_URLS.to_owned();
    assert_eq!(start.outcome.unwrap_err(), StartError::Flags(text));
}

#[test]
fn the_level_is_held_beside_a_file() {
    let level_max = |flag: &str, variable: &str| {
        let variables = [("ETCD_MAX_CLUSTER_LEVEL", variable)];
        let mut input = input(&["--config-file=f", flag], &variables);
        input.read_file = |_| Ok(b"max-cluster-level: 3\n".to_vec());
        prepared(&input).outcome.unwrap().cluster_level_max
    };
    assert_eq!(level_max("--name=x", ""), Some(3));
    assert_eq!(level_max("--max-cluster-level=1", ""), Some(1));
    assert_eq!(level_max("--name=x", "1"), Some(1));
}

#[test]
fn the_version_is_held_beside_a_file() {
    let version_max = |flag: &str, variable: &str| {
        let variables = [("ETCD_MAX_CLUSTER_VERSION", variable)];
        let mut input = input(&["--config-file=f", flag], &variables);
        input.read_file = |_| Ok(b"max-cluster-version: '3.7'\n".to_vec());
        prepared(&input).outcome.ok()?.cluster_version_max
    };
    assert_eq!(version_max("--name=x", "").unwrap(), "3.7");
    assert_eq!(version_max("--max-cluster-version=3.6", "").unwrap(), "3.6");
    assert_eq!(version_max("--name=x", "3.6").unwrap(), "3.6");
    assert_eq!(version_max("--name=x", "v3.6"), None);

    let mut unquoted = input(&["--config-file=f"], &[]);
    unquoted.read_file = |_| Ok(b"max-cluster-version: 3.6\n".to_vec());
    let config = prepared(&unquoted).outcome.unwrap();
    assert_eq!(config.cluster_version_max.unwrap(), "3.6");
}

#[test]
fn a_file_replaces_flags_and_variables() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("c.yaml");
    std::fs::write(&path, "name: by-file\nlog-level: warn\nsnapshot-count: 0\n").unwrap();
    let path = path.to_str().unwrap();
    let by_flag = input(
        &["--config-file", path, "--name=x", "--raft-read-timeout=1s"],
        &[("ETCD_NAME", "y"), ("ETCD_NOPE", "z")],
    );
    let by_variable = input(&[], &[("ETCD_CONFIG_FILE", path), ("ETCD_NAME", "y")]);
    for input in [by_flag, by_variable] {
        let start = prepared(&input);
        assert_eq!(start.logging.level, Level::Warn);
        let events = events_of(&start);
        assert!(events[0].starts_with("info loaded server configuration, other"));
        assert!(events[1].starts_with("warn setting is ignored"));
        assert!(events[2].starts_with("info Running: "));
        let config = start.outcome.unwrap();
        assert_eq!(config.name, "by-file");
        assert_eq!(config.data_dir, Path::new("by-file.etcd"));
        assert_eq!(config.raft.snapshot_count, 10_000);
    }
}

/// These settings are in the sample file of etcd or in published configurations.
#[test]
fn settings_without_effect_do_not_prevent_the_start() {
    let mut input = input(&["--config-file=x"], &[]);
    input.read_file = |_| {
        let text = "
name: 'default'
data-dir:
listen-client-urls: http://localhost:2379,http://localhost:2379
cors:
discovery-fallback: 'proxy'
discovery-srv:
initial-cluster:
enable-pprof: true
proxy: 'off'
proxy-read-timeout: 0
client-transport-security:
  cert-file:
  client-cert-auth: false
  auto-tls: false
peer-transport-security:
  trusted-ca-file:
self-signed-cert-validity: 1
log-level: debug
log-outputs: [stderr]
auto-compaction-retention: \"1\"
cipher-suites: [
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256
]
tls-min-version: 'TLS1.2'
tls-max-version: 'TLS1.3'
auth-token: jwt,sign-method=RS256
compaction-batch-limit: -1
warning-apply-duration: -1
";
        Ok(text.as_bytes().to_vec())
    };
    let start = prepared(&input);
    let warnings: Vec<String> = events_of(&start)
        .into_iter()
        .filter(|event| event.starts_with("warn flag"))
        .collect();
    assert_eq!(warnings, [] as [&str; 0],);
    let config = start.outcome.unwrap();
    assert_eq!(config.listen.client_urls.len(), 1);
    assert_eq!(config.compaction.batch_limit, None);
    assert_eq!(config.named_origins(), [] as [&str; 0]);
}

#[test]
fn a_key_without_a_value_opens_nothing() {
    let mut input = input(&["--config-file=x"], &[]);
    input.read_file =
        |_| Ok(b"cors: ''\nenable-grpc-gateway: false\nenable-v2:\nenable-kv:\n".to_vec());
    let config = prepared(&input).outcome.unwrap();
    assert_eq!(config.named_origins(), [] as [&str; 0]);
    assert!(!config.serves_kv() && !config.web.v2);

    input.read_file = |_| Ok(b"cors: '*'\nenable-grpc-gateway: false\nenable-kv: true\n".to_vec());
    let config = prepared(&input).outcome.unwrap();
    assert_eq!(config.named_origins(), ["*"]);
    assert!(config.serves_kv());
}

#[test]
fn security_settings_that_a_file_overrules_are_named() {
    let flags = [
        "--config-file=x",
        "--peer-crl-file=l",
        "--tls-min-version=TLS1.3",
        "--enable-v2=false",
    ];
    let mut input = input(&flags, &[("ETCD_TRUSTED_CA_FILE", "ca")]);
    input.read_file = |_| {
        let text = "
client-cert-auth: true
tls-min-version: TLS1.3
client-transport-security: {trusted-ca-file: '', client-crl-file: l}
";
        Ok(text.into())
    };
    let events = events_of(&prepared(&input));
    let ignored = events
        .iter()
        .filter(|event| event.starts_with("warn security setting is ignored"))
        .map(|event| event.rsplit(' ').next().unwrap())
        .collect::<BTreeSet<_>>();
    assert_eq!(
        Vec::from_iter(ignored),
        [
            r#"{"setting":"client-cert-auth","key":"client-transport-security.client-cert-auth"}"#,
            r#"{"setting":"client-crl-file","key":"client-transport-security.crl-file"}"#,
            r#"{"setting":"enable-v2","key":"enable-v2"}"#,
            r#"{"setting":"peer-crl-file","key":"peer-transport-security.crl-file"}"#,
            r#"{"setting":"trusted-ca-file","key":"client-transport-security.trusted-ca-file"}"#,
        ]
    );
}

#[test]
fn errors_in_the_file_are_reported() {
    let start = prepared(&input(&["--config-file=/nonexist"], &[]));
    let events = events_of(&start);
    assert_eq!(
        events[1],
        r#"warn failed to verify flags {"error":"open /nonexist: no such file or directory"}"#
    );
    let mut input = input(&["--config-file=x"], &[]);
    input.read_file = |_| Ok(b"listen-peer-urls: x\n".to_vec());
    let Startup::Exit(message) = Startup::read(&input) else {
        panic!("an invalid URL in the file is printed");
    };
    assert_eq!(message.code, 1);
    assert_eq!(
        message.stderr,
        "unexpected error setting up listen-peer-urls: \
         URL scheme must be http, https, unix, or unixs: x\n\
         expected http://HOST:PORT or https://HOST:PORT\n"
    );
}

#[test]
fn each_setting_without_effect_is_named() {
    let mut input = input(&["--config-file=x", "--backup-dir=b"], &[]);
    input.read_file = |_| {
        let text = "
Data-Dir: d
backup-url:
backup_key_file: hunter2
discovery:
peer-transport-security: {cert-fiel: c, auto-tls: false}
proxy: 'off'
raft-read-timeout: 1s
socket-options.reuse-port: true
";
        Ok(text.into())
    };
    let events = events_of(&prepared(&input));
    let warnings = events.iter().filter(|event| event.starts_with("warn"));
    assert_eq!(
        Vec::from_iter(warnings.map(|event| &event[event.find('{').unwrap()..])),
        [
            r#"{"setting":"backup-dir","key":"backup-dir"}"#,
            r#"{"key":"backup_key_file","did-you-mean":"backup-key-file"}"#,
            r#"{"key":"peer-transport-security.cert-fiel","did-you-mean":"peer-transport-security: cert-file"}"#,
            r#"{"key":"proxy"}"#,
            r#"{"key":"raft-read-timeout","did-you-mean":"--raft-read-timeout"}"#,
            r#"{"key":"socket-options.reuse-port","did-you-mean":"socket-options: reuse-port"}"#,
            r#"{"key":"backup-url"}"#,
        ]
    );
}

#[test]
fn variables_of_other_programs_are_named_and_prevent_no_start() {
    for (name, value, logged) in [
        ("ETCD_BACKUP_INTERVAL", "6h", "--backup-dir or --backup-url"),
        ("ETCD_BACKUP_INTERVAL", "daily", "has no effect"),
        ("ETCD_BACKUP_ENDPOINT", "x", "--backup-url"),
        ("ETCD_BACKUP_KEYFILE", "x", "ETCD_BACKUP_KEY_FILE"),
    ] {
        let start = prepared(&input(&[], &[(name, value)]));
        let event = &events_of(&start)[0];
        assert!(event.contains(name) && event.contains(logged), "{event}");
        start.outcome.unwrap();
    }
    let start = prepared(&input(&["--backup-dir=b"], &[("ETCD_BACKUP_KEEP", "7d")]));
    let error = start.outcome.unwrap_err().to_string();
    assert!(error.ends_with("ETCD_BACKUP_KEEP"), "{error}");
}

#[test]
fn a_hint_follows_etcds_error() {
    for (flag, value, error, hint) in [
        ("quota-backend-bytes", "8G", "parse error", "2GiB"),
        ("auth-token-ttl", "1.5s", "parse error", "of seconds"),
        ("experimental-corrupt-check-time", "5", "parse error", "30s"),
        ("listen-client-urls", "a:1", "unixs: a:1", "http://HOST"),
        ("feature-gates", "A=true", "gate: A", "--help"),
    ] {
        let text = message_of(&[&format!("--{flag}={value}")]).stderr;
        let lines: Vec<&str> = text.lines().collect();
        assert!(
            lines[0].ends_with(error) && lines[1].contains(hint),
            "{text}"
        );
        let start = prepared(&input(&[], &[(&crate::flags::env_name(flag), value)]));
        let text = start.outcome.unwrap_err().to_string();
        assert!(text.ends_with(&format!("{error}; {}", lines[1])), "{text}");
    }
}

#[test]
fn version_and_help_need_no_dashes() {
    assert_eq!(message_of(&["version"]), message_of(&["--version"]));
    assert_eq!(message_of(&["help"]), message_of(&["--help"]));
}
