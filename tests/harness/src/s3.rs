//! S3 servers on loopback, each with one bucket and static credentials.
//!
//! [`S3Server`] is small, runs in the process of the test, counts requests and has faults.
//! [`Seaweed`] is the real SeaweedFS. Give a process that gets their `url()` their `env()` too, so
//! that it looks for no other endpoint and no other credentials.

mod faults;
mod multipart;
mod objects;
mod seaweed;
mod server;
mod throttle;

use std::sync::{Mutex, MutexGuard, PoisonError};

pub use faults::{Fault, Network, Operation};
pub use seaweed::Seaweed;
pub use server::{Condition, Requests, S3Server};

/// The access key that both servers accept.
pub const ACCESS_KEY: &str = "ferrod-test-access";

/// Its secret, which no log may contain.
pub const SECRET_KEY: &str = "ferrod-test-secret-7c41d9";

const BUCKET: &str = "ferrod";
const PREFIX: &str = "backups";

fn url() -> String {
    format!("s3://{BUCKET}/{PREFIX}")
}

fn env(endpoint: &str) -> Vec<(String, String)> {
    let variables = [
        ("AWS_ACCESS_KEY_ID", ACCESS_KEY),
        ("AWS_SECRET_ACCESS_KEY", SECRET_KEY),
        ("AWS_REGION", "us-east-1"),
        ("AWS_ENDPOINT_URL", endpoint),
        // It would win if the tests had inherited it.
        ("AWS_ENDPOINT_URL_S3", endpoint),
        ("NO_PROXY", "127.0.0.1"),
    ];
    let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
    variables.map(owned).into()
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
