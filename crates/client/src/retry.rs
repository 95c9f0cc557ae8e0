//! Retries: whether a failed attempt is repeated, and after which pause.

use std::time::Duration;

use ferrod_proto::ApiError;
use ferrod_proto::internal::UNSENT;
use tonic::{Code, Status};

use crate::error::code_of;
use crate::method::Repeat;
use crate::token::token_refusal;

/// Attempts after which a call gives up if servers are unavailable, or users keep changing.
pub(crate) const ATTEMPTS_MAX: u32 = 100;

/// How often one call gets a new token. More than one is needed if members restart.
pub(crate) const NEW_TOKENS_MAX: u32 = 3;

/// Pause after every endpoint has been tried once, at first and at most.
const PAUSE_MIN: Duration = Duration::from_millis(25);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The reaction to a failed attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RetryDecision {
    /// Nothing was sent: try the next endpoint, without a limit on attempts.
    Unsent,
    /// Try the next endpoint.
    Again,
    /// Request a new token, then try again.
    NewToken,
    /// Users or roles have changed since the server recognised the caller. Try again, with a new
    /// token if there is a password.
    OldRevision,
    /// Return the error.
    Final,
}

impl RetryDecision {
    pub(crate) fn of(status: &Status, repeat: Repeat, endpoints: usize) -> RetryDecision {
        if was_unsent(status) {
            return RetryDecision::Unsent;
        }
        match token_refusal(status.message()) {
            Some(ApiError::AuthOldRevision) => return RetryDecision::OldRevision,
            Some(_) => return RetryDecision::NewToken,
            None => {}
        }
        match ApiError::from_text(status.message()) {
            Some(ApiError::NotSupportedForLearner) if endpoints > 1 => RetryDecision::Again,
            _ if code_of(status) == Code::Unavailable && repeat == Repeat::Always => {
                RetryDecision::Again
            }
            _ => RetryDecision::Final,
        }
    }
}

/// Whether the attempt failed before there was a connection, or the member has sent it on.
fn was_unsent(status: &Status) -> bool {
    let mut source = std::error::Error::source(status);
    while let Some(error) = source {
        if error.is::<tonic::ConnectError>() {
            return true;
        }
        source = error.source();
    }
    status.code() == Code::Unavailable && status.message() == UNSENT
}

/// Pauses after each round over all endpoints. Without any connection the pauses become longer.
pub(crate) struct Rounds {
    endpoints: usize,
    tried: usize,
    unsent_pause: Duration,
}

impl Rounds {
    pub(crate) fn new(endpoints: usize) -> Rounds {
        Rounds {
            endpoints,
            tried: 0,
            unsent_pause: PAUSE_MIN,
        }
    }

    /// The pause before the next attempt.
    pub(crate) fn pause(&mut self, decision: RetryDecision) -> Duration {
        self.tried += 1;
        if !self.tried.is_multiple_of(self.endpoints) {
            return Duration::ZERO;
        }
        if decision != RetryDecision::Unsent {
            return PAUSE_MIN;
        }
        let pause = self.unsent_pause;
        self.unsent_pause = (pause * 2).min(PAUSE_MAX);
        pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decision(status: &Status, repeat: Repeat, endpoints: usize) -> RetryDecision {
        RetryDecision::of(status, repeat, endpoints)
    }

    #[test]
    fn reads_are_repeated_on_unavailable_and_writes_are_not() {
        let status = Status::unavailable("etcdserver: leader changed");
        assert_eq!(decision(&status, Repeat::Always, 1), RetryDecision::Again);
        assert_eq!(decision(&status, Repeat::IfUnsent, 1), RetryDecision::Final);
    }

    #[test]
    fn both_are_repeated_without_a_connection() {
        let refused = tonic::ConnectError(Box::from("refused"));
        let status = Status::from_error(Box::new(refused));
        assert_eq!(
            decision(&status, Repeat::IfUnsent, 1),
            RetryDecision::Unsent
        );
    }

    #[test]
    fn a_learner_is_left_for_another_endpoint() {
        let status = Status::failed_precondition("etcdserver: rpc not supported for learner");
        assert_eq!(decision(&status, Repeat::IfUnsent, 1), RetryDecision::Final);
        assert_eq!(decision(&status, Repeat::IfUnsent, 2), RetryDecision::Again);
    }

    #[test]
    fn a_stale_token_is_replaced() {
        let status = Status::unauthenticated("etcdserver: invalid auth token");
        assert_eq!(
            decision(&status, Repeat::IfUnsent, 1),
            RetryDecision::NewToken
        );
    }

    #[test]
    fn pauses_come_once_per_round() {
        let mut rounds = Rounds::new(2);
        assert_eq!(rounds.pause(RetryDecision::Unsent), Duration::ZERO);
        assert_eq!(rounds.pause(RetryDecision::Unsent), PAUSE_MIN);
        assert_eq!(rounds.pause(RetryDecision::Unsent), Duration::ZERO);
        assert_eq!(rounds.pause(RetryDecision::Unsent), PAUSE_MIN * 2);
    }
}
