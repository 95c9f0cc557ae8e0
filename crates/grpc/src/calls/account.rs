//! Counts a call for its caller.

use std::net::IpAddr;
use std::time::Duration;

use super::dispatch::Call;
use crate::callers::{Account, Cost, Subject};
use crate::limits::turns::{CALL_BYTES, TurnRequest};

impl Call {
    pub(super) fn count_for_caller(&self, sent_bytes: usize, time: Duration) {
        let subject = Subject::of(self.rpc, self.request_bytes());
        let cost = Cost {
            requests: 1,
            writes: subject.writes.into(),
            received_bytes: self.request_bytes().len() as u64,
            sent_bytes: sent_bytes as u64,
            time,
            ..Cost::default()
        };
        let (name, address) = self.caller();
        self.worker
            .callers
            .count(name, address, subject.prefix, &cost);
    }

    pub(super) fn count_refusal(&self) {
        let prefix = Subject::of(self.rpc, self.request_bytes()).prefix;
        let cost = Cost {
            refused: 1,
            ..Cost::default()
        };
        let (name, address) = self.caller();
        self.worker.callers.count(name, address, prefix, &cost);
        self.worker.services.refusals.count(name, address, prefix);
        let engine = &self.worker.engine;
        let took = engine.clock.now().saturating_sub(self.began);
        engine.metrics.latency.refused.observe(took);
    }

    /// The account for the messages of a stream.
    pub(super) fn account(&self) -> Account {
        let (name, address) = self.caller();
        Account::new(
            name,
            address,
            Subject::of(self.rpc, self.request_bytes()).prefix,
        )
    }

    /// This call as a request in a fair queue. Its message must have been decoded.
    pub(super) fn turn_request(&self) -> TurnRequest<'_> {
        let ((name, address), message) = (self.caller(), self.request_bytes());
        TurnRequest {
            engine: &self.worker.engine,
            callers: &self.worker.callers,
            name,
            address,
            prefix: Subject::of(self.rpc, message).prefix,
            bytes: CALL_BYTES + u64::from(self.options.held_bytes) + message.len() as u64,
            deadline: self.options.timeout.map(|timeout| self.began + timeout),
        }
    }

    pub(super) fn request_bytes(&self) -> &[u8] {
        self.request.get().map_or(&[], |request| request)
    }

    /// Tells the connection whose responses it carries.
    pub(super) fn name_caller(&self) {
        let (name, _) = self.caller();
        if !name.is_empty() {
            self.limits.name_caller(name);
        }
    }

    fn caller(&self) -> (&str, Option<IpAddr>) {
        let name = match (self.user.username.as_str(), self.credentials.common_name()) {
            ("", Some(common_name)) => common_name,
            (user, _) => user,
        };
        (name, self.limits.remote.map(|remote| remote.ip()))
    }
}
