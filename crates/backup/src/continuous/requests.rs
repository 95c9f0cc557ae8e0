//! Requests of clients for a full backup.
//!
//! Each request draws a ticket. A backup answers all tickets that were drawn before it began, so it
//! has every write that was acknowledged before the request.

use std::time::Duration;

use ferrod_proto::backup::{FullBackup, WriteFullResponse};
use tokio::sync::watch;
use tonic::Status;

/// How long a call waits before it reports the progress.
const WAIT: Duration = Duration::from_secs(1);

/// Connects the calls of clients with the thread that ships. Clones share the requests.
#[derive(Debug, Clone, Default)]
pub struct FullRequests(watch::Sender<State>);

#[derive(Debug, Default)]
struct State {
    role: Role,
    /// The last ticket.
    drawn: u64,
    /// The last backup and the last failure, each with the last ticket that it answers.
    written: (u64, FullBackup),
    failed: (u64, String),
    /// The tickets up to this one are from earlier turns.
    expired: u64,
    written_bytes: u64,
    read_bytes: u64,
}

#[derive(Debug, Default, Clone, Copy)]
enum Role {
    #[default]
    NoBucket,
    Waiting,
    Shipping,
}

impl State {
    fn answered(&self) -> u64 {
        self.written.0.max(self.failed.0).max(self.expired)
    }

    fn response(&self, ticket: u64) -> Result<WriteFullResponse, Status> {
        let backup = match self.role {
            _ if ticket <= self.written.0 => Some(self.written.1.clone()),
            _ if ticket <= self.failed.0 => return Err(Status::aborted(&self.failed.1)),
            Role::NoBucket => {
                return Err(Status::failed_precondition(
                    "this member has no --backup-url",
                ));
            }
            Role::Shipping if ticket > self.expired => None,
            _ => {
                return Err(Status::failed_precondition(
                    "this member does not ship the log",
                ));
            }
        };
        Ok(WriteFullResponse {
            ticket,
            backup,
            written_bytes: self.written_bytes,
            read_bytes: self.read_bytes,
        })
    }
}

impl FullRequests {
    /// Answers a call of `Backup.WriteFull`. A ticket that this member does not know makes a new request.
    ///
    /// # Errors
    /// If this member does not ship, or the backup has failed.
    pub async fn wait(&self, mut ticket: u64) -> Result<WriteFullResponse, Status> {
        self.0.send_modify(|state| {
            if !(1..=state.drawn).contains(&ticket) {
                state.drawn += 1;
                ticket = state.drawn;
            }
            if !matches!(state.role, Role::Shipping) {
                state.expired = state.drawn;
            }
        });
        let mut changes = self.0.subscribe();
        let answered = changes.wait_for(|state| state.answered() >= ticket);
        drop(tokio::time::timeout(WAIT, answered).await);
        self.0.borrow().response(ticket)
    }

    pub(super) fn open(&self) {
        self.0.send_modify(|state| state.role = Role::Shipping);
    }

    /// Sends those who wait to the next member.
    pub(super) fn close(&self) {
        self.0
            .send_modify(|state| (state.role, state.expired) = (Role::Waiting, state.drawn));
    }

    pub(super) fn is_waiting(&self) -> bool {
        let state = self.0.borrow();
        state.drawn > state.answered()
    }

    /// A full backup begins. Returns the last ticket that it answers.
    pub(super) fn begin(&self) -> u64 {
        self.0
            .send_modify(|state| (state.written_bytes, state.read_bytes) = (0, 0));
        self.0.borrow().drawn
    }

    pub(super) fn add_written(&self, bytes: usize) {
        self.0
            .send_modify(|state| state.written_bytes += bytes as u64);
    }

    pub(super) fn set_read(&self, bytes: u64) {
        self.0.send_modify(|state| state.read_bytes = bytes);
    }

    pub(super) fn complete(&self, ticket: u64, backup: FullBackup) {
        self.0.send_modify(|state| state.written = (ticket, backup));
    }

    /// Fails all requests that wait.
    pub(super) fn fail(&self, reason: &str) {
        if self.is_waiting() {
            self.0
                .send_modify(|state| state.failed = (state.drawn, reason.to_owned()));
        }
    }
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    #[tokio::test]
    async fn only_a_backup_that_begins_after_a_request_answers_it() {
        let requests = FullRequests::default();
        let refusal = async |ticket| requests.wait(ticket).await.unwrap_err().code();
        assert_eq!(refusal(0).await, Code::FailedPrecondition);
        requests.open();
        assert!(!requests.is_waiting());

        let running = requests.begin();
        let earlier = async { requests.complete(running, FullBackup::default()) };
        let (response, ()) = tokio::join!(requests.wait(u64::MAX), earlier);
        let WriteFullResponse { ticket, backup, .. } = response.unwrap();
        assert!(backup.is_none() && requests.is_waiting());
        requests.complete(requests.begin(), FullBackup::default());

        let (failed, ()) = tokio::join!(refusal(0), async { requests.fail("no space") });
        let (relieved, ()) = tokio::join!(refusal(0), async { requests.close() });
        assert_eq!(
            [failed, relieved],
            [Code::Aborted, Code::FailedPrecondition]
        );
        assert!(requests.wait(ticket).await.unwrap().backup.is_some());
    }
}
