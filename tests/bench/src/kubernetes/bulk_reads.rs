//! Reads of all pods, as a list or a backup, on an idle or a busy machine.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Result, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::programs::tool;
use ferrod_harness::usage::usage_of_all;
use ferrod_proto::etcdserverpb::{RangeRequest, RangeResponse};
use prost::Message as _;

use super::cache::Cache;
use super::cacher::{RANGE, next_key, page};
use super::store::Store;
use crate::link::Link;
use crate::measure::{Measure, measure};
use crate::objects::Resource;

/// A list whose pages were read and checked once. When it is timed, only their lengths are checked,
/// so that the generator takes little of the time.
pub(super) struct WarmList {
    link: Link,
    pages: Vec<(RangeRequest, usize)>,
}

impl WarmList {
    /// `revisions` are those of the pods in the store.
    pub(super) async fn read(store: &Store, revisions: &[i64]) -> Result<Self> {
        let mut link = Link::connect(store.addresses[0].clone()).await?;
        let mut found = Cache::new(Resource::Pods, 0, vec![0; revisions.len()]);
        let (mut pages, mut next) = (Vec::new(), Some(Resource::Pods.prefix().into()));
        while let Some(key) = next {
            let request = page(Resource::Pods, key, found.revision);
            let response: RangeResponse = link.fetch(RANGE, &request).await?;
            response
                .kvs
                .iter()
                .try_for_each(|row| found.add_listed(row))?;
            found.revision = response.header.as_ref().map_or(0, |header| header.revision);
            next = next_key(&response);
            pages.push((request, response.encoded_len()));
        }
        ensure!(found.objects == revisions, "a list differs from the fill");
        Ok(Self { link, pages })
    }

    pub(super) async fn measure(&mut self, store: &Store) -> Result<Vec<Measure>> {
        timed(store, ["list", "list, member's cpu"], async {
            for (request, len) in &self.pages {
                let ending = self.link.call(RANGE, request).await?;
                ensure!(ending.bytes > *len as u64, "a page has become shorter");
            }
            Ok(())
        })
        .await
    }
}

/// Runs `snapshot save` of this client.
pub(super) async fn save(store: &Store, ctl: &Path) -> Result<Vec<Measure>> {
    let setup = store.cluster.setup(0);
    let file = setup.data_dir().with_file_name("backup.db");
    let measures = timed(
        store,
        ["snapshot save", "snapshot save, member's cpu"],
        async {
            let (endpoint, file) = (setup.endpoint(), file.to_string_lossy());
            tool(ctl, &["--endpoints", &endpoint, "snapshot", "save", &file]).map(drop)
        },
    );
    let measures = measures.await?;
    std::fs::remove_file(file)?;
    Ok(measures)
}

/// Does the work beside threads that never sleep. They have the priority and the scheduling group of
/// the members, as other processes would, and cannot outlive the benchmark.
pub(super) async fn beside_busy<T>(threads: usize, work: impl Future<Output = T>) -> T {
    let working = Arc::new(());
    for _ in 0..threads {
        let working = Arc::downgrade(&working);
        // With a hint to pause, a hypervisor would take the core away.
        std::thread::spawn(move || while working.strong_count() > 0 {});
    }
    work.await
}

async fn timed(
    store: &Store,
    [time, cpu]: [&'static str; 2],
    work: impl Future<Output = Result<()>>,
) -> Result<Vec<Measure>> {
    let (before, began) = (usage_of_all(&store.pids())?, now());
    work.await?;
    let took = now() - began;
    let cpu_us = usage_of_all(&store.pids())?.cpu_us - before.cpu_us;
    Ok(vec![
        measure(time, "s", took.as_secs_f64()),
        measure(cpu, "s", cpu_us as f64 / 1e6),
    ])
}
