//! A small OpenTelemetry collector.

use std::net::SocketAddr;

use anyhow::{Context, Result};
use ferrod_harness::PATIENCE;
use ferrod_proto::otlp::trace_service_server::{TraceService, TraceServiceServer};
use ferrod_proto::otlp::{ExportTraceServiceRequest, ExportTraceServiceResponse, Span};
use tokio::net::TcpListener;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio_stream::wrappers::TcpListenerStream;
use tonic::{Request, Response, Status, transport::Server};

/// Receives spans until it is dropped.
pub(super) struct Collector {
    pub(super) address: SocketAddr,
    /// Each span, with the attributes of its process as text.
    spans: UnboundedReceiver<(Span, String)>,
}

struct Service(UnboundedSender<(Span, String)>);

#[tonic::async_trait]
impl TraceService for Service {
    async fn export(
        &self,
        request: Request<ExportTraceServiceRequest>,
    ) -> Result<Response<ExportTraceServiceResponse>, Status> {
        for process in request.into_inner().resource_spans {
            let resource = format!("{:?}", process.resource);
            for span in process
                .scope_spans
                .into_iter()
                .flat_map(|scope| scope.spans)
            {
                // The test may have ended.
                let _ended = self.0.send((span, resource.clone()));
            }
        }
        Ok(Response::new(ExportTraceServiceResponse::default()))
    }
}

impl Collector {
    pub(super) async fn start() -> Result<Collector> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;
        let (received, spans) = unbounded_channel();
        let service = TraceServiceServer::new(Service(received));
        let connections = TcpListenerStream::new(listener);
        tokio::spawn(Server::builder().serve_with_incoming(service, connections));
        Ok(Collector { address, spans })
    }

    /// The next span of this name.
    pub(super) async fn next(&mut self, name: &str) -> Result<(Span, String)> {
        let matching = async {
            loop {
                let (span, resource) = self.spans.recv().await.context("the collector ended")?;
                if span.name == name {
                    return Ok((span, resource));
                }
            }
        };
        let received = tokio::time::timeout(PATIENCE, matching).await;
        received.with_context(|| format!("no span {name}"))?
    }
}
