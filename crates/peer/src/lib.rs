//! The connections between the members of a cluster.
//!
//! Each member opens two connections to each other one. One carries small messages that must not
//! wait, such as votes, heartbeats and read indexes; the other carries entries and forwarded
//! proposals. If a member cannot be reached, messages to it use the connections that it has opened
//! itself (`route.rs`, `reverse.rs`).
//!
//! The thread of the node puts messages into outboxes with a limited size, and never waits. The
//! peer thread sends all messages of an outbox together. Messages that do not fit, or that have no
//! connection, are dropped and reported, and raft sends them again if they still matter.
//!
//! A connection begins with a hello, which names the cluster, the caller and the member that it
//! wants to reach. If one of them is wrong, the connection is refused with the reason, and both
//! members log it. `wire.rs` checks the form of each message, the node checks its contents.
//!
//! Where both sides can, these two connections do without HTTP/2 (`bare.rs`). Requests that only
//! the leader can answer are gRPC calls (`requests.rs`), then on a third one. `waiting.rs`
//! answers for a member without a log.
//!
//! With a member that runs etcd, all of this goes by etcd's protocol instead (`etcd.rs`).
//!
//! With `https` URLs, both directions use TLS (`encryption.rs`).
//!
//! Start reading in `thread.rs`. `link.rs` has the outgoing connections, `service.rs` the incoming
//! ones.
//!
//! ```
//! use ferrod_node::{MemberId, PeerBody};
//! use ferrod_proto::peer::{Message, TimeoutNow, message::Body};
//!
//! let received = Message { term: 3, body: Some(Body::TimeoutNow(TimeoutNow {})) };
//! let message = ferrod_peer::decode(received, MemberId(1), MemberId(2))?;
//! assert_eq!(message.body, PeerBody::TimeoutNow);
//! # Ok::<(), ferrod_peer::WireError>(())
//! ```

pub mod fetch;
#[doc(hidden)]
pub mod internal;
pub mod waiting;

mod autopilot;
mod backoff;
mod bare;
mod caller;
mod context;
mod dial;
mod directory;
mod encryption;
mod etcd;
mod founder;
mod heartbeats;
mod inbox;
mod incarnation;
mod intake;
mod kinds;
mod lane;
mod levels;
mod link;
mod link_error;
mod member_address;
mod newcomer;
mod objection;
mod occupant;
mod other_cluster;
mod outbox;
mod pages;
mod protocol;
mod received;
mod received_requests;
mod recognize;
mod replies;
mod requests;
mod resolver;
mod reverse;
mod reverse_calls;
mod route;
mod service;
mod sizes;
mod snapshot;
mod snapshot_storage;
mod suspicion;
mod talk;
mod thread;
mod transport;
mod wire;
mod writer;

pub use context::{ENVELOPE_BYTES, PeerContext, Timeouts};
pub use directory::{Peer, PeerDirectory};
pub use encryption::{PeerDialer, PeerHandshakes};
pub use etcd::SPEAKS_ETCD;
#[doc(hidden)]
pub use etcd::{EtcdMessageError, EtcdStream, FrameDecoder};
pub use ferrod_env::background;
pub use ferrod_recovery::{Origin, RestoredData};
pub use ferrod_requests::{RequestError, RequestTimeouts, flush_applied};
pub use heartbeats::Heartbeats;
pub use incarnation::{LocalIncarnation, PeerIncarnations};
pub use kinds::PeerKinds;
pub use newcomer::{Newcomer, has_lived};
pub use received_requests::{RECEIVED_REQUESTS_MAX, ReceivedRequest, ReceivedRequests};
pub use requests::LeaderClient;
pub use snapshot::{NewestState, SchedulerCommand, SchedulerCommands};
pub use snapshot_storage::SnapshotStorage;
pub use thread::PeerThread;
pub use transport::PeerTransport;
pub use wire::{WireError, decode};
