//! Warnings about slow calls, with the messages and the fields of etcd. They name the client and the
//! keys, but never a value.

use std::time::{Duration, UNIX_EPOCH};

use ferrod_gotext::GoDuration;
use ferrod_logging::{excerpt, lazy, time_text};
use ferrod_metrics::Rpc;
use ferrod_proto::summary;

use super::dispatch::Call;

/// What a read has returned.
#[derive(Clone, Copy)]
pub(super) enum ReadResponse {
    Range { rows: usize, bytes: usize },
    Txn { bytes: usize },
}

impl Call {
    /// Logs a unary call that has ended, if it was slow.
    pub(super) fn warn_if_slow(&self, took: Duration, response_bytes: usize) {
        let engine = &self.worker.engine;
        // These wait for other clients.
        if took < engine.slow_call || matches!(self.rpc, Rpc::Lock | Rpc::ElectionCampaign) {
            return;
        }
        let (spent, method) = (GoDuration::from(took), lazy(|| self.path()));
        let began = engine.clock.wall().checked_sub(took).unwrap_or(UNIX_EPOCH);
        tracing::warn!(
            "start time" = %lazy(|| time_text(began)),
            "time spent" = %spent,
            remote = %lazy(|| self.remote()),
            "response type" = %method,
            "request size" = self.request().len(),
            "response size" = response_bytes,
            "request content" = %lazy(|| self.summary()),
            user = self.user_name(),
            // Two of them again, as earlier versions of ferrod call them.
            "time-spent" = %spent,
            "response-type" = %method,
            "expected-duration" = %GoDuration::from(engine.slow_call),
            "request stats"
        );
    }

    /// Logs a read, if it was slow. As in etcd, the wait for its read index counts.
    pub(super) fn warn_if_slow_read(&self, took: Duration, response: ReadResponse) {
        let engine = &self.worker.engine;
        if took < engine.slow_read {
            return;
        }
        engine.metrics.server.slow_apply_total.inc();
        let (prefix, response) = match response {
            ReadResponse::Range { rows, bytes } => (
                "read-only range ",
                format!("range_response_count:{rows} size:{bytes}"),
            ),
            ReadResponse::Txn { bytes } => ("read-only txn ", format!("size:{bytes}")),
        };
        tracing::warn!(
            took = %GoDuration::from(took),
            "expected-duration" = %GoDuration::from(engine.slow_read),
            prefix,
            request = %lazy(|| self.summary()),
            response,
            remote = %lazy(|| self.remote()),
            user = self.user_name(),
            "apply request took too long"
        );
    }

    fn summary(&self) -> String {
        summary::of_request(&self.path(), self.request())
    }

    fn path(&self) -> String {
        format!("/{}/{}", self.rpc.service(), self.rpc.method())
    }

    /// Empty if the call was refused before its message was read.
    fn request(&self) -> &[u8] {
        self.request.get().map_or(&[], |request| request)
    }

    fn remote(&self) -> String {
        let remote = self.limits.remote;
        remote.map_or_else(|| "unix".to_owned(), |address| address.to_string())
    }

    fn user_name(&self) -> Option<String> {
        let name = &self.user.username;
        (!name.is_empty()).then(|| excerpt(name))
    }
}
