//! Sends spans to the collector, several at a time.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ferrod_config::{DistributedTracing, version};
use ferrod_proto::otlp::trace_service_client::TraceServiceClient;
use ferrod_proto::otlp::{
    ExportTraceServiceRequest, Resource, ResourceSpans, Scope, ScopeSpans, Span,
};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout, timeout_at};
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

use super::{Message, text};

/// Limit of spans in one request.
const BATCH_MAX: usize = 512;
/// How long a span waits for others.
const BATCH_WAIT: Duration = Duration::from_secs(5);
/// Limit for one request. Spans are dropped if it fails.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The spans that wait to be sent.
pub struct SpanQueue {
    messages: mpsc::Receiver<Message>,
    /// Spans for which there was no room.
    dropped: Arc<AtomicU64>,
}

/// Spans for one request.
#[derive(Default)]
struct Batch {
    spans: Vec<Span>,
    /// Gets an answer when they are sent.
    flushing: Option<oneshot::Sender<()>>,
}

impl SpanQueue {
    pub(super) fn new(messages: mpsc::Receiver<Message>, dropped: Arc<AtomicU64>) -> SpanQueue {
        SpanQueue { messages, dropped }
    }

    /// Waits for spans, and a while for further ones. `None` after the last one.
    async fn next_batch(&mut self) -> Option<Batch> {
        let mut batch = Batch::default();
        batch.add(self.messages.recv().await?);
        let deadline = Instant::now() + BATCH_WAIT;
        while batch.spans.len() < BATCH_MAX && batch.flushing.is_none() {
            match timeout_at(deadline, self.messages.recv()).await {
                Ok(Some(message)) => batch.add(message),
                Ok(None) | Err(_) => break,
            }
        }
        Some(batch)
    }

    #[cfg(test)]
    pub(super) fn take_waiting(&mut self) -> Vec<Span> {
        let mut batch = Batch::default();
        while let Ok(message) = self.messages.try_recv() {
            batch.add(message);
        }
        batch.spans
    }
}

impl Batch {
    fn add(&mut self, message: Message) {
        match message {
            Message::Span(span) => self.spans.push(*span),
            Message::Flush(done) => self.flushing = Some(done),
        }
    }
}

/// Sends all spans of the queue. Never returns while the member runs.
pub async fn export(config: DistributedTracing, mut queue: SpanQueue) {
    let endpoint = match Endpoint::from_shared(format!("http://{}", config.address)) {
        Ok(endpoint) => endpoint.connect_timeout(REQUEST_TIMEOUT),
        Err(error) => {
            let address = &config.address;
            tracing::error!(address, %error, "failed to start distributed tracing");
            return;
        }
    };
    tracing::info!(
        address = config.address,
        "service-name" = config.service_name,
        "service-instance-id" = config.instance_id,
        "sampling-rate" = config.per_million,
        "distributed tracing enabled"
    );
    let resource = resource(&config);
    let mut client = TraceServiceClient::new(endpoint.connect_lazy());
    let mut has_failed = false;
    while let Some(batch) = queue.next_batch().await {
        if !batch.spans.is_empty() {
            let sent = send(&mut client, &resource, batch.spans).await;
            // A collector that is away is reported once.
            match &sent {
                Err(error) if !has_failed => {
                    let text = ferrod_logging::error_chain(error);
                    tracing::warn!(error = text, "failed to send spans to the collector");
                }
                Ok(()) if has_failed => tracing::info!("spans are sent to the collector again"),
                Ok(()) | Err(_) => {}
            }
            has_failed = sent.is_err();
        }
        let dropped = queue.dropped.swap(0, Ordering::Relaxed);
        if dropped > 0 {
            tracing::warn!(dropped, "there were more spans than the collector accepts");
        }
        if let Some(done) = batch.flushing {
            // The sender may have stopped waiting.
            let _ = done.send(());
        }
    }
}

/// What all spans have in common.
fn resource(config: &DistributedTracing) -> Resource {
    let mut attributes = vec![text("service.name", &config.service_name)];
    if !config.instance_id.is_empty() {
        attributes.push(text("service.instance.id", &config.instance_id));
    }
    Resource { attributes }
}

async fn send(
    client: &mut TraceServiceClient<Channel>,
    resource: &Resource,
    spans: Vec<Span>,
) -> Result<(), Status> {
    let scope = Scope {
        name: "ferrod".to_owned(),
        version: version::FERROD_VERSION.to_owned(),
    };
    let spans = ScopeSpans {
        scope: Some(scope),
        spans,
    };
    let request = ExportTraceServiceRequest {
        resource_spans: vec![ResourceSpans {
            resource: Some(resource.clone()),
            scope_spans: vec![spans],
        }],
    };
    let sending = timeout(REQUEST_TIMEOUT, client.export(request));
    match sending.await {
        Ok(answer) => answer.map(drop),
        Err(_) => Err(Status::deadline_exceeded("the collector does not answer")),
    }
}
