//! Publishes this member in the cluster and in the log of the process.

mod greeting;

use std::sync::Arc;
use std::time::Duration;

use ferrod_config::version::ETCD_VERSION;
use ferrod_config::{Config, StartFacts};
use ferrod_gotext::GoDuration;
use ferrod_logging::DeferredEvent;
use ferrod_node::LogIndex;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::membershippb::{Attributes, ClusterMemberAttrSetRequest};
use ferrod_replica::CompletionQueue;

use super::open::texts;
use ferrod_engine::Engine;
pub(super) use greeting::invite;

const SNAPSHOT_POLL: Duration = Duration::from_millis(2);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Logs the addresses, and warnings about the configuration.
pub(super) fn listeners(config: &Config) {
    config.warnings().into_iter().for_each(DeferredEvent::emit);
    config.peer_listeners_event().emit();
    let tls_events = [config.peer_tls_event(), config.client_tls_event()];
    tls_events
        .into_iter()
        .flatten()
        .for_each(DeferredEvent::emit);
    config
        .client_listeners_events()
        .into_iter()
        .for_each(DeferredEvent::emit);
}

/// Logs how the member starts.
pub(super) fn start(config: &Config, runtimes: usize, member_initialized: bool) {
    let facts = StartFacts {
        member_initialized,
        cpus_used: runtimes,
        cpus_available: runtimes,
    };
    config.start_event(facts).emit();
    config
        .quota_events()
        .into_iter()
        .for_each(DeferredEvent::emit);
}

/// Logs the identity of the member, after its data were read.
pub(super) fn server(engine: &Engine) {
    let version = &engine.cluster.load().version;
    let cluster = version.is_some().then(|| engine.cluster_id.to_string());
    let decided = version.as_deref().map(|version| {
        let patch = version.rfind('.').unwrap_or(version.len());
        version[..patch].to_owned()
    });
    tracing::info!(
        "local-member-id" = %engine.member,
        "local-server-version" = ETCD_VERSION,
        "cluster-id" = cluster,
        "cluster-version" = decided.unwrap_or_else(|| "to_be_decided".to_owned()),
        "starting etcd server"
    );
}

/// Publishes the name and the client URLs of this member through the log. Waits until this is
/// applied, without a timeout.
pub(super) async fn publish(engine: &Arc<Engine>, config: &Config) {
    let attributes = Attributes {
        name: config.name.clone(),
        client_urls: texts(&config.advertise_client_urls),
    };
    let request = ClusterMemberAttrSetRequest {
        member_id: engine.member.0,
        member_attributes: Some(attributes.clone()),
    };
    // A member that joins gets a snapshot. If that contained the entry, it would wait for it in vain.
    while engine.node.status().applied == LogIndex::ZERO {
        tokio::time::sleep(SNAPSHOT_POLL).await;
    }
    let completions = Arc::new(CompletionQueue::default());
    loop {
        let request = Request::ClusterMemberAttrSet(request.clone());
        match engine.propose_as_member(request, &completions, None).await {
            Ok(_) => break,
            Err(error) => {
                tracing::debug!(%error, "failed to publish local member to cluster through raft")
            }
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    tracing::info!(
        "local-member-id" = %engine.member,
        "local-member-attributes" = %format!("{{Name:{} ClientURLs:{:?}}}", attributes.name, attributes.client_urls),
        "cluster-id" = %engine.cluster_id,
        "publish-timeout" = %GoDuration::from(engine.limits.request_timeout),
        "published local member to cluster through raft"
    );
}
