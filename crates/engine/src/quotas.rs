//! The quotas by prefix and of memory. Unlike the quota of the database they raise no alarm: the
//! member that receives a request refuses it before the log, for as long as it does not fit.
//!
//! This module decides from a view. `engine/quota/admission.rs` applies the decisions.

mod demand;
mod disks;
mod memory;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use ferrod_config::{PrefixQuotas, PrefixRule};
use ferrod_mvcc::{KeyRange, View};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{PutRequest, TxnRequest, request_op};
use ferrod_store::quota::put_cost;

use demand::{Change, Demands};
pub use demand::{Quota, QuotaNeed};
pub use disks::PeerDisks;
pub use memory::{MemoryLimits, MemoryQuota};

/// A survey looks at so many children of a prefix.
const CHILDREN_MAX: usize = 10_000;
/// Limit of the value that marks a directory of `/v2`.
const MARKER_BYTES_MAX: usize = 64;
/// A mark makes its row longer by at most this, and a rewrite by a further eighth.
const MARK_BYTES: u64 = 128;

/// The limits of one member.
#[derive(Debug, Default)]
pub struct Quotas {
    /// The rules for prefixes.
    pub rules: PrefixQuotas,
    /// The quota of keys and leases in memory.
    pub memory: MemoryQuota,
    /// By the pattern of the rule.
    fullest: Mutex<BTreeMap<String, PrefixFill>>,
}

/// How much of its limit a prefix takes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrefixFill {
    /// The rule that limits it.
    pub rule: PrefixRule,
    /// For a star without children, the pattern.
    pub prefix: Vec<u8>,
    /// Plain bytes, with the history.
    pub used_bytes: u64,
}

impl Quotas {
    /// The quotas of a member that knows nothing of the others yet.
    pub fn new(rules: PrefixQuotas, memory: MemoryLimits) -> Quotas {
        Quotas {
            rules,
            memory: MemoryQuota::new(memory),
            fullest: Mutex::default(),
        }
    }

    /// The first quota in which a request does not fit.
    pub(crate) fn exceeded_by(&self, view: &View, request: &Request) -> Option<Quota> {
        let mut demands = Demands::default();
        match request {
            Request::Put(put) => self.add_put(view, put, &mut demands),
            Request::Txn(txn) => demands = self.demands_of(view, txn),
            Request::LeaseGrant(_) => self.memory.add_grant(&mut demands),
            _ => {}
        }
        demands.first_exceeded(|quota, limit, change| {
            let used = self.used_bytes(view, quota);
            match quota {
                Quota::Prefix(prefix) if used > limit / 4 * 3 => {
                    self.note_fill(prefix, used);
                    // Kubernetes rewrites a pod before it deletes it, so live keys must not prevent that.
                    let live = || view.usage_below(prefix).live_bytes;
                    match change {
                        Change::Mark => used - live(),
                        Change::Rewrite => used - live().min(limit),
                        Change::Update | Change::Create => used,
                    }
                }
                _ => used,
            }
        })
    }

    /// What a transaction needs of each quota. The memory is left out while it is far from full.
    pub fn needs_of(&self, view: &View, txn: &TxnRequest) -> Vec<QuotaNeed> {
        self.demands_of(view, txn).into_needs().collect()
    }

    /// The bytes that count for a quota.
    pub fn used_bytes(&self, view: &View, quota: &Quota) -> u64 {
        // A compaction at the newest revision keeps the tombstones of that revision. They go only
        // after another write, and so must not prevent it.
        let is_compacted = view.compacted() == view.revision();
        match quota {
            Quota::Prefix(prefix) if is_compacted => view.usage_below(prefix).live_bytes,
            Quota::Memory if is_compacted && view.usage(KeyRange::ALL).history_bytes > 0 => {
                self.memory.live_bytes(view)
            }
            Quota::Prefix(prefix) => view.usage_below(prefix).bytes(),
            Quota::Memory => self.memory.used_bytes(view),
        }
    }

    fn demands_of(&self, view: &View, txn: &TxnRequest) -> Demands {
        if self.rules.rules().next().is_none() && !self.memory.is_near(view) {
            return Demands::default();
        }
        let directory = directory_of_deleted(view, txn);
        Demands::of_txn(txn, &|put, demands| {
            if directory != Some(&put.key[..])
                || put.value.len() > MARKER_BYTES_MAX
                || put.ignore_value
            {
                self.add_put(view, put, demands);
            }
        })
    }

    fn add_put(&self, view: &View, put: &PutRequest, demands: &mut Demands) {
        let mut limits = self.rules.limits_of(&put.key).peekable();
        let is_near = self.memory.is_near(view);
        if limits.peek().is_none() && !is_near {
            return;
        }
        let present = view.usage(KeyRange::Single(&put.key));
        let marked_max = present.live_bytes + MARK_BYTES;
        let change = match (put.key.len() + put.value.len()) as u64 {
            _ if present.keys == 0 => Change::Create,
            bytes if bytes <= marked_max => Change::Mark,
            bytes if bytes <= marked_max + present.live_bytes / 8 => Change::Rewrite,
            _ => Change::Update,
        };
        let kept_bytes = if put.ignore_value {
            present.live_bytes
        } else {
            0
        };
        for (prefix, rule) in limits {
            let quota = Quota::Prefix(Bytes::copy_from_slice(prefix));
            demands.add(quota, rule.bytes(), put_cost(put) + kept_bytes, change);
        }
        if is_near {
            self.memory.add_put(view, &put.key, change, demands);
        }
    }

    /// The fullest prefix of each rule, as of the last survey.
    pub fn fullest(&self) -> Vec<PrefixFill> {
        self.lock_fullest().values().cloned().collect()
    }

    /// Finds the fullest prefix of each rule. Of very many children it looks at the first ones, and
    /// at the fullest one that was written to.
    pub fn survey(&self, view: &View) {
        for rule in self.rules.rules() {
            let pattern = rule.pattern();
            let children = rule.parent().into_iter();
            let children = children.flat_map(|parent| view.usage_by_child(parent.as_bytes()));
            let largest = children
                .take(CHILDREN_MAX)
                .filter(|(child, _)| self.rules.rule_of(child) == Some(rule))
                .map(|(child, usage)| (usage.bytes(), child))
                .max();
            let mut fullest = self.lock_fullest();
            let known = fullest
                .remove(pattern)
                .map_or_else(|| pattern.into(), |fill| fill.prefix);
            let known = (view.usage_below(&known).bytes(), known);
            let (used_bytes, prefix) = largest.unwrap_or_default().max(known);
            let rule = rule.clone();
            fullest.insert(
                pattern.to_owned(),
                PrefixFill {
                    rule,
                    prefix,
                    used_bytes,
                },
            );
        }
    }

    fn note_fill(&self, prefix: &[u8], used_bytes: u64) {
        if let Some(rule) = self.rules.rule_of(prefix)
            && let Some(fill) = self.lock_fullest().get_mut(rule.pattern())
            && fill.used_bytes < used_bytes
        {
            prefix.clone_into(&mut fill.prefix);
            fill.used_bytes = used_bytes;
        }
    }

    fn lock_fullest(&self) -> MutexGuard<'_, BTreeMap<String, PrefixFill>> {
        self.fullest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The directory from which a transaction first deletes. A delete of `/v2` may put a marker there, which
/// does not count, because deletes are the way out of a full quota.
fn directory_of_deleted<'t>(view: &View, txn: &'t TxnRequest) -> Option<&'t [u8]> {
    let key = txn.success.iter().find_map(|op| match &op.request {
        Some(request_op::Request::RequestDeleteRange(delete)) => {
            let range = KeyRange::from_request(&delete.key, &delete.range_end);
            (view.count(range) > 0).then_some(&delete.key[..])
        }
        _ => None,
    })?;
    let name = key.strip_suffix(b"/").unwrap_or(key);
    let slash = name.iter().rposition(|byte| *byte == b'/')?;
    txn.failure.is_empty().then_some(&name[..=slash])
}
