//! An asynchronous client for the etcd v3 API.
//!
//! A [`Client`] is a cheap handle for the endpoints of a cluster. It distributes calls over them,
//! uses another one if one fails, and retries where that is safe. [`Client::watch`] survives broken
//! connections without losing or repeating an event, and [`Client::keep_alive`] renews a lease
//! after each third of its TTL. A [`LeaseSession`] takes part in locks and elections. Requests and
//! responses are the wire types in [`proto`], so every field of the API is available.
//!
//! ```no_run
//! use ferrod_client::{Client, Config, KeyRange, proto::WatchCreateRequest};
//!
//! # async fn example() -> Result<(), ferrod_client::Error> {
//! let client = Client::connect(Config::new(["http://127.0.0.1:2379"])).await?;
//! let written = client.put("colour/sky", "blue").await?;
//!
//! let (key, range_end) = KeyRange::prefix("colour/").into_parts();
//! let start_revision = written.header.map_or(0, |header| header.revision);
//! let request = WatchCreateRequest { key, range_end, start_revision, ..Default::default() };
//! let mut watcher = client.watch(request);
//! let response = watcher.next().await.expect("a watcher ends only when it is canceled")?;
//! assert_eq!(response.events.len(), 1);
//! # Ok(())
//! # }
//! ```
//!
//! Retries follow the official Go client, because servers choose their status codes for it. Reads,
//! and writes that may safely run twice, are repeated when a server is unavailable; other writes
//! only if no connection existed. A repeated [`Client::lease_grant`] with id 0 can leave a second
//! lease until its TTL ends.

mod error;

mod config;
mod endpoint;
mod key_range;

mod connection;
mod encryption;
mod http_proxy;
mod method;
mod pool;
mod progress;
mod retry;

mod auth;
mod client;
mod cluster;
mod encoded;
mod forward;
mod kv;
mod lease;
mod maintenance;
mod page;
mod range_stream;
mod snapshot;
mod token;
pub mod txn;
mod users;
mod watch;

mod election;
mod lock;
mod session;

pub use client::Client;
pub use config::{Config, Credentials};
pub use election::{Election, ElectionObserver};
pub use endpoint::Endpoint;
pub use error::Error;
pub use key_range::KeyRange;
pub use lease::KeepAlive;
pub use lock::Lock;
pub use page::read_page;
pub use range_stream::RangeStream;
pub use session::LeaseSession;
pub use snapshot::SnapshotStream;
/// The status code in [`Error::Status`].
pub use tonic::Code;
pub use watch::{WatchHandle, Watcher, cancel_cause, is_progress_notification};

#[cfg(test)]
mod tests;

/// What only ferroctl needs. It may change with any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::encoded::{call_encoded, stream_encoded};
    pub use crate::page::{PageError, fetch_page, post_page};
}

/// Certificates for [`Config::tls`].
pub mod tls {
    pub use ferrod_tls::{ClientOptions, ClientTls, Error, KeyPair};
}

/// The wire types of the API.
pub mod proto {
    pub use ferrod_proto::ApiError;
    pub use ferrod_proto::authpb;
    pub use ferrod_proto::etcdserverpb::*;
    pub use ferrod_proto::mvccpb::{Event, KeyValue, event::EventType};
    pub use ferrod_proto::{backup, usage};
}

/// Compiles the example in the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
