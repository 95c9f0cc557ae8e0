//! Events that show the configuration in the log.

use std::path::Path;

use ferrod_gotext::{GoDuration, format_size};
use ferrod_logging::{DeferredEvent, Level};

use crate::Certificates;
use crate::{AutoCompaction, ClusterState, Config, Gate, MemberUrl, Quota, discovery, version};

/// Facts that the event `starting an etcd server` shows besides the configuration.
#[derive(Debug, Clone, Copy, Default)]
pub struct StartFacts {
    /// Whether the member already had data.
    pub member_initialized: bool,
    /// Number of processors that this process uses.
    pub cpus_used: usize,
    /// Number of processors of the machine.
    pub cpus_available: usize,
}

const REQUEST_BYTES_ADVISED: u64 = 10 << 20;

impl Config {
    /// The event `configuring peer listeners`.
    #[must_use]
    pub fn peer_listeners_event(&self) -> DeferredEvent {
        DeferredEvent::new(Level::Info, "configuring peer listeners")
            .field("listen-peer-urls", texts(&self.listen.peer_urls))
    }

    /// The event `configuring client listeners`, and a warning if the same URLs serve HTTP pages.
    #[must_use]
    pub fn client_listeners_events(&self) -> Vec<DeferredEvent> {
        let mut events = vec![
            DeferredEvent::new(Level::Info, "configuring client listeners")
                .field("listen-client-urls", texts(&self.listen.client_urls)),
        ];
        if self.listen.client_http_urls.is_empty() {
            events.push(DeferredEvent::new(
                Level::Warn,
                "Running http and grpc server on single port. This is not recommended for production.",
            ));
        }
        events
    }

    /// Warnings about single flags, to be logged before the server starts.
    #[must_use]
    pub fn warnings(&self) -> Vec<DeferredEvent> {
        let mut events = Vec::new();
        for sentence in &self.warnings.deprecated {
            events.push(DeferredEvent::new(Level::Warn, sentence));
        }
        for flag in &self.warnings.without_effect {
            let event = DeferredEvent::new(
                Level::Debug,
                "flag tunes a storage engine that is not in use; it has no effect",
            );
            events.push(event.field("flag", flag));
        }
        if self.gates.is_enabled(Gate::LeaseCheckpoint)
            && !self.gates.is_enabled(Gate::LeaseCheckpointPersist)
        {
            events.push(DeferredEvent::new(
                Level::Warn,
                "feature gate LeaseCheckpoint is on without LeaseCheckpointPersist; what is left of leases is kept on disk all the same",
            ));
        }
        let request_bytes = self.limits.request_bytes_max as u64;
        if request_bytes > REQUEST_BYTES_ADVISED {
            events.push(
                DeferredEvent::new(Level::Warn, "exceeded recommended request limit")
                    .field("max-request-bytes", request_bytes)
                    .field("max-request-size", format_size(request_bytes))
                    .field("recommended-request-bytes", REQUEST_BYTES_ADVISED)
                    .field(
                        "recommended-request-size",
                        format_size(REQUEST_BYTES_ADVISED),
                    ),
            );
        }
        events
    }

    /// Events about the limit of the size of the database.
    #[must_use]
    pub fn quota_events(&self) -> Vec<DeferredEvent> {
        let event = |level, message| {
            DeferredEvent::new(level, message)
                .field("quota-name", "v3-applier")
                .field("quota-size-bytes", self.storage.quota.reported())
        };
        let Some(bytes) = self.storage.quota.bytes() else {
            return vec![event(Level::Info, "disabled backend quota")];
        };
        let size = format_size(bytes);
        if self.storage.quota.flag() == 0 {
            let message = "enabled backend quota with default value";
            return vec![event(Level::Info, message).field("quota-size", size)];
        }
        let mut events = Vec::new();
        if bytes > Quota::ADVISED_BYTES_MAX {
            events.push(
                event(Level::Warn, "quota exceeds the maximum value")
                    .field("quota-size", &size)
                    .field("quota-maximum-size-bytes", Quota::ADVISED_BYTES_MAX)
                    .field("quota-maximum-size", format_size(Quota::ADVISED_BYTES_MAX)),
            );
        }
        events.push(event(Level::Info, "enabled backend quota").field("quota-size", size));
        events
    }

    /// The event `starting an etcd server`, which shows all settings.
    #[must_use]
    pub fn start_event(&self, facts: StartFacts) -> DeferredEvent {
        let event = DeferredEvent::new(Level::Info, "starting an etcd server")
            .field("etcd-version", version::ETCD_VERSION)
            .field("ferrod-version", version::FERROD_VERSION)
            .field("git-sha", version::git_sha())
            .field("go-version", version::runtime())
            .field("go-os", version::os())
            .field("go-arch", version::arch())
            .field("max-cpu-set", facts.cpus_used)
            .field("max-cpu-available", facts.cpus_available)
            .field("member-initialized", facts.member_initialized);
        let event = self.add_storage(self.add_cluster(self.add_member(event)));
        let event = discovery::add_fields(event, self.cluster.discovery.as_ref());
        event
            .field(
                "downgrade-check-interval",
                span(self.downgrade_check_time.unwrap_or_default()),
            )
            .field("max-learners", self.cluster.learners_max)
            // etcd accepts other values of this flag but always uses this one.
            .field("v2-deprecation", "write-only")
    }

    fn add_member(&self, event: DeferredEvent) -> DeferredEvent {
        let dedicated = self.wal_dir.as_deref().map(path_text).unwrap_or_default();
        let local_address = self.local_address().map(|address| address.to_string());
        let local_address = local_address.unwrap_or_default();
        event
            .field("name", &self.name)
            .field("data-dir", path_text(&self.data_dir))
            .field("wal-dir", &dedicated)
            .field("wal-dir-dedicated", dedicated)
            .field("member-dir", path_text(&self.member_dir()))
            .field("force-new-cluster", self.cluster.force_new)
            .field("heartbeat-interval", span(self.raft.heartbeat_interval))
            .field("election-timeout", span(self.raft.election_timeout))
            .field(
                "initial-election-tick-advance",
                self.raft.initial_election_tick_advance,
            )
            .field("snapshot-count", self.raft.snapshot_count)
            .field("max-wals", self.max_wals)
            .field("max-snapshots", self.max_snapshots)
            .field(
                "snapshot-catchup-entries",
                self.raft.snapshot_catchup_entries,
            )
            .field(
                "initial-advertise-peer-urls",
                texts(&self.advertise_peer_urls),
            )
            .field("listen-peer-urls", texts(&self.listen.peer_urls))
            .field("advertise-client-urls", texts(&self.advertise_client_urls))
            .field("listen-client-urls", texts(&self.listen.client_urls))
            .field("listen-metrics-urls", texts(&self.listen.metrics_urls))
            .field("local-address", local_address)
    }

    fn add_cluster(&self, event: DeferredEvent) -> DeferredEvent {
        let state = match self.cluster.state {
            ClusterState::New => "new",
            ClusterState::Existing => "existing",
        };
        event
            .field("cors", &self.web.cors)
            .field("host-whitelist", &self.web.host_whitelist)
            .field("initial-cluster", &self.cluster.initial)
            .field("initial-cluster-state", state)
            .field("initial-cluster-token", &self.cluster.token)
    }

    fn add_storage(&self, event: DeferredEvent) -> DeferredEvent {
        let retention = match self.compaction.auto {
            AutoCompaction::Off => GoDuration::ZERO,
            AutoCompaction::Periodic(span) => span,
            // etcd logs a number of revisions as if it were nanoseconds.
            AutoCompaction::Revisions(count) => GoDuration(count),
        };
        event
            .field("quota-backend-bytes", self.storage.quota.reported())
            .field("max-request-bytes", self.limits.request_bytes_max)
            .field("max-concurrent-streams", self.limits.concurrent_streams_max)
            .field("pre-vote", self.raft.pre_vote)
            .field("feature-gates", self.gates.log_text())
            .field(
                "initial-corrupt-check",
                self.gates.is_enabled(Gate::InitialCorruptCheck),
            )
            .field(
                "corrupt-check-time-interval",
                span(self.checks.newest.unwrap_or_default()),
            )
            .field(
                "compact-check-time-interval",
                span(self.checks.compactions.unwrap_or_default()),
            )
            .field("auto-compaction-mode", &self.compaction.mode)
            .field("auto-compaction-retention", retention.to_string())
            .field("auto-compaction-interval", retention.to_string())
    }

    /// The event `now serving peer/client/metrics`.
    #[must_use]
    pub fn serving_event(&self, member_id: &str) -> DeferredEvent {
        DeferredEvent::new(Level::Info, "now serving peer/client/metrics")
            .field("local-member-id", member_id)
            .field(
                "initial-advertise-peer-urls",
                texts(&self.advertise_peer_urls),
            )
            .field("listen-peer-urls", texts(&self.listen.peer_urls))
            .field("advertise-client-urls", texts(&self.advertise_client_urls))
            .field("listen-client-urls", texts(&self.listen.client_urls))
            .field("listen-metrics-urls", texts(&self.listen.metrics_urls))
    }

    /// The event `closing etcd server` or `closed etcd server`.
    #[must_use]
    pub fn closing_event(&self, message: &'static str) -> DeferredEvent {
        DeferredEvent::new(Level::Info, message)
            .field("name", &self.name)
            .field("data-dir", path_text(&self.data_dir))
            .field("advertise-peer-urls", texts(&self.advertise_peer_urls))
            .field("advertise-client-urls", texts(&self.advertise_client_urls))
    }
}

fn texts(urls: &[MemberUrl]) -> Vec<&str> {
    urls.iter().map(MemberUrl::as_str).collect()
}

fn span(span: std::time::Duration) -> String {
    GoDuration::from(span).to_string()
}

fn path_text(path: &Path) -> String {
    path.to_string_lossy().into_owned()
}

impl Config {
    /// The event `starting with client TLS`, if a URL for clients uses it.
    #[must_use]
    pub fn client_tls_event(&self) -> Option<DeferredEvent> {
        let uses_tls = self.listen.has_secure_client_url();
        uses_tls.then(|| self.tls_event("starting with client TLS", &self.security.clients))
    }

    /// The event `starting with peer TLS`, if a URL for other members uses it.
    #[must_use]
    pub fn peer_tls_event(&self) -> Option<DeferredEvent> {
        let uses_tls = self.listen.has_secure_peer_url();
        uses_tls.then(|| self.tls_event("starting with peer TLS", &self.security.peers))
    }

    fn tls_event(&self, message: &'static str, certificates: &Certificates) -> DeferredEvent {
        DeferredEvent::new(Level::Info, message)
            .field("tls-info", &certificates.text)
            .field("cipher-suites", &self.security.cipher_suites)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ProcessInput, Startup};

    fn config_of(words: &[&str]) -> Config {
        let startup = Startup::read(&ProcessInput::from_flags(words));
        startup.config().expect("the flags are valid")
    }

    fn texts_of(events: Vec<DeferredEvent>) -> Vec<String> {
        events.iter().map(DeferredEvent::to_string).collect()
    }

    /// The texts are those that etcd 3.5.1 logged for the same flags.
    #[test]
    fn quotas_are_logged_as_in_etcd() {
        assert_eq!(
            texts_of(config_of(&[]).quota_events()),
            [
                r#"info enabled backend quota with default value {"quota-name":"v3-applier","quota-size-bytes":2147483648,"quota-size":"2.1 GB"}"#
            ]
        );
        assert_eq!(
            texts_of(config_of(&["--quota-backend-bytes=-1"]).quota_events()),
            [r#"info disabled backend quota {"quota-name":"v3-applier","quota-size-bytes":-1}"#]
        );
        assert_eq!(
            texts_of(config_of(&["--quota-backend-bytes=8589934593"]).quota_events()),
            [
                r#"warn quota exceeds the maximum value {"quota-name":"v3-applier","quota-size-bytes":8589934593,"quota-size":"8.6 GB","quota-maximum-size-bytes":8589934592,"quota-maximum-size":"8.6 GB"}"#,
                r#"info enabled backend quota {"quota-name":"v3-applier","quota-size-bytes":8589934593,"quota-size":"8.6 GB"}"#,
            ]
        );
    }

    #[test]
    fn unusual_flags_cause_warnings() {
        assert_eq!(config_of(&[]).warnings(), []);
        let config = config_of(&[
            "--max-snapshots=3",
            "--v2-deprecation=gone",
            "--max-request-bytes=99999999",
            "--backend-batch-limit=5",
        ]);
        assert_eq!(
            texts_of(config.warnings()),
            [
                "warn --max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8. {}",
                "warn --v2-deprecation is deprecated and scheduled for removal in v3.8. The default value is enforced, ignoring user input. {}",
                r#"debug flag tunes a storage engine that is not in use; it has no effect {"flag":"backend-batch-limit"}"#,
                r#"warn exceeded recommended request limit {"max-request-bytes":99999999,"max-request-size":"100 MB","recommended-request-bytes":10485760,"recommended-request-size":"10 MB"}"#,
            ]
        );
    }

    #[test]
    fn the_start_event_shows_all_settings() {
        let words = ["--name=x", "--v2-deprecation=gone"];
        let event = config_of(&words).start_event(StartFacts::default());
        let text = event.to_string();
        let json = text.strip_prefix("info starting an etcd server ").unwrap();
        let fields: serde_json::Value = serde_json::from_str(json).unwrap();
        assert_eq!(fields.as_object().unwrap().len(), 59);
        for (name, value) in [
            ("etcd-version", "3.7.4".into()),
            ("data-dir", "x.etcd".into()),
            ("member-dir", "x.etcd/member".into()),
            ("heartbeat-interval", "100ms".into()),
            ("election-timeout", "1s".into()),
            ("initial-cluster", "x=http://localhost:2380".into()),
            ("quota-backend-bytes", serde_json::Value::from(2_u64 << 30)),
            ("auto-compaction-retention", "0s".into()),
            ("feature-gates", "".into()),
            ("v2-deprecation", "write-only".into()),
        ] {
            assert_eq!(fields[name], value, "{name}");
        }
    }
}
