//! The audit log: each change with its user, the address of the client, and the result.
//!
//! A thread of its own writes the records, so a slow disk never delays a call. If the queue is full
//! or the output fails, records are lost, and the next one that is written says how many. A record
//! contains keys and names, but never a value, a password or a token.

mod audited;
mod subject;

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use crossbeam_channel::{Receiver, Sender, bounded};
use ferrod_env::Clock;
use ferrod_logging::LineWriter;
use ferrod_metrics::{GrpcCode, Metrics, Rpc};
use ferrod_proto::ApiError;
use serde::Serialize;
use serde::ser::Serializer;

pub(crate) use audited::Audited;
pub(crate) use subject::Subject;

/// Limit of records that wait for the output. A record is at most a few kilobytes long.
const QUEUE_MAX: usize = 8 * 1024;
/// How long the end of the member waits for a slow output.
const FLUSH_WAIT: Duration = Duration::from_secs(2);

/// The running audit log.
pub struct AuditLog {
    queue: Sender<Message>,
    /// Records that are missing in the output, and are not reported there yet.
    lost: Arc<AtomicU64>,
    /// Whether successful calls that only read are recorded.
    reads: bool,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
}

enum Message {
    Record(Box<Record>),
    /// Asks for an answer when all earlier records are written.
    Flush(Sender<()>),
}

/// A call whose record is written when it ends.
pub(crate) struct AuditedCall {
    rpc: Rpc,
    remote: Option<SocketAddr>,
    is_tentative: bool,
    user: OnceLock<Arc<str>>,
    subject: OnceLock<Subject>,
}

/// How a call has ended.
pub(crate) struct CallResult {
    pub(crate) code: GrpcCode,
    /// The text of its error.
    pub(crate) error: Option<String>,
    /// The revision in its response.
    pub(crate) revision: Option<i64>,
}

struct Record {
    at: SystemTime,
    call: Arc<AuditedCall>,
    result: CallResult,
}

impl AuditLog {
    /// Opens the output and starts the thread.
    ///
    /// # Errors
    /// Those of the operating system.
    pub fn start(
        config: &ferrod_config::AuditLogConfig,
        clock: Arc<dyn Clock>,
        metrics: Arc<Metrics>,
    ) -> io::Result<AuditLog> {
        let (queue, records) = bounded(QUEUE_MAX);
        let writer = RecordWriter {
            output: LineWriter::open(&config.output, config.rotation)?,
            lost: Arc::default(),
            has_failed: false,
            metrics: metrics.clone(),
        };
        let lost = writer.lost.clone();
        let thread = std::thread::Builder::new().name("audit".to_owned());
        thread.spawn(move || writer.run(&records))?;
        Ok(AuditLog {
            queue,
            lost,
            reads: config.reads,
            clock,
            metrics,
        })
    }

    /// Notes a call that has ended.
    pub(crate) fn record(&self, call: Arc<AuditedCall>, result: CallResult) {
        if call.is_tentative && result.code == GrpcCode::PermissionDenied {
            return;
        }
        let is_refused = matches!(
            result.code,
            GrpcCode::PermissionDenied | GrpcCode::Unauthenticated
        ) || result.error.as_deref() == Some(ApiError::UserNameIsEmpty.text());
        if call.only_reads() && !self.reads && !is_refused {
            return;
        }
        let record = Box::new(Record {
            at: self.clock.wall(),
            call,
            result,
        });
        if self.queue.try_send(Message::Record(record)).is_err() {
            self.lost.fetch_add(1, Ordering::Relaxed);
            self.metrics.audit.lost_records_total.inc();
        }
    }

    /// Waits until all earlier records are written, but not long. Blocks the thread.
    pub(crate) fn flush(&self) {
        let (done, written) = bounded(1);
        let sent = self.queue.send_timeout(Message::Flush(done), FLUSH_WAIT);
        if sent.is_ok() {
            // The member ends even if the output is too slow.
            let _ = written.recv_timeout(FLUSH_WAIT);
        }
    }
}

impl AuditedCall {
    pub(crate) fn new(rpc: Rpc, remote: Option<SocketAddr>) -> AuditedCall {
        AuditedCall {
            rpc,
            remote,
            is_tentative: false,
            user: OnceLock::new(),
            subject: OnceLock::new(),
        }
    }

    /// For a call that another one follows if the user has no right to it. So it is only recorded
    /// if it succeeds.
    pub(crate) fn tentative(self) -> AuditedCall {
        AuditedCall {
            is_tentative: true,
            ..self
        }
    }

    /// Notes the name of the caller, which is known only with authentication.
    pub(crate) fn set_user(&self, name: Arc<str>) {
        // Only the first request of a stream counts.
        let _already = self.user.set(name);
    }

    /// Notes what the request is about.
    pub(crate) fn set_subject(&self, request: &impl Audited) {
        let _already = self.subject.set(request.subject());
    }

    fn only_reads(&self) -> bool {
        audited::only_reads(self.rpc) || self.subject.get().is_some_and(Subject::only_reads)
    }
}

/// Writes the records on the thread of the audit log.
struct RecordWriter {
    output: LineWriter,
    lost: Arc<AtomicU64>,
    /// Whether the last write has failed.
    has_failed: bool,
    metrics: Arc<Metrics>,
}

impl RecordWriter {
    fn run(mut self, messages: &Receiver<Message>) {
        for message in messages {
            match message {
                Message::Record(record) => self.write(&record),
                Message::Flush(done) => {
                    // The sender may have stopped waiting.
                    let _ = done.send(());
                }
            }
        }
    }

    fn write(&mut self, record: &Record) {
        let lost = self.lost.swap(0, Ordering::Relaxed);
        let line = record.line(lost);
        match self.output.write(&line) {
            Ok(()) => {
                self.metrics.audit.records_total.inc();
                if std::mem::take(&mut self.has_failed) {
                    tracing::info!("lost-records" = lost, "the audit log is written again");
                }
            }
            Err(error) => {
                self.lost.fetch_add(lost + 1, Ordering::Relaxed);
                self.metrics.audit.lost_records_total.inc();
                if !std::mem::replace(&mut self.has_failed, true) {
                    tracing::error!(%error, "failed to write the audit log; records are lost");
                }
            }
        }
    }
}

/// A line of the audit log. The order of the fields is that of the line.
#[derive(Serialize)]
struct Line<'r> {
    ts: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    user: Option<&'r str>,
    client: String,
    method: String,
    #[serde(
        skip_serializing_if = "Option::is_none",
        serialize_with = "fields_in_order"
    )]
    request: Option<&'r Subject>,
    code: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'r str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    revision: Option<i64>,
    /// Records between the previous line and this one that were not written.
    #[serde(rename = "lost-records", skip_serializing_if = "is_zero")]
    lost_records: u64,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
fn is_zero(number: &u64) -> bool {
    *number == 0
}

fn fields_in_order<S: Serializer>(
    subject: &Option<&Subject>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let fields = subject.map_or(&[][..], Subject::fields);
    serializer.collect_map(fields.iter().map(|(name, value)| (name, value)))
}

impl Record {
    fn line(&self, lost_records: u64) -> String {
        let (call, result) = (&self.call, &self.result);
        let line = Line {
            ts: ferrod_logging::time_text(self.at),
            user: call.user.get().map(AsRef::as_ref),
            client: match call.remote {
                Some(address) => address.to_string(),
                None => "unix".to_owned(),
            },
            method: format!("/{}/{}", call.rpc.service(), call.rpc.method()),
            request: call.subject.get().filter(|s| !s.fields().is_empty()),
            code: result.code.name(),
            error: result.error.as_deref(),
            revision: result.revision.filter(|revision| *revision != 0),
            lost_records,
        };
        serde_json::to_string(&line).expect("a line consists of texts and numbers")
    }
}

#[cfg(test)]
mod tests;
