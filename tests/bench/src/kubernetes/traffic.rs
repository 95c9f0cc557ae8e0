//! The size of a cluster, and what its apiservers send.

use std::time::Duration;

use crate::objects::Resource;

pub(super) const APISERVERS: usize = 5;
/// Resources that are never written. Each has a connection and a watch at each apiserver.
pub(super) const IDLE_RESOURCES: usize = 56;

const COMPACTION_PERIOD: Duration = Duration::from_secs(300);
const EVENT_TTL: Duration = Duration::from_secs(3600);
/// Each apiserver checks its caches every 375 s on average. This is never shortened, because the
/// bytes that are read in a second would grow by the same factor.
pub(super) const CHECKS_APART: Duration = Duration::from_secs(375 / APISERVERS as u64);
/// Between the consistent reads from one cache. That makes 20 in a second for each resource.
pub(super) const READS_APART: Duration = Duration::from_millis(250);

/// A release of Kubernetes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Release {
    /// Watches with previous values
    #[value(name = "1.37")]
    V1_37,
    /// Watches without them, and consistent gets that wait for the watch
    #[value(name = "1.38")]
    V1_38,
}

/// The traffic of one run.
#[derive(Debug, Clone, Copy)]
pub(super) struct Traffic {
    pub(super) nodes: usize,
    pub(super) pods: usize,
    /// Events at the beginning.
    pub(super) events: usize,
    /// The rates are those of this many nodes.
    pub(super) rate_nodes: usize,
    /// The interval of compactions.
    pub(super) period: Duration,
    pub(super) event_ttl: Duration,
    pub(super) length: Duration,
    pub(super) compacts: bool,
    /// Whether there are consistent lists, checks of caches, and a restart of an apiserver.
    pub(super) lists: bool,
    /// Whether each write of a pod changes a random old one, and not one that has just started.
    pub(super) scatters: bool,
    pub(super) encrypted: bool,
    pub(super) release: Release,
    /// Whether the run ends as soon as it cannot hold any more.
    pub(super) gives_up: bool,
}

impl Traffic {
    /// All traffic of a cluster through two compactions, with the five minutes and the hour
    /// shortened by `factor`.
    pub(super) fn of(nodes: usize, factor: u32, encrypted: bool) -> Self {
        let period = COMPACTION_PERIOD / factor;
        Self {
            nodes,
            pods: 9 * nodes,
            events: 90 * nodes / factor as usize,
            rate_nodes: nodes,
            period,
            event_ttl: EVENT_TTL / factor,
            length: period.mul_f64(2.3),
            compacts: true,
            lists: true,
            scatters: false,
            encrypted,
            release: Release::V1_37,
            gives_up: false,
        }
    }

    /// Only the writes and watches, for this long.
    pub(super) fn steady(self, length: Duration) -> Self {
        Self {
            length,
            compacts: false,
            lists: false,
            ..self
        }
    }

    pub(super) fn has_prev_kv(&self) -> bool {
        self.release == Release::V1_37
    }

    /// Whether a watched resource has consistent lists or gets, which look the same to the store.
    pub(super) fn has_consistent_reads(&self, resource: Resource) -> bool {
        self.release == Release::V1_38 || (self.lists && resource == Resource::Pods)
    }

    /// The expected number of writes in the whole run.
    pub(super) fn writes(&self) -> f64 {
        let rates = Resource::ALL.map(|resource| self.rate(resource));
        rates.iter().sum::<f64>() * self.length.as_secs_f64()
    }

    pub(super) fn objects(&self, resource: Resource) -> usize {
        match resource {
            Resource::Leases | Resource::Nodes => self.nodes,
            Resource::Pods => self.pods,
            Resource::Events => self.events,
        }
    }

    /// Writes in a second, of all apiservers.
    pub(super) fn rate(&self, resource: Resource) -> f64 {
        let per_node = match resource {
            Resource::Leases => 1.0 / 10.0,
            Resource::Nodes => 1.0 / 300.0,
            Resource::Pods => 1.0 / 25.0,
            Resource::Events => 1.0 / 40.0,
        };
        per_node * self.rate_nodes as f64
    }
}
