//! Connections between members that are so slow that one entry takes longer than a connection may
//! be silent.

use std::path::Path;

use anyhow::Result;
use ferrod_harness::{Cluster, Faults, NetworkFaults, run_test};
use futures_util::future::try_join_all;

use super::all_serve;

/// 2 Mbit/s: the share of each follower if both use one line of 4 Mbit/s.
const BYTES_PER_SECOND: u64 = 250_000;
/// Almost the largest request that members accept by default. Its transfer takes longer than the
/// time after which an end of a connection expects a sign of life.
const LARGE: usize = 1_400_000;
/// Values that are under way together.
const TOGETHER: usize = 6;

/// Large entries get across slow links, each and all together, and writes go on after them.
///
/// # Errors
/// If a write is refused.
pub fn large_entries_cross_slow_links(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(binary, folder, 3)?;
        let network = NetworkFaults::between(&mut cluster, "127.0.0.1", 1)?;
        cluster.start_all().await?;
        all_serve(&cluster, "on fast links").await?;
        network.set_all(&Faults {
            bytes_per_second: Some(BYTES_PER_SECOND),
            ..Faults::default()
        });
        let leader = cluster.leader().await?;
        cluster.put(leader, "large", vec![b'v'; LARGE]).await?;
        cluster.put(leader, "after the large one", "v").await?;
        let puts = (0..TOGETHER).map(async |number| {
            let value = vec![b'v'; LARGE / 2 / TOGETHER];
            cluster
                .put(leader, &format!("together {number}"), value)
                .await
        });
        try_join_all(puts).await?;
        all_serve(&cluster, "on slow links").await
    })
}
