//! The server: runs a member of a cluster, and serves the gRPC API of etcd.
//!
//! [`run`] runs a member with a configuration from `ferrod-config` until a signal stops it.
//! [`EmbeddedMember`] runs one inside another program.
//!
//! ```no_run
//! use ferrod_config::{ProcessInput, Startup};
//!
//! // Only called if the configuration names a discovery service.
//! const FIND_MEMBERS: ferrod_server::JoinByDiscovery =
//!     |_service, _member, _urls| Box::pin(async { Err("there is no discovery service".into()) });
//!
//! fn main() -> std::process::ExitCode {
//!     match Startup::read(&ProcessInput::of_process()).start_log() {
//!         Ok((config, _log)) => match ferrod_server::run(&config, FIND_MEMBERS, || ()) {
//!             Ok(_ended) => std::process::ExitCode::SUCCESS,
//!             Err(_) => std::process::ExitCode::FAILURE,
//!         },
//!         Err(code) => code,
//!     }
//! }
//! ```
//!
//! Start reading in `member.rs` for the life of a member, and in `ferrod-grpc` for the way of a
//! request.

#[cfg(feature = "failpoints")]
pub mod failpoints;

mod compat;
mod dashboard;
mod error;
mod http_api;
mod http_history;
mod member;
mod probe;
mod serve;

pub use compat::*;
pub use error::DiscoveryFailure;
pub use error::Error;
pub use member::{EmbeddedMember, Ended, JoinByDiscovery, Signal, run};
