//! Delivers key changes to watchers: matches by range, replays history for slow watchers, encodes
//! each event once.
//!
//! A [`Hub`] belongs to one thread and serves the watch streams of that thread. The store creates
//! one [`EventBatch`] per revision, which all hubs share. They share nothing else, and need no
//! locks. A hub never blocks: responses are in bounded queues, one for each stream, until the owner
//! of the stream polls them.
//!
//! Guarantees for each watcher: it gets its events in the order of the changes, each of them once,
//! and all events of a revision in one response. It gets no events before the response that says
//! that it was created. A progress notification for a revision comes after all events up to that
//! revision. A client that reads slowly takes no more memory than its queue: its watchers are set
//! aside, and continue later from the recent revisions in the hub's memory or from the store's
//! [`History`]. If these revisions were compacted, the watchers are cancelled.
//!
//! ```
//! use bytes::Bytes;
//! use ferrod_watch::{
//!     Body, Event, CreateRequest, Error, EventBatch, History, HistoryRead, Hub, KeyRange, EventKind, HubLimits,
//!     WatcherOptions, Revision, Window,
//! };
//! use std::sync::Arc;
//!
//! struct NoHistory;
//! impl History for NoHistory {
//!     fn read(&self, read: HistoryRead) -> Result<Window, Error> {
//!         Err(Error::Compacted(read.last.next()))
//!     }
//!     fn previous(&self, _key: &[u8], _at: Revision) -> Option<Bytes> {
//!         None
//!     }
//! }
//!
//! let mut hub = Hub::new(Revision(1), Revision(0), HubLimits::default());
//! let stream = hub.open();
//! hub.create(stream, CreateRequest {
//!     range: KeyRange::from_request(Bytes::from("a"), Bytes::from("b")),
//!     start_revision: 0,
//!     watch_id: 0,
//!     options: WatcherOptions::default(),
//!     denied: None,
//! });
//! assert_eq!(hub.poll(stream).expect("an answer").body, Body::Created);
//!
//! let event = Event::new(EventKind::Create, Bytes::from("apple"), Bytes::from("encoded row"));
//! let batch = Arc::new(EventBatch::new(Revision(2), vec![event]));
//! hub.on_batch(&batch, &NoHistory);
//! assert_eq!(hub.take_ready(), [stream]);
//! let response = hub.poll(stream).expect("an event");
//! assert_eq!(response.header_revision, Revision(2));
//! assert_eq!(response.events().expect("an event").count(), 1);
//! ```

mod compat;
mod deferred;
mod encoded_events;
mod error;
mod event;
mod event_batch;
mod event_encoder;
mod event_filter;
mod history;
mod hub;
mod key_range;
mod limits;
mod pace;
mod previous_rows;
mod range_index;
mod request;
mod response;
mod revision;
mod ring;
mod watch_id;
mod wire;

pub use compat::*;
pub use encoded_events::HeaderFields;
pub use encoded_events::{EncodedEvents, EncodedMessages};
pub use error::Error;
pub use event::{Event, EventKind};
pub use event_batch::EventBatch;
pub use history::{History, HistoryRead, Window};
pub use hub::{Hub, HubStats, StreamId};
pub use key_range::KeyRange;
pub use limits::HubLimits;
pub use previous_rows::PreviousRows;
pub use request::{CreateRequest, WatcherOptions};
pub use response::{Body, Response};
pub use revision::Revision;
pub use watch_id::WatchId;
pub use wire::Message;

/// What only connects the crates of ferrod. Any release may change it.
#[doc(hidden)]
pub mod internal {
    pub use crate::hub::Encoding;
    pub use crate::pace::{Dispose, Pace};
}

/// Compiles the example in the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
