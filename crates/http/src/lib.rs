//! Listening sockets of the server, and its HTTP pages for health, metrics and version.
//!
//! [`listener`] binds sockets and limits how many connections are open, and [`Handshakes`] adds
//! TLS. A [`Socket`] carries the HTTP connection of a client. [`Pages`] answers requests; it learns
//! the state of the member through the trait [`Probe`]. The server accepts the connections and
//! decides which requests are for gRPC.
//!
//! ```
//! use ferrod_config::MemberUrl;
//! use ferrod_http::listener::{SocketOptions, bind};
//! use ferrod_http::reply;
//!
//! let url = MemberUrl::parse("http://127.0.0.1:0")?;
//! let listeners = bind(&url, SocketOptions { reuse_port: false })?;
//! assert!(listeners[0].address.to_string().starts_with("127.0.0.1:"));
//!
//! let reply = reply::not_found();
//! assert_eq!(reply.status(), http::StatusCode::NOT_FOUND);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod client_connections;
#[cfg_attr(not(unix), path = "descriptors/plain.rs")]
pub mod descriptors;
mod drained_body;
mod eager;
mod evicting_limit;
mod frames;
mod handshakes;
mod http1;
mod inline_executor;
pub mod listener;
mod pings;
mod resets;
mod socket;

pub mod clean_path;
pub mod reply;

mod pages;
mod probe;

mod access;
mod checks;
mod gzip;
mod health;
#[cfg_attr(not(target_os = "linux"), path = "process/plain.rs")]
mod process;
mod profile;
mod query;
mod vars;

pub use access::{Access, CorsHeaders, is_origin};
pub use client_connections::{ClientConnections, is_grpc};
pub use drained_body::DrainedBody;
pub use eager::Eager;
pub use evicting_limit::{Evictable, EvictingLimit};
#[cfg(feature = "fuzzing")]
pub use frames::check::check_corrections;
pub use handshakes::Handshakes;
pub use http1::{ByteStream, PageHandler, PendingReply, serve_http1};
pub use inline_executor::InlineExecutor;
pub use pages::{PageSet, Pages};
pub use pings::{Activity, CountedBody, OpenCall, PingLimit};
pub use probe::{AlarmKind, Consistency, Probe, RaftStatus};
pub use process::sample as process_sample;
pub use resets::tolerate_resets;
pub use socket::{ConnectionEnd, FlushingConnection, Socket, WriteBuffer};
