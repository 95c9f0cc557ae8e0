//! Every flag changes the configuration, or the log says that it has no effect.

use std::collections::BTreeSet;

use super::*;
use crate::flags::{FLAGS, FlagGroup};

/// One line for each flag: the flag with another value than its default, and then the flags that it
/// needs.
const LINES: &str = r#"
--name=x
--data-dir=/d
--wal-dir=/w
--snapshot-count=7
--snapshot-catchup-entries=7
--max-snapshots=7
--max-wals=7
--heartbeat-interval=50
--election-timeout=2000
--initial-election-tick-advance=false
--listen-peer-urls=http://127.0.0.1:1
--listen-client-urls=http://127.0.0.1:1 --advertise-client-urls=http://localhost:2379
--listen-client-http-urls=http://127.0.0.1:1
--listen-metrics-urls=http://127.0.0.1:1
--quota-backend-bytes=7
--quota-prefix-bytes=/a/=7
--quota-memory-bytes=7
--backend-bbolt-freelist-type=array
--backend-batch-interval=7s
--backend-batch-limit=7
--max-txn-ops=7
--max-request-bytes=7
--max-inflight-write-bytes=7
--max-concurrent-streams=7
--grpc-keepalive-min-time=7s
--grpc-keepalive-interval=7s
--grpc-keepalive-timeout=7s
--socket-reuse-port
--socket-reuse-address
--raft-read-timeout=7s
--raft-write-timeout=7s
--memory-mlock
--members-file=x
--initial-advertise-peer-urls=http://127.0.0.1:1
--advertise-client-urls=http://127.0.0.1:1
--initial-cluster=default=http://127.0.0.1:1
--initial-cluster-state=existing
--initial-cluster-token=x
--discovery-srv=x
--discovery-srv-name=x --discovery-srv=x
--discovery-fallback=proxy
--strict-reconfig-check=false
--pre-vote=false
--auto-compaction-retention=7
--auto-compaction-mode=revision
--v2-deprecation=gone
--backup-dir=/b
--backup-interval=7s --backup-dir=/b
--backup-keep=3 --backup-dir=/b
--backup-url=file:///b
--backup-interval=7s --backup-url=file:///b
--backup-keep=3 --backup-url=file:///b
--backup-endpoint=http://127.0.0.1:1 --backup-url=s3://b
--backup-ca-file=x --backup-url=s3://b
--backup-key-file=x --backup-url=file:///b
--backup-buffer-bytes=70000 --backup-url=file:///b
--backup-max-lag=7s --backup-url=file:///b
--backup-check-interval=7s --backup-url=file:///b
--backup-unencrypted --backup-url=file:///b
--cert-file=x
--key-file=x
--client-cert-file=x
--client-key-file=x
--client-cert-auth
--client-crl-file=x
--client-cert-allowed-hostname=x
--trusted-ca-file=x
--auto-tls
--peer-cert-file=x
--peer-key-file=x
--peer-client-cert-file=x
--peer-client-key-file=x
--peer-client-cert-auth
--peer-crl-file=x
--peer-trusted-ca-file=x
--peer-auto-tls
--peer-cert-allowed-cn=x
--peer-cert-allowed-hostname=x
--peer-skip-client-san-verification
--self-signed-cert-validity=7
--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256
--tls-min-version=TLS1.3
--tls-max-version=TLS1.2
--cors=http://a:1
--host-whitelist=x
--auth-token=jwt
--bcrypt-cost=7
--auth-token-ttl=7
--enable-pprof
--metrics=extensive
--logger=capnslog
--log-outputs=stdout
--log-level=warn
--log-format=console
--enable-log-rotation --log-outputs=/l
--log-rotation-config-json={"maxsize":7} --enable-log-rotation --log-outputs=/l
--audit-log=/a
--audit-log-reads --audit-log=/a
--enable-distributed-tracing
--distributed-tracing-address=x --enable-distributed-tracing
--distributed-tracing-service-name=x --enable-distributed-tracing
--distributed-tracing-instance-id=x --enable-distributed-tracing
--distributed-tracing-sampling-rate=7 --enable-distributed-tracing
--enable-grpc-gateway=false
--enable-v2=false
--enable-kv=false
--corrupt-check-time=7s
--compact-hash-check-time=7s
--compaction-batch-limit=7
--compaction-sleep-interval=7s
--watch-progress-notify-interval=7s
--downgrade-check-time=7s
--warning-apply-duration=7s
--warning-unary-request-duration=7s
--backend-compression=false
--index-checkpoint-bytes=7
--auto-defrag-delay=7s
--bootstrap-defrag-threshold-megabytes=7
--max-learners=7
--max-cluster-level=1
--max-cluster-version=3.6
--feature-gates=AllAlpha=true
--force-new-cluster
--unsafe-no-fsync
--unsafe-network-file-system
"#;

/// These adjust the connection to a discovery service.
const OF_DISCOVERY: [&str; 13] = [
    "discovery-cacert",
    "discovery-cert",
    "discovery-dial-timeout",
    "discovery-endpoints",
    "discovery-insecure-skip-tls-verify",
    "discovery-insecure-transport",
    "discovery-keepalive-time",
    "discovery-keepalive-timeout",
    "discovery-key",
    "discovery-password",
    "discovery-request-timeout",
    "discovery-token",
    "discovery-user",
];

/// Describes how a server with these flags differs from others.
fn outcome(flags: &[&str]) -> String {
    let Startup::Prepared(start) = Startup::read(&ProcessInput::from_flags(flags)) else {
        panic!("{flags:?} start no server");
    };
    let events = start.events.iter().map(DeferredEvent::to_string);
    // This event shows the flags themselves.
    let events: Vec<String> = events.filter(|event| !event.contains("Running")).collect();
    let warnings = start.outcome.as_ref().map(Config::warnings);
    format!("{:?}\n{events:?}\n{warnings:?}", start.outcome)
}

#[test]
fn no_flag_is_ignored_in_silence() {
    let mut seen: BTreeSet<&str> = OF_DISCOVERY.into();
    // No test may allow the use of a cloud's metadata service.
    seen.insert("backup-machine-credentials");
    for line in LINES.lines().filter(|line| !line.is_empty()) {
        let words: Vec<&str> = line.split(' ').collect();
        assert_ne!(outcome(&words), outcome(&words[1..]), "{line}");
        let name = words[0].trim_start_matches('-');
        seen.insert(name.split('=').next().unwrap_or(name));
    }
    let visible = FLAGS.iter().filter(|flag| flag.group != FlagGroup::Hidden);
    assert_eq!(seen, visible.map(|flag| flag.name).collect());
}
