//! The messages of etcd's raft that occur both between its members and in its files.
//!
//! etcd's schema is proto2, and its releases differ in whether they write zeros. Fields that are
//! `required` here always do.

use bytes::Bytes;
use prost::Message;

/// An entry of the log.
#[derive(Clone, PartialEq, Message)]
pub struct RaftEntry {
    /// 0 for a request, 1 for a change of the members.
    #[prost(int32, required, tag = "1")]
    pub kind: i32,
    /// The term of the leader that appended it.
    #[prost(uint64, required, tag = "2")]
    pub term: u64,
    /// Its place in the log.
    #[prost(uint64, required, tag = "3")]
    pub index: u64,
    /// The encoded request or change.
    #[prost(bytes = "bytes", tag = "4")]
    pub data: Bytes,
}

/// A snapshot without its database.
#[derive(Clone, PartialEq, Message)]
pub struct RaftSnapshot {
    /// The v2 store as JSON.
    #[prost(bytes = "bytes", tag = "1")]
    pub store: Bytes,
    /// A [`RaftMetadata`]. It stays encoded, so that its size can be checked first.
    #[prost(bytes = "bytes", tag = "2")]
    pub metadata: Bytes,
}

/// Where a snapshot ends.
#[derive(Clone, PartialEq, Message)]
pub struct RaftMetadata {
    /// The members after its last entry.
    #[prost(message, required, tag = "1")]
    pub conf: RaftConf,
    /// The index of that entry.
    #[prost(uint64, required, tag = "2")]
    pub index: u64,
    /// The term of that entry.
    #[prost(uint64, required, tag = "3")]
    pub term: u64,
}

/// The ids of the members.
#[derive(Clone, PartialEq, Message)]
pub struct RaftConf {
    /// Those that count for a quorum.
    #[prost(uint64, repeated, packed = "false", tag = "1")]
    pub voters: Vec<u64>,
    /// Those that only receive the log.
    #[prost(uint64, repeated, packed = "false", tag = "2")]
    pub learners: Vec<u64>,
    /// Only true in a joint configuration, which etcd does not use.
    #[prost(bool, optional, tag = "5")]
    pub auto_leave: Option<bool>,
}
