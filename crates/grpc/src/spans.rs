//! Distributed tracing: a span for each traced call, sent to an OpenTelemetry collector.
//!
//! The client decides whether a call is traced if its headers contain a trace context. Otherwise a
//! part of the calls is chosen by chance.
//!
//! A call needs only one span with a few fields, so the messages are built here, and sent with the
//! gRPC client that also connects the members. The libraries of OpenTelemetry would be six more
//! crates with 60,000 lines.

mod exporter;
mod trace_context;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use ferrod_config::DistributedTracing;
use ferrod_env::{Clock, Random, RealRandom};
use ferrod_metrics::Rpc;
use ferrod_proto::otlp::{AnyValue, KeyValue, Span, Status, any_value, span, status};
use http::HeaderMap;
use tokio::sync::{mpsc, oneshot};
use tonic::Code;

pub use exporter::{SpanQueue, export};
use trace_context::TraceContext;

/// Limit of spans that wait to be sent. Further ones are dropped.
const QUEUE_MAX: usize = 2048;
/// How long the end of the member waits for the collector.
const FLUSH_WAIT: Duration = Duration::from_secs(2);

/// Makes the spans of calls.
pub struct Tracer {
    queue: mpsc::Sender<Message>,
    dropped: Arc<AtomicU64>,
    /// A trace that begins here is recorded if the number in its id is below this.
    threshold: u64,
    random: RealRandom,
    clock: Arc<dyn Clock>,
}

enum Message {
    Span(Box<Span>),
    /// Asks for an answer when all earlier spans are sent.
    Flush(oneshot::Sender<()>),
}

/// The span of a running call.
pub(crate) struct OpenSpan {
    tracer: Arc<Tracer>,
    span: Box<Span>,
}

impl Tracer {
    /// Returns the queue for [`export`] too.
    pub fn new(
        config: &DistributedTracing,
        random: RealRandom,
        clock: Arc<dyn Clock>,
    ) -> (Tracer, SpanQueue) {
        let (queue, spans) = mpsc::channel(QUEUE_MAX);
        let dropped = Arc::default();
        let tracer = Tracer {
            queue,
            dropped: Arc::clone(&dropped),
            threshold: threshold(config.per_million),
            random,
            clock,
        };
        (tracer, SpanQueue::new(spans, dropped))
    }

    /// Begins the span of a call; `None` if it is not traced.
    pub(crate) fn begin(
        self: &Arc<Tracer>,
        rpc: Rpc,
        headers: &HeaderMap,
        remote: Option<SocketAddr>,
    ) -> Option<OpenSpan> {
        let context = match TraceContext::from_headers(headers) {
            Some(context) => context.is_sampled().then_some(context)?,
            None if self.threshold == 0 => return None,
            None => {
                let context = TraceContext::begin([self.random.next_u64(), self.random.next_u64()]);
                (context.number() < self.threshold).then_some(context)?
            }
        };
        let name = format!("{}/{}", rpc.service(), rpc.method());
        // As in etcd. The name of the server is an attribute of all its spans.
        let mut attributes = vec![text("rpc.system.name", "grpc"), text("rpc.method", &name)];
        if let Some(remote) = remote {
            attributes.push(text("client.address", &remote.ip().to_string()));
            attributes.push(integer("client.port", remote.port().into()));
        }
        let span = Span {
            trace_id: context.trace_id,
            // Zero would mean that there is no span.
            span_id: Bytes::copy_from_slice(&self.random.next_u64().max(1).to_be_bytes()),
            trace_state: context.state,
            parent_span_id: context.parent,
            name,
            kind: span::Kind::Server as i32,
            start_time_unix_nano: unix_nanos(self.clock.wall()),
            attributes,
            flags: context.flags,
            ..Span::default()
        };
        Some(OpenSpan {
            tracer: self.clone(),
            span: Box::new(span),
        })
    }

    /// Waits until all earlier spans are sent, but not long.
    pub(crate) async fn flush(&self) {
        let sending = async {
            let (done, sent) = oneshot::channel();
            if self.queue.send(Message::Flush(done)).await.is_ok() {
                // Without an answer, the exporter has ended.
                let _ended = sent.await;
            }
        };
        let _late = tokio::time::timeout(FLUSH_WAIT, sending).await;
    }
}

impl OpenSpan {
    /// Sends the span with the result of the call.
    pub(crate) fn end(self, code: Code, error: Option<&str>) {
        let OpenSpan { tracer, mut span } = self;
        span.end_time_unix_nano = unix_nanos(tracer.clock.wall()).max(span.start_time_unix_nano);
        let code_name = text("rpc.response.status_code", name_of(code));
        span.attributes.push(code_name);
        if is_fault(code) {
            span.status = Some(Status {
                message: error.unwrap_or_default().to_owned(),
                code: status::Code::Error as i32,
            });
        }
        if tracer.queue.try_send(Message::Span(span)).is_err() {
            tracer.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Whether an error is the server's fault. The others are in order for a server, so their spans
/// have no error.
///
/// Source: OpenTelemetry's conventions for gRPC.
fn is_fault(code: Code) -> bool {
    matches!(
        code,
        Code::Unknown
            | Code::DeadlineExceeded
            | Code::Unimplemented
            | Code::Internal
            | Code::Unavailable
            | Code::DataLoss
    )
}

/// The name of a status code in gRPC's documentation.
fn name_of(code: Code) -> &'static str {
    match code {
        Code::Ok => "OK",
        Code::Cancelled => "CANCELLED",
        Code::Unknown => "UNKNOWN",
        Code::InvalidArgument => "INVALID_ARGUMENT",
        Code::DeadlineExceeded => "DEADLINE_EXCEEDED",
        Code::NotFound => "NOT_FOUND",
        Code::AlreadyExists => "ALREADY_EXISTS",
        Code::PermissionDenied => "PERMISSION_DENIED",
        Code::ResourceExhausted => "RESOURCE_EXHAUSTED",
        Code::FailedPrecondition => "FAILED_PRECONDITION",
        Code::Aborted => "ABORTED",
        Code::OutOfRange => "OUT_OF_RANGE",
        Code::Unimplemented => "UNIMPLEMENTED",
        Code::Internal => "INTERNAL",
        Code::Unavailable => "UNAVAILABLE",
        Code::DataLoss => "DATA_LOSS",
        Code::Unauthenticated => "UNAUTHENTICATED",
    }
}

/// The part of all 63-bit numbers that this many of a million make up.
fn threshold(per_million: u32) -> u64 {
    const ALL: u128 = 1 << 63;
    (ALL * u128::from(per_million) / 1_000_000) as u64
}

fn unix_nanos(time: SystemTime) -> u64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_nanos()).unwrap_or(u64::MAX)
}

fn text(key: &str, value: &str) -> KeyValue {
    attribute(key, any_value::Value::Text(value.to_owned()))
}

fn integer(key: &str, value: i64) -> KeyValue {
    attribute(key, any_value::Value::Integer(value))
}

fn attribute(key: &str, value: any_value::Value) -> KeyValue {
    KeyValue {
        key: key.to_owned(),
        value: Some(AnyValue { value: Some(value) }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ferrod_env::RealClock;
    use http::HeaderValue;

    const SAMPLED: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    const NOT_SAMPLED: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00";

    /// The spans of as many calls with this header.
    fn spans(per_million: u32, header: Option<&'static str>, calls: usize) -> Vec<Span> {
        let config = DistributedTracing {
            address: String::new(),
            service_name: String::new(),
            instance_id: String::new(),
            per_million,
        };
        let random = RealRandom::new().unwrap();
        let (tracer, mut queue) = Tracer::new(&config, random, Arc::new(RealClock::new()));
        let tracer = Arc::new(tracer);
        let header = header.map(|text| ("traceparent", HeaderValue::from_static(text)));
        let headers: HeaderMap = header
            .into_iter()
            .map(|(name, value)| (name.parse().unwrap(), value))
            .collect();
        for _ in 0..calls {
            if let Some(span) = tracer.begin(Rpc::Put, &headers, None) {
                span.end(Code::Internal, Some("broken"));
            }
        }
        queue.take_waiting()
    }

    #[test]
    fn the_client_decides_before_the_rate() {
        assert_eq!(spans(0, None, 10).len(), 0);
        assert_eq!(spans(1_000_000, None, 10).len(), 10);
        let half = spans(500_000, None, 1_000).len();
        assert!((300..700).contains(&half), "{half}");
        assert_eq!(spans(1_000_000, Some(NOT_SAMPLED), 10).len(), 0);
        let continued = spans(0, Some(SAMPLED), 1).remove(0);
        assert_eq!(
            continued.trace_id[..4],
            [0x0a, 0xf7, 0x65, 0x19],
            "{continued:?}"
        );
        assert_eq!(continued.parent_span_id.len(), 8);
        assert_eq!(continued.name, "etcdserverpb.KV/Put");
        assert_eq!(continued.status.unwrap().message, "broken");
    }
}
