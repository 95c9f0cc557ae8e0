//! What is different for a peer that runs etcd's raft library.
//!
//! - **Proposals** have no number and no term, and a follower passes them on to its leader. So one
//!   may enter the log in any later term, and is never repeated (`in_flight.rs`).
//! - **Reads** have a context of 8 bytes, which may be used again. raft-rs would then let a late
//!   response to a heartbeat confirm a newer read. So each request gets a context of its own here,
//!   and the response has the original one again.
//! - **Responses** have no commit index, for which a removal waits (`apply_queue.rs`). But etcd
//!   commits what a heartbeat says before it returns the context. So the context carries the index.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::Core;
use super::validate::CONTEXT_BYTES;
use crate::{Action, LogIndex, MemberId, PeerBody, PeerMessage};

/// Length of the context of etcd's reads, and of an index in a context.
const WORD_BYTES: usize = 8;

/// The peers that run etcd.
#[derive(Default)]
pub(super) struct EtcdPeers {
    members: BTreeSet<MemberId>,
    /// Number of their reads so far.
    reads: u64,
}

impl EtcdPeers {
    pub(super) fn contains(&self, peer: MemberId) -> bool {
        self.members.contains(&peer)
    }

    /// Gives a message from etcd the form of ours.
    pub(super) fn adapt_received(&mut self, message: &mut PeerMessage) {
        if !self.contains(message.from) {
            return;
        }
        match &mut message.body {
            PeerBody::ReadIndex { context } if context.len() == WORD_BYTES => {
                self.reads += 1;
                let (member, number) = (message.from.0.to_be_bytes(), self.reads.to_be_bytes());
                *context = [&member[..], &number, context].concat().into();
            }
            PeerBody::HeartbeatResponse { commit, context } => {
                if let Some(told) = split_commit(context) {
                    *commit = told;
                }
            }
            _ => {}
        }
    }

    /// Gives the messages for etcd in these actions its form.
    pub(super) fn adapt_sent(&self, actions: &mut [Action]) {
        if self.members.is_empty() {
            return;
        }
        let messages = actions.iter_mut().flat_map(|action| match action {
            Action::Send(messages) => &mut messages[..],
            _ => &mut [],
        });
        for message in messages.filter(|message| self.contains(message.to)) {
            match &mut message.body {
                PeerBody::Heartbeat { commit, context } => {
                    *context = [&context[..], &commit.0.to_be_bytes()].concat().into();
                }
                PeerBody::ReadIndexResponse { context, .. } if context.len() == CONTEXT_BYTES => {
                    *context = context.slice(CONTEXT_BYTES - WORD_BYTES..);
                }
                _ => {}
            }
        }
    }
}

/// Takes the commit index from the end of the context of a heartbeat, if it has one.
fn split_commit(context: &mut Bytes) -> Option<LogIndex> {
    let (read, commit) = context.split_last_chunk::<WORD_BYTES>()?;
    let (read_bytes, commit) = (read.len(), u64::from_be_bytes(*commit));
    [0, CONTEXT_BYTES].contains(&read_bytes).then(|| {
        context.truncate(read_bytes);
        LogIndex(commit)
    })
}

impl Core {
    /// Notes whether a peer runs etcd. Call this before the first message of each connection with
    /// it, because a member may return with another program.
    pub fn set_etcd_peer(&mut self, peer: MemberId, is_etcd: bool) {
        match is_etcd {
            true => self.etcd_peers.members.insert(peer),
            false => self.etcd_peers.members.remove(&peer),
        };
    }
}

#[cfg(test)]
mod tests;
