//! Checks the responses that clients received, from a simulated cluster or from real processes.
//!
//! The checkers know only the guarantees, not the code. They start from a [`Timeline`], which has
//! every change of every revision as one complete watch reports it. They compare it with the
//! responses to requests ([`history`]), the events of watches ([`watch`]) and the ends of leases
//! ([`lease`]). Times are nanoseconds of one exact clock, which the members do not have.

pub mod history;
pub mod lease;
mod model;
pub mod report;
mod timeline;
pub mod watch;

pub use model::{Request, Response, execute};
pub use timeline::{Change, Timeline};

/// A promise that was broken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// Its name in the list of promises, such as `P-KV-01`.
    pub promise: &'static str,
    /// The observation that contradicts it.
    pub text: String,
}

impl Violation {
    /// A promise was broken; `text` says how.
    pub fn new(promise: &'static str, text: impl Into<String>) -> Violation {
        Violation {
            promise,
            text: text.into(),
        }
    }
}

impl std::fmt::Display for Violation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.promise, self.text)
    }
}

impl std::error::Error for Violation {}
