//! Metrics of gRPC calls: `grpc_server_*`.

use std::sync::{Arc, OnceLock};

use prometheus::{Histogram, HistogramVec, IntCounter, IntCounterVec};

use crate::buckets;
use crate::registrar::Registrar;

mod rpc;

pub use rpc::{Rpc, RpcKind};

/// The gRPC status code with which a call ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are gRPC's")]
pub enum GrpcCode {
    Ok,
    Canceled,
    Unknown,
    InvalidArgument,
    DeadlineExceeded,
    NotFound,
    AlreadyExists,
    PermissionDenied,
    ResourceExhausted,
    FailedPrecondition,
    Aborted,
    OutOfRange,
    Unimplemented,
    Internal,
    Unavailable,
    DataLoss,
    Unauthenticated,
}

impl GrpcCode {
    /// Every code, in the order of its number.
    pub const ALL: [GrpcCode; 17] = [
        GrpcCode::Ok,
        GrpcCode::Canceled,
        GrpcCode::Unknown,
        GrpcCode::InvalidArgument,
        GrpcCode::DeadlineExceeded,
        GrpcCode::NotFound,
        GrpcCode::AlreadyExists,
        GrpcCode::PermissionDenied,
        GrpcCode::ResourceExhausted,
        GrpcCode::FailedPrecondition,
        GrpcCode::Aborted,
        GrpcCode::OutOfRange,
        GrpcCode::Unimplemented,
        GrpcCode::Internal,
        GrpcCode::Unavailable,
        GrpcCode::DataLoss,
        GrpcCode::Unauthenticated,
    ];

    /// The code with this number, or `Unknown` if there is none.
    #[must_use]
    pub fn from_number(number: i32) -> GrpcCode {
        usize::try_from(number)
            .ok()
            .and_then(|number| GrpcCode::ALL.get(number).copied())
            .unwrap_or(GrpcCode::Unknown)
    }

    /// The name in metrics, such as `OK` or `PermissionDenied`.
    #[must_use]
    pub fn name(self) -> String {
        match self {
            GrpcCode::Ok => "OK".to_owned(),
            // The variants are named like the labels.
            other => format!("{other:?}"),
        }
    }
}

/// Calls of clients: `grpc_server_*`.
#[derive(Debug)]
pub struct GrpcMetrics {
    families: Families,
    methods: [OnceLock<Arc<MethodMetrics>>; Rpc::ALL.len()],
}

#[derive(Debug)]
struct Families {
    started: IntCounterVec,
    handled: IntCounterVec,
    received: IntCounterVec,
    sent: IntCounterVec,
    received_bytes: IntCounter,
    sent_bytes: IntCounter,
    seconds: Option<HistogramVec>,
}

impl GrpcMetrics {
    pub(crate) fn new(r: &Registrar<'_>, extensive: bool) -> GrpcMetrics {
        const METHOD: [&str; 3] = ["grpc_type", "grpc_service", "grpc_method"];
        const RESULT: [&str; 4] = ["grpc_type", "grpc_service", "grpc_method", "grpc_code"];
        let grpc = GrpcMetrics {
            families: Families {
                started: r.counters("grpc_server_started_total", "Calls that began.", &METHOD),
                handled: r.counters("grpc_server_handled_total", "Calls that ended.", &RESULT),
                received: r.counters(
                    "grpc_server_msg_received_total",
                    "Messages that came from clients.",
                    &METHOD,
                ),
                sent: r.counters(
                    "grpc_server_msg_sent_total",
                    "Messages that went to clients.",
                    &METHOD,
                ),
                received_bytes: r.counter(
                    "etcd_network_client_grpc_received_bytes_total",
                    "Bytes of messages that came from clients.",
                ),
                sent_bytes: r.counter(
                    "etcd_network_client_grpc_sent_bytes_total",
                    "Bytes of messages that went to clients.",
                ),
                seconds: extensive.then(|| {
                    r.histograms(
                        "grpc_server_handling_seconds",
                        "How long calls took.",
                        &METHOD,
                        buckets::grpc(),
                    )
                }),
            },
            methods: std::array::from_fn(|_| OnceLock::new()),
        };
        for rpc in Rpc::ALL.iter().filter(|rpc| rpc.is_preset()) {
            grpc.method(*rpc);
        }
        grpc
    }

    /// The number of calls that have begun, of all methods.
    #[doc(hidden)]
    #[must_use]
    pub fn started_total(&self) -> u64 {
        let used = self.methods.iter().filter_map(OnceLock::get);
        used.map(|method| method.started.get()).sum()
    }

    /// The handles of a method.
    pub fn method(&self, rpc: Rpc) -> &Arc<MethodMetrics> {
        self.methods[rpc as usize].get_or_init(|| Arc::new(MethodMetrics::new(&self.families, rpc)))
    }
}

/// The handles of one method.
#[derive(Debug)]
pub struct MethodMetrics {
    started: IntCounter,
    handled: [IntCounter; GrpcCode::ALL.len()],
    received: IntCounter,
    sent: IntCounter,
    /// Shared by all methods.
    received_bytes: IntCounter,
    sent_bytes: IntCounter,
    seconds: Option<Histogram>,
}

impl MethodMetrics {
    fn new(families: &Families, rpc: Rpc) -> MethodMetrics {
        let labels = [rpc.kind().name(), rpc.service(), rpc.method()];
        let [kind, service, method] = labels;
        MethodMetrics {
            started: families.started.with_label_values(&labels),
            handled: GrpcCode::ALL.map(|code| {
                let labels = [kind, service, method, &code.name()];
                families.handled.with_label_values(&labels)
            }),
            received: families.received.with_label_values(&labels),
            sent: families.sent.with_label_values(&labels),
            received_bytes: families.received_bytes.clone(),
            sent_bytes: families.sent_bytes.clone(),
            seconds: families
                .seconds
                .as_ref()
                .map(|family| family.with_label_values(&labels)),
        }
    }

    /// Counts a call that begins.
    pub fn begin(self: &Arc<MethodMetrics>) -> RunningCall {
        self.started.inc();
        RunningCall {
            method: self.clone(),
            ended: false,
        }
    }

    /// Counts a message from a client. `bytes` is its length without gRPC's prefix.
    pub fn receive(&self, bytes: usize) {
        self.received.inc();
        self.received_bytes.inc_by(bytes as u64);
    }

    /// Counts messages to a client. `bytes` is their length without gRPC's prefixes.
    pub fn send(&self, messages: usize, bytes: usize) {
        self.sent.inc_by(messages as u64);
        self.sent_bytes.inc_by(bytes as u64);
    }
}

/// A running call. It is counted as ended exactly once, because a call that never ends would look
/// like an open stream.
#[derive(Debug)]
pub struct RunningCall {
    method: Arc<MethodMetrics>,
    ended: bool,
}

impl RunningCall {
    /// The handles of its method.
    #[must_use]
    pub fn method(&self) -> &MethodMetrics {
        &self.method
    }

    /// Counts it as ended. `seconds` matters only with extensive metrics.
    pub fn end(mut self, code: GrpcCode, seconds: f64) {
        self.ended = true;
        self.method.handled[code as usize].inc();
        if let Some(histogram) = &self.method.seconds {
            histogram.observe(seconds);
        }
    }
}

impl Drop for RunningCall {
    /// A dropped call was cancelled by its client.
    fn drop(&mut self) {
        if !self.ended {
            self.method.handled[GrpcCode::Canceled as usize].inc();
        }
    }
}
