//! The room that a write through `/v2` or `/kv` needs in each quota.

use ferrod_engine::Engine;
use ferrod_engine::internal::Quota;
use ferrod_proto::etcdserverpb::{AlarmType, TxnRequest};
use ferrod_store::quota::txn_cost;

/// How much of a quota is in use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fill {
    /// Less than three quarters.
    Low,
    /// It is time to compact.
    High,
    /// Seven eighths or more. Writers wait for the compaction.
    Urgent,
}

/// Bytes that are to be added to a quota.
#[derive(Debug, Clone)]
pub(crate) struct Need {
    /// `None` for that of the database.
    pub(crate) quota: Option<Quota>,
    pub(crate) bytes: u64,
    pub(crate) limit_bytes: u64,
}

impl Need {
    /// `None` if the database has no quota.
    pub(crate) fn of_database(engine: &Engine, bytes: u64) -> Option<Need> {
        Some(Need {
            quota: None,
            bytes,
            limit_bytes: engine.limits.quota_bytes?,
        })
    }

    pub(crate) fn of_txn(engine: &Engine, txn: &TxnRequest) -> Vec<Need> {
        let database = Need::of_database(engine, txn_cost(txn)).filter(|need| need.bytes > 0);
        let others = engine
            .quotas()
            .needs_of(&engine.views.load(), txn)
            .into_iter();
        let others = others.map(|need| Need {
            quota: Some(need.quota),
            bytes: need.bytes,
            limit_bytes: need.limit_bytes,
        });
        others.chain(database).collect()
    }

    pub(crate) fn used_bytes(&self, engine: &Engine) -> u64 {
        match &self.quota {
            Some(quota) => engine.quotas().used_bytes(&engine.views.load(), quota),
            None => engine.backend_sizes().map_or(0, |sizes| sizes.used_bytes),
        }
    }

    /// How full the quota is with these bytes, as far as a compaction can change that.
    pub(crate) fn fill(&self, engine: &Engine) -> Fill {
        match self.used_bytes(engine) + self.bytes {
            used if used < self.limit_bytes / 4 * 3 || self.gains_little(engine) => Fill::Low,
            used if used < self.limit_bytes / 8 * 7 => Fill::High,
            _ => Fill::Urgent,
        }
    }

    pub(crate) fn has_alarm(&self, engine: &Engine) -> bool {
        self.quota.is_none() && engine.cluster.is_raised(AlarmType::Nospace)
    }

    /// How soon the writer needs a compaction.
    pub(crate) fn urgency(&self, engine: &Engine) -> Fill {
        if self.has_alarm(engine) {
            Fill::Urgent
        } else {
            self.fill(engine)
        }
    }

    /// A prefix that is full of live keys must not cost the others their history. Its own may grow
    /// into half of the rest.
    fn gains_little(&self, engine: &Engine) -> bool {
        let Some(Quota::Prefix(prefix)) = &self.quota else {
            return false;
        };
        let usage = engine.views.load().usage_below(prefix);
        let rest = self.limit_bytes.checked_sub(usage.live_bytes + self.bytes);
        rest.is_none_or(|rest| usage.history_bytes <= rest / 2)
    }
}
