//! The configuration of a member: identity, timing, limits.

use std::sync::Arc;

use crate::{Error, LogIndex, MemberId};

/// Severity of a line of raft's own log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// For following an election.
    Info,
    /// A message or a change was refused.
    Warning,
    /// An operator should look at it.
    Error,
}

/// Receives raft's own log, one line at a time. Called on the thread that runs the core; must not
/// block.
pub type LogSink = Arc<dyn Fn(Severity, &str) + Send + Sync>;

/// Configuration of one member.
#[derive(Clone)]
pub struct NodeConfig {
    /// This member; not 0.
    pub member: MemberId,
    /// Ticks without a leader before an election; the real timeout is drawn from `[election_ticks,
    /// 2 * election_ticks)`.
    pub election_ticks: u32,
    /// Ticks between heartbeats; below `election_ticks`.
    pub heartbeat_ticks: u32,
    /// Whether a member requests pre-votes first, so that it does not disturb a leader in vain.
    pub pre_vote: bool,
    /// Seed of the election timeouts. The same seed gives the same timeouts.
    pub seed: u64,
    /// A number that differs between runs of a member, so that answers to an earlier run are
    /// recognised.
    pub boot_nonce: u64,
    /// Ticks after which an unanswered read index request is repeated.
    pub read_retry_ticks: u32,
    /// Ticks after which a proposal that waits for a leader is refused.
    pub proposal_wait_ticks: u32,
    /// Set for a member that has lost its log: it neither votes nor campaigns until it has applied
    /// this index.
    pub recovery_target: Option<LogIndex>,
    /// Whether a member with an empty log gets a snapshot, even if the leader still has all entries.
    /// Set this if a state machine may have data before the first entry, as after a restore: the
    /// entries alone would not bring them.
    pub snapshot_for_empty_log: bool,
    /// Limits of queues and batches.
    pub limits: NodeLimits,
    /// Receives raft's own log; `None` drops it.
    pub log: Option<LogSink>,
}

/// Limits of queues and batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeLimits {
    /// Bytes of entries in one append message. A single larger entry is sent, too.
    pub message_bytes_max: u64,
    /// Append messages on their way to one peer.
    pub inflight_messages_max: usize,
    /// Bytes of payload that may wait for their commit.
    pub uncommitted_bytes_max: u64,
    /// Bytes of committed entries handed out at once.
    pub apply_bytes_max: u64,
    /// Bytes of payload that are proposed and written at once. A single larger proposal is
    /// accepted, too.
    pub batch_bytes_max: u64,
    /// Bytes of payload of a forwarded proposal. Must be higher than the limits of all peers for
    /// their own proposals.
    pub proposal_bytes_max: u64,
    /// Bytes of proposals that may wait for a leader.
    pub waiting_bytes_max: u64,
    /// Reads that may wait for their index.
    pub reads_max: usize,
    /// Bytes of log that are kept on disk only for peers that lag.
    pub lagging_bytes_max: u64,
    /// The same for peers that lack no more than `snapshot_catchup_entries`, and while a member
    /// receives a snapshot and until it has caught up. Otherwise the entries after the snapshot
    /// could be purged meanwhile, and it would need another one.
    pub snapshot_catchup_bytes_max: u64,
    /// Entries that a peer may lack before it needs a snapshot, if they fit
    /// `snapshot_catchup_bytes_max`.
    pub snapshot_catchup_entries: u64,
    /// Bytes of applied entries kept in memory for peers that lag.
    pub cached_entry_bytes_max: u64,
    /// The same while there is no peer.
    pub cached_entry_bytes_max_alone: u64,
}

impl Default for NodeLimits {
    fn default() -> NodeLimits {
        NodeLimits {
            message_bytes_max: 1 << 20,
            inflight_messages_max: 512,
            uncommitted_bytes_max: 256 << 20,
            apply_bytes_max: 4 << 20,
            batch_bytes_max: 4 << 20,
            proposal_bytes_max: 4 << 20,
            waiting_bytes_max: 16 << 20,
            reads_max: 256 << 10,
            lagging_bytes_max: 256 << 20,
            snapshot_catchup_bytes_max: 4 << 30,
            snapshot_catchup_entries: 0,
            cached_entry_bytes_max: 4 << 20,
            cached_entry_bytes_max_alone: 1 << 20,
        }
    }
}

impl NodeConfig {
    /// etcd's defaults: an election after ten heartbeats, one heartbeat per tick, pre-vote on.
    #[must_use]
    pub fn new(member: MemberId, seed: u64, boot_nonce: u64) -> NodeConfig {
        NodeConfig {
            member,
            election_ticks: 10,
            heartbeat_ticks: 1,
            pre_vote: true,
            seed,
            boot_nonce,
            read_retry_ticks: 5,
            proposal_wait_ticks: 70,
            recovery_target: None,
            snapshot_for_empty_log: false,
            limits: NodeLimits::default(),
            log: None,
        }
    }

    /// Converts the configuration, and refuses values with which raft-rs would panic or silently
    /// use an unsuitable default.
    pub(crate) fn to_raft(&self, applied: u64) -> Result<raft::Config, Error> {
        let config = raft::Config {
            id: self.member.0,
            election_tick: self.election_ticks as usize,
            // The core chooses the timeouts. The last third is for members that avoid leading.
            max_election_tick: 3 * self.election_ticks as usize,
            heartbeat_tick: self.heartbeat_ticks as usize,
            applied,
            max_size_per_msg: self.limits.message_bytes_max,
            max_inflight_msgs: self.limits.inflight_messages_max,
            check_quorum: true,
            pre_vote: self.pre_vote,
            read_only_option: raft::ReadOnlyOption::Safe,
            max_uncommitted_size: self.limits.uncommitted_bytes_max,
            max_committed_size_per_ready: self.limits.apply_bytes_max,
            ..raft::Config::default()
        };
        config
            .validate()
            .map_err(|error| Error::Config(error.to_string()))?;
        if self.limits.message_bytes_max == 0 || self.limits.apply_bytes_max == 0 {
            return Err(Error::Config("limits must not be 0".to_owned()));
        }
        Ok(config)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config() -> NodeConfig {
        NodeConfig::new(MemberId(1), 7, 1)
    }

    ///
    #[test]
    fn no_unsuitable_default_of_raft_is_used() {
        let raft = config().to_raft(5).unwrap();
        let limits = config().limits;
        assert!(raft.check_quorum && raft.pre_vote);
        assert_eq!(raft.read_only_option, raft::ReadOnlyOption::Safe);
        assert_eq!((raft.election_tick, raft.heartbeat_tick), (10, 1));
        assert_eq!(raft.max_size_per_msg, limits.message_bytes_max);
        assert_eq!(raft.max_inflight_msgs, limits.inflight_messages_max);
        assert_eq!(raft.max_uncommitted_size, limits.uncommitted_bytes_max);
        assert_eq!(raft.max_committed_size_per_ready, limits.apply_bytes_max);
        assert_eq!((raft.id, raft.applied), (1, 5));
        // The defaults of raft-rs are one entry per message and no limit at all.
        assert!((1 << 10..1 << 30).contains(&raft.max_size_per_msg));
        assert!((1 << 10..1 << 30).contains(&raft.max_committed_size_per_ready));
        assert!((1 << 10..1 << 30).contains(&raft.max_uncommitted_size));
    }

    ///
    #[test]
    fn values_that_make_raft_panic_are_refused() {
        let refused = |spoil: fn(&mut NodeConfig)| {
            let mut config = config();
            spoil(&mut config);
            config.to_raft(0).is_err()
        };
        assert!(!refused(|_| ()));
        assert!(refused(|config| config.member = MemberId::NONE));
        assert!(refused(|config| config.election_ticks = 1));
        assert!(refused(|config| config.heartbeat_ticks = 0));
        assert!(refused(|config| config.limits.message_bytes_max = 0));
        assert!(refused(|config| config.limits.apply_bytes_max = 0));
        assert!(refused(|config| config.limits.inflight_messages_max = 0));
        assert!(refused(
            |config| config.limits.uncommitted_bytes_max = config.limits.message_bytes_max - 1
        ));
    }
}
