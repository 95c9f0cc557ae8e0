//! Converts messages of the node to etcd's protobuf messages and back.
//!
//! raft-rs has a type for them too, but gives two of the fields another meaning. Only the form is
//! checked here, as in `wire.rs`.

use bytes::Bytes;
use ferrod_node::{
    ConfState, Entry, EntryKind, Forward, LogIndex, MemberId, PeerBody, PeerMessage, SnapshotMeta,
    Term,
};
use ferrod_proto::internal::{Fields, RaftConf, RaftEntry, RaftMetadata, RaftSnapshot};
use prost::Message as _;

use crate::inbox::ITEMS_MAX;

const PROPOSAL: i32 = 2;
const APPEND: i32 = 3;
const APPEND_RESPONSE: i32 = 4;
const VOTE: i32 = 5;
const VOTE_RESPONSE: i32 = 6;
const SNAPSHOT: i32 = 7;
const HEARTBEAT: i32 = 8;
const HEARTBEAT_RESPONSE: i32 = 9;
const TIMEOUT_NOW: i32 = 14;
const READ_INDEX: i32 = 15;
const READ_INDEX_RESPONSE: i32 = 16;
const PRE_VOTE: i32 = 17;
const PRE_VOTE_RESPONSE: i32 = 18;

/// The number of the field with the entries.
const ENTRIES: u32 = 7;

/// The context of a request for a vote, if the leader has asked for the election.
const TRANSFER: &[u8] = b"CampaignTransfer";

/// Limit of the description of a snapshot, which lists the ids of the members.
const METADATA_BYTES_MAX: usize = 64 << 10;

/// Bytes from an etcd that are no valid message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EtcdMessageError {
    /// It does not decode.
    #[error("malformed message")]
    Malformed,
    /// It has more bytes than this member takes.
    #[error("a message of more than {0} bytes")]
    TooLong(usize),
    /// It has more entries than any member sends at once.
    #[error("more than {ITEMS_MAX} entries in one message")]
    TooMany,
    /// A frame of a stream has a type that etcd does not have.
    #[error("frame of an unknown type {0}")]
    FrameType(u8),
    /// An entry has a type that etcd does not write.
    #[error("entry of an unknown type {0}")]
    EntryType(i32),
    /// It names another sender than the member of its connection.
    #[error("a message of another sender")]
    Sender,
}

/// etcd's schema is proto2, and its releases differ in whether they write zeros. These always do.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Message {
    #[prost(int32, required, tag = "1")]
    kind: i32,
    #[prost(uint64, required, tag = "2")]
    to: u64,
    #[prost(uint64, required, tag = "3")]
    from: u64,
    #[prost(uint64, required, tag = "4")]
    term: u64,
    #[prost(uint64, required, tag = "5")]
    log_term: u64,
    #[prost(uint64, required, tag = "6")]
    index: u64,
    #[prost(message, repeated, tag = "7")]
    entries: Vec<RaftEntry>,
    #[prost(uint64, required, tag = "8")]
    commit: u64,
    #[prost(message, optional, tag = "9")]
    snapshot: Option<RaftSnapshot>,
    #[prost(bool, required, tag = "10")]
    reject: bool,
    #[prost(uint64, required, tag = "11")]
    reject_hint: u64,
    #[prost(bytes = "bytes", tag = "12")]
    context: Bytes,
}

impl Message {
    /// Decodes a message, if it has not too many entries.
    pub(super) fn read(bytes: Bytes) -> Result<Message, EtcdMessageError> {
        if Fields::new(&bytes).repeated(ENTRIES).count() > ITEMS_MAX {
            return Err(EtcdMessageError::TooMany);
        }
        Message::decode(bytes).map_err(|_| EtcdMessageError::Malformed)
    }

    /// The sign of life of a stream, which is not for raft.
    pub(super) fn link_heartbeat() -> Message {
        Message {
            kind: HEARTBEAT,
            ..Message::default()
        }
    }

    /// An append that continues after an entry of the leader's own term.
    pub(super) fn continued(
        (from, to): (MemberId, MemberId),
        (term, index): (u64, u64),
        entries: Vec<RaftEntry>,
        commit: u64,
    ) -> Message {
        Message {
            kind: APPEND,
            from: from.0,
            to: to.0,
            term,
            log_term: term,
            index,
            entries,
            commit,
            ..Message::default()
        }
    }

    /// The term of the message, and the index of the last entry in it or before it.
    pub(super) fn end(&self) -> (u64, u64) {
        let last = self.entries.last();
        (self.term, last.map_or(self.index, |entry| entry.index))
    }

    /// Converts a message that has come from `peer`. Returns `None` if it is not for raft here.
    pub(super) fn received(self, peer: MemberId) -> Result<Option<PeerMessage>, EtcdMessageError> {
        let (to, mut term) = (MemberId(self.to), Term(self.term));
        match self.kind {
            HEARTBEAT if self.from == 0 && self.to == 0 => return Ok(None),
            // A follower passes both on to its leader, with their first sender. A read is repeated.
            PROPOSAL => term = Term(0),
            READ_INDEX if self.from != peer.0 => return Ok(None),
            _ if self.from != peer.0 => return Err(EtcdMessageError::Sender),
            _ => {}
        }
        Ok(self.body()?.map(|body| PeerMessage {
            from: peer,
            to,
            term,
            body,
        }))
    }

    fn body(self) -> Result<Option<PeerBody>, EtcdMessageError> {
        let (index, log_term) = (LogIndex(self.index), Term(self.log_term));
        // Only appends and heartbeats have one.
        let commit = LogIndex(self.commit);
        let read_context = || match &self.entries[..] {
            [entry] => Ok(entry.data.clone()),
            _ => Err(EtcdMessageError::Malformed),
        };
        Ok(Some(match self.kind {
            PROPOSAL => PeerBody::Propose(Forward {
                nonce: 0,
                number: 0,
                proposals: (self.entries.into_iter())
                    .map(|entry| Ok((entry_kind(entry.kind)?, entry.data)))
                    .collect::<Result<_, _>>()?,
            }),
            APPEND => PeerBody::Append {
                prev_index: index,
                prev_term: log_term,
                commit,
                entries: (self.entries.into_iter())
                    .map(received_entry)
                    .collect::<Result<_, _>>()?,
            },
            APPEND_RESPONSE if self.reject => PeerBody::Rejected {
                index,
                hint_index: LogIndex(self.reject_hint),
                hint_term: log_term,
                commit: LogIndex::ZERO,
            },
            APPEND_RESPONSE => PeerBody::Accepted {
                index,
                commit: LogIndex::ZERO,
            },
            VOTE | PRE_VOTE => PeerBody::Vote {
                pre: self.kind == PRE_VOTE,
                last_index: index,
                last_term: log_term,
                commit: LogIndex::ZERO,
                commit_term: Term(0),
                transfer: self.context == TRANSFER,
            },
            VOTE_RESPONSE | PRE_VOTE_RESPONSE => PeerBody::VoteResponse {
                pre: self.kind == PRE_VOTE_RESPONSE,
                granted: !self.reject,
                commit: LogIndex::ZERO,
                commit_term: Term(0),
            },
            HEARTBEAT => PeerBody::Heartbeat {
                commit,
                context: self.context,
            },
            HEARTBEAT_RESPONSE => PeerBody::HeartbeatResponse {
                commit: LogIndex::ZERO,
                context: self.context,
            },
            TIMEOUT_NOW => PeerBody::TimeoutNow,
            READ_INDEX => PeerBody::ReadIndex {
                context: read_context()?,
            },
            READ_INDEX_RESPONSE => PeerBody::ReadIndexResponse {
                index,
                context: read_context()?,
            },
            // A snapshot only counts with its file.
            _ => return Ok(None),
        }))
    }

    /// Whether it belongs on the stream for appends.
    pub(super) fn is_append(&self) -> bool {
        self.kind == APPEND
    }

    /// Converts an outgoing message, which becomes one for each of its proposals.
    pub(super) fn push_sent(message: PeerMessage, sent: &mut Vec<Message>) {
        let mut wire = Message::between(&message);
        let one_entry = |kind, data| vec![proposed_entry(kind, data)];
        wire.kind = match message.body {
            PeerBody::Snapshot(_) => return,
            // It may be sent again, which an etcd would not notice.
            PeerBody::Propose(_) if message.term != Term(0) => return,
            PeerBody::Propose(forward) => {
                let proposals = forward.proposals.into_iter();
                return sent.extend(proposals.map(|(kind, data)| Message {
                    kind: PROPOSAL,
                    entries: one_entry(kind, data),
                    ..wire.clone()
                }));
            }
            PeerBody::Append {
                prev_index,
                prev_term,
                commit,
                entries,
            } => {
                (wire.index, wire.log_term, wire.commit) = (prev_index.0, prev_term.0, commit.0);
                wire.entries = entries.into_iter().map(sent_entry).collect();
                APPEND
            }
            PeerBody::Accepted { index, .. } => {
                wire.index = index.0;
                APPEND_RESPONSE
            }
            PeerBody::Rejected {
                index,
                hint_index,
                hint_term,
                ..
            } => {
                (wire.index, wire.reject) = (index.0, true);
                (wire.reject_hint, wire.log_term) = (hint_index.0, hint_term.0);
                APPEND_RESPONSE
            }
            PeerBody::Heartbeat { commit, context } => {
                (wire.commit, wire.context) = (commit.0, context);
                HEARTBEAT
            }
            PeerBody::HeartbeatResponse { context, .. } => {
                wire.context = context;
                HEARTBEAT_RESPONSE
            }
            PeerBody::Vote {
                pre,
                last_index,
                last_term,
                transfer,
                ..
            } => {
                (wire.index, wire.log_term) = (last_index.0, last_term.0);
                wire.context = Bytes::from_static(if transfer { TRANSFER } else { b"" });
                if pre { PRE_VOTE } else { VOTE }
            }
            PeerBody::VoteResponse { pre, granted, .. } => {
                wire.reject = !granted;
                if pre {
                    PRE_VOTE_RESPONSE
                } else {
                    VOTE_RESPONSE
                }
            }
            PeerBody::TimeoutNow => TIMEOUT_NOW,
            PeerBody::ReadIndex { context } => {
                wire.entries = one_entry(EntryKind::Normal, context);
                READ_INDEX
            }
            PeerBody::ReadIndexResponse { index, context } => {
                (wire.index, wire.entries) = (index.0, one_entry(EntryKind::Normal, context));
                READ_INDEX_RESPONSE
            }
        };
        sent.push(wire);
    }

    fn between(message: &PeerMessage) -> Message {
        Message {
            from: message.from.0,
            to: message.to.0,
            term: message.term.0,
            ..Message::default()
        }
    }
}

/// An entry that has no place in the log.
fn proposed_entry(kind: EntryKind, data: Bytes) -> RaftEntry {
    RaftEntry {
        kind: i32::from(kind == EntryKind::ConfChange),
        data,
        ..RaftEntry::default()
    }
}

fn sent_entry(entry: Entry) -> RaftEntry {
    RaftEntry {
        term: entry.term.0,
        index: entry.index.0,
        ..proposed_entry(entry.kind, entry.payload)
    }
}

fn received_entry(entry: RaftEntry) -> Result<Entry, EtcdMessageError> {
    Ok(Entry {
        index: LogIndex(entry.index),
        term: Term(entry.term),
        kind: entry_kind(entry.kind)?,
        payload: entry.data,
    })
}

fn entry_kind(kind: i32) -> Result<EntryKind, EtcdMessageError> {
    match kind {
        0 => Ok(EntryKind::Normal),
        1 => Ok(EntryKind::ConfChange),
        _ => Err(EtcdMessageError::EntryType(kind)),
    }
}

/// Encodes the message that precedes the file of a snapshot. `data` is the JSON of the v2 store.
pub(crate) fn encode_snapshot(message: &PeerMessage, state: &SnapshotMeta, data: Bytes) -> Vec<u8> {
    let ids = |members: &[MemberId]| members.iter().map(|member| member.0).collect();
    let metadata = RaftMetadata {
        conf: RaftConf {
            voters: ids(&state.conf.voters),
            learners: ids(&state.conf.learners),
            auto_leave: Some(false),
        },
        index: state.index.0,
        term: state.term.0,
    };
    let metadata = metadata.encode_to_vec().into();
    let message = Message {
        kind: SNAPSHOT,
        snapshot: Some(RaftSnapshot {
            store: data,
            metadata,
        }),
        ..Message::between(message)
    };
    message.encode_to_vec()
}

/// Decodes the message that precedes the file of a snapshot from `peer`, and returns it with the
/// description of the snapshot.
pub(crate) fn decode_snapshot(
    bytes: Bytes,
    peer: MemberId,
) -> Result<(PeerMessage, SnapshotMeta), EtcdMessageError> {
    let message = Message::read(bytes)?;
    if message.from != peer.0 {
        return Err(EtcdMessageError::Sender);
    }
    let metadata = (message.snapshot)
        .filter(|snapshot| {
            message.kind == SNAPSHOT && snapshot.metadata.len() <= METADATA_BYTES_MAX
        })
        .and_then(|snapshot| RaftMetadata::decode(snapshot.metadata).ok())
        .ok_or(EtcdMessageError::Malformed)?;
    let ids = |members: Vec<u64>| members.into_iter().map(MemberId).collect();
    let state = SnapshotMeta {
        index: LogIndex(metadata.index),
        term: Term(metadata.term),
        conf: ConfState::new(ids(metadata.conf.voters), ids(metadata.conf.learners)),
    };
    let message = PeerMessage {
        from: peer,
        to: MemberId(message.to),
        term: Term(message.term),
        body: PeerBody::Snapshot(state.clone()),
    };
    Ok((message, state))
}
