//! The connections of clients. One task accepts them, and the runtime with the fewest connections
//! serves them.

mod accept;
mod connection;
mod counted_page;
mod front_page;
mod runtimes;
mod send_on;
mod start_gate;

pub(crate) use accept::accept_all;
pub(crate) use connection::{ConnectionServer, ListenerKind};
pub(crate) use runtimes::Runtimes;
pub(crate) use start_gate::{StartGate, asks_for_liveness};
