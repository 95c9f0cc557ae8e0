use ferrod_gotext::GoDuration;

use super::*;

fn read_text(text: &str) -> Result<FlagSettings, Error> {
    let mut settings = FlagSettings::default();
    read(text.as_bytes(), &mut settings)?;
    Ok(settings)
}

#[test]
fn the_sample_file_of_etcd_is_read() {
    let settings = read_text(
        "name: m1
data-dir: /srv/etcd/m1
listen-client-urls: https://10.0.0.1:2379,http://127.0.0.1:2379
initial-cluster: m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380
heartbeat-interval: 150          # ms
grpc-keepalive-min-time: 6000000000   # ns
auto-compaction-retention: 1
feature-gates: CompactHashCheck=true
log-outputs: [stdout, stderr]
cors: http://a:1,http://b:1
discovery:
proxy: 'off'
socket-options:
  reuse-port: true
peer-transport-security:
  cert-file: /etc/pki/peer.crt
  client-cert-auth: true
  allowed-cn: [b, a]
discovery-config:
  client:
    secure: { insecure-transport: false }
    auth:
",
    )
    .unwrap();
    let options = &settings.options;
    assert_eq!(options.name, "m1");
    assert_eq!(options.listen_client_urls.len(), 2);
    assert_eq!(options.heartbeat_interval_ms, 150);
    assert_eq!(options.grpc_keepalive_min_time, GoDuration::from_secs(6));
    assert_eq!(options.auto_compaction_retention, "1");
    assert_eq!(options.log_outputs, ["stderr", "stdout"]);
    assert_eq!(options.cors, ["http://a:1", "http://b:1"]);
    assert!(options.socket_reuse_port);
    assert_eq!(options.peer_tls.cert_file, "/etc/pki/peer.crt");
    assert!(options.peer_tls.client_cert_auth);
    assert_eq!(options.peer_cert_allowed_cn, ["a", "b"]);
    assert!(!options.discovery_insecure_transport);
    assert!(settings.is_given("peer-cert-file"));
    assert!(!settings.is_given("peer-key-file"));
}

#[test]
fn an_empty_file_or_node_leaves_the_defaults() {
    for text in [
        "",
        "# nothing\n",
        "{}",
        "name:\nlisten-client-urls:\ninitial-cluster-state: ''",
    ] {
        let settings = read_text(text).unwrap();
        assert_eq!(settings.options.name, "default");
        assert_eq!(settings.options.listen_client_urls.len(), 1);
        assert_eq!(settings.options.initial_cluster_state, "new");
    }
}

/// Texts that etcd accepts.
#[test]
fn values_are_read_as_etcd_reads_them() {
    let settings = read_text(
        "name: first
common: &common { trusted-ca-file: /ca.pem, cert-file: /x }
snapshot-count: 1_000
heartbeat-interval: 1e2
grpc-keepalive-min-time: 5000000000.0
pre-vote: no
socket-options: { reuse-port: yes }
initial-cluster-token: 1_000
auto-compaction-retention: 1.0
name: last
client-transport-security:
  <<: *common
  cert-file: /y
",
    )
    .unwrap();
    let options = &settings.options;
    assert_eq!(options.name, "last");
    assert_eq!(options.snapshot_count, 1000);
    assert_eq!(options.heartbeat_interval_ms, 100);
    assert_eq!(options.grpc_keepalive_min_time, GoDuration::from_secs(5));
    assert!(!options.pre_vote);
    assert!(options.socket_reuse_port);
    assert_eq!(options.initial_cluster_token, "1000");
    assert_eq!(options.auto_compaction_retention, "1");
    assert_eq!(options.client_tls.trusted_ca_file, "/ca.pem");
    assert_eq!(options.client_tls.cert_file, "/y");
}

#[test]
fn a_byte_order_mark_is_ignored() {
    let text = "\u{feff}name: ä\n";
    let wide = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect();
    for bytes in [
        text.as_bytes().to_vec(),
        wide(u16::to_le_bytes),
        wide(u16::to_be_bytes),
    ] {
        let mut settings = FlagSettings::default();
        read(&bytes, &mut settings).unwrap();
        assert_eq!(settings.options.name, "ä");
    }
    let outcome = read(b"name: \xff", &mut FlagSettings::default());
    assert!(matches!(outcome, Err(Error::Encoding)));
}

#[test]
fn keys_may_be_in_another_case() {
    let settings = read_text("Name: x\nSocket-Options:\n  Reuse-Port: true\n").unwrap();
    assert_eq!(settings.options.name, "x");
    assert!(settings.options.socket_reuse_port);
}

#[test]
fn errors_contain_the_key() {
    for (text, message) in [
        (
            "heartbeat-interval: x",
            "heartbeat-interval: expected a whole number of milliseconds, such as 500, 500ms or 2s, found a text",
        ),
        (
            "grpc-keepalive-min-time: 5d",
            "grpc-keepalive-min-time: expected a duration such as 1h30m, found a text",
        ),
        (
            "peer-transport-security: x",
            "peer-transport-security: expected a section, found a text",
        ),
        (
            "socket-options: {reuse-port: 1}",
            "socket-options.reuse-port: expected true or false, found a number",
        ),
        (
            "log-outputs: 1",
            "log-outputs: expected a list of texts, found a number",
        ),
        ("name: [a]", "name: expected a text, found a list"),
        ("initial-cluster-state: x", "unexpected clusterState \"x\""),
        (
            "listen-peer-urls: x",
            "unexpected error setting up listen-peer-urls: \
             URL scheme must be http, https, unix, or unixs: x",
        ),
        (
            "- a",
            "the configuration file must be a list of keys with values",
        ),
    ] {
        assert_eq!(read_text(text).unwrap_err().to_string(), message);
    }
    let error = read_text("{").unwrap_err().to_string();
    let prefix = "error converting YAML to JSON: yaml: ";
    assert!(error.starts_with(prefix), "{error}");
}

#[test]
fn flags_without_a_key_are_not_read() {
    let settings = read_text("raft-read-timeout: 1\nversion: true\nconfig-file: x\n").unwrap();
    assert_eq!(settings.given.len(), 0);
    assert!(!settings.options.version);
}

#[test]
fn values_may_be_written_as_on_the_command_line() {
    let text = "backup-interval: 6h
pre-vote: 'false'
max-txn-ops: '7'
log-outputs: stderr,stdout
listen-client-urls: [http://127.0.0.1:1, http://127.0.0.1:2]
";
    let options = read_text(text).unwrap().options;
    assert_eq!(options.backup_interval, GoDuration::from_secs(6 * 3600));
    assert!(!options.pre_vote);
    assert_eq!(options.max_txn_ops, 7);
    assert_eq!(options.log_outputs, ["stderr", "stdout"]);
    assert_eq!(options.listen_client_urls.len(), 2);
}
