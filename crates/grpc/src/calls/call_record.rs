//! Everything that is noted about a call when it ends: in the metrics, in its trace, and in the
//! audit log.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ferrod_framing::PREFIX_BYTES;
use ferrod_metrics::{GrpcCode, Rpc, RunningCall};
use ferrod_proto::etcdserverpb::ResponseHeader;
use ferrod_proto::internal::Fields;
use http::HeaderMap;
use prost::Message;
use tonic::{Code, Status};

use super::status;
use crate::audit::{AuditLog, AuditedCall, CallResult};
use crate::callers::{Account, Callers, Cost};
use crate::limits::connection::ConnectionLimits;
use crate::spans::OpenSpan;
use crate::worker::Worker;

/// Notes a call when it ends. If it is dropped, its client has cancelled the call.
pub struct CallRecord {
    counted: Option<RunningCall>,
    traced: Option<OpenSpan>,
    audited: Option<(Arc<AuditLog>, Arc<AuditedCall>)>,
    /// Where the messages of a stream are counted for its caller.
    account: Option<Box<(Arc<Callers>, Account)>>,
}

impl CallRecord {
    /// `is_tentative` is explained at [`AuditedCall::tentative`].
    pub(super) fn begin(
        worker: &Worker,
        limits: &ConnectionLimits,
        rpc: Rpc,
        headers: &HeaderMap,
        is_tentative: bool,
    ) -> CallRecord {
        let tracer = worker.services.tracer.as_ref();
        let audit_log = worker.services.audit_log.as_ref();
        CallRecord {
            account: None,
            counted: Some(worker.engine.metrics.grpc.method(rpc).begin()),
            traced: tracer.and_then(|tracer| tracer.begin(rpc, headers, limits.remote)),
            audited: audit_log.map(|audit_log| {
                let call = AuditedCall::new(rpc, limits.remote);
                let call = match is_tentative {
                    true => call.tentative(),
                    false => call,
                };
                (audit_log.clone(), Arc::new(call))
            }),
        }
    }

    /// Counts sent messages. `bytes` is their length without gRPC's prefixes.
    pub(super) fn count_sent(&self, messages: usize, bytes: usize) {
        if let Some(counted) = &self.counted {
            counted.method().send(messages, bytes);
        }
        if let Some((callers, account)) = self.account.as_deref() {
            let cost = Cost {
                sent_bytes: bytes as u64,
                ..Cost::default()
            };
            callers.count_for(account, &cost);
        }
    }

    /// Also counts the sent messages for the caller from now on.
    pub(super) fn counted_for(mut self, callers: &Arc<Callers>, account: Account) -> CallRecord {
        self.account = Some(Box::new((callers.clone(), account)));
        self
    }

    /// What the audit log will say about it, if there is one.
    pub(super) fn audited(&self) -> Option<Arc<AuditedCall>> {
        self.audited.as_ref().map(|(_, call)| call.clone())
    }

    /// Notes that it has ended with a response, which `message` contains in its first buffers.
    pub(super) fn end_with(mut self, message: &VecDeque<Bytes>, took: Duration) {
        let revision = match self.audited {
            Some(_) => message.front().and_then(|first| revision_in(first)),
            None => None,
        };
        self.note(Code::Ok, None, revision, took);
    }

    /// Notes that it has ended successfully, or with an error.
    pub(super) fn end(mut self, result: Result<(), &Status>, took: Duration) {
        match result {
            Ok(()) => self.note(Code::Ok, None, None, took),
            Err(error) => self.note(error.code(), Some(&status::message(error)), None, took),
        }
    }

    fn note(&mut self, code: Code, error: Option<&str>, revision: Option<i64>, took: Duration) {
        let name = GrpcCode::from_number(code as i32);
        if let Some(counted) = self.counted.take() {
            counted.end(name, took.as_secs_f64());
        }
        if let Some(span) = self.traced.take() {
            span.end(code, error);
        }
        if let Some((audit_log, call)) = self.audited.take() {
            let result = CallResult {
                code: name,
                error: error.map(str::to_owned),
                revision,
            };
            audit_log.record(call, result);
        }
    }
}

impl Drop for CallRecord {
    fn drop(&mut self) {
        if self.counted.is_some() {
            self.note(Code::Cancelled, None, None, Duration::ZERO);
        }
    }
}

/// The revision in the header of a response. Every response of etcd's API begins with its header.
fn revision_in(message: &[u8]) -> Option<i64> {
    let (number, value) = Fields::new(message.get(PREFIX_BYTES..)?).next()?.ok()?;
    let header = value.bytes().filter(|_| number == 1)?;
    Some(ResponseHeader::decode(header).ok()?.revision)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ferrod_framing::encode_frame;
    use ferrod_proto::etcdserverpb::{MoveLeaderResponse, PutResponse};

    #[test]
    fn the_revision_is_found_in_the_header() {
        let header = ResponseHeader {
            cluster_id: u64::MAX,
            revision: 7,
            ..ResponseHeader::default()
        };
        let response = PutResponse {
            header: Some(header),
            prev_kv: None,
        };
        let response = encode_frame(&response).unwrap();
        assert_eq!(revision_in(&response), Some(7));
        assert_eq!(revision_in(&response[..10]), None);
        let empty = encode_frame(&MoveLeaderResponse { header: None }).unwrap();
        assert_eq!(revision_in(&empty), None);
    }
}
