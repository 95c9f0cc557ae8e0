//! One member with many pods and the traffic of its apiservers, for other benchmarks.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use ferrod_harness::Cluster;

use super::run::Apiservers;
use super::store::Store;
use super::traffic::Traffic;
use crate::objects::Resource;

/// A compaction every 20 seconds.
const FACTOR: u32 = 15;

pub(crate) struct LargeStore {
    store: Store,
    traffic: Traffic,
    revisions: Vec<Vec<i64>>,
}

impl LargeStore {
    /// Starts a member, and fills it with pods of so many bytes in all, which do not shrink.
    pub(crate) async fn fill(
        binary: &Path,
        folder: &Path,
        nodes: usize,
        bytes: u64,
    ) -> Result<Self> {
        let traffic = Traffic {
            pods: (bytes as usize / Resource::Pods.value_len_mean()).max(nodes),
            length: Duration::from_secs(3600),
            lists: false,
            ..Traffic::of(nodes, FACTOR, true)
        };
        let store = Store::start(binary, folder, 1).await?;
        let revisions = store.fill(&traffic).await?;
        Ok(Self {
            store,
            traffic,
            revisions,
        })
    }

    pub(crate) fn cluster(&mut self) -> &mut Cluster {
        &mut self.store.cluster
    }

    /// Writes, watches and compacts until the work is done, and then removes the member. Fails if a
    /// write does.
    pub(crate) async fn under_traffic<T>(
        self,
        work: impl AsyncFnOnce(&Cluster) -> Result<T>,
    ) -> Result<T> {
        let apiservers = Apiservers::connect(&self.store, self.traffic, self.revisions).await?;
        tokio::select! {
            done = work(&self.store.cluster) => done,
            ended = apiservers.run() => anyhow::bail!("the traffic has ended: {}", ended?),
        }
    }
}
