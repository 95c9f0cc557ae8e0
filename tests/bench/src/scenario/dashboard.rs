//! What open dashboards cost: the requests that the page in `crates/dashboard` sends.

use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_harness::clock::now;
use ferrod_harness::pages;
use ferrod_harness::usage::usage_of_all;
use tokio::task::JoinSet;

use crate::measure::{Measure, measure};
use crate::target::Target;

/// The first keys below `/bench/`, in base64, and the count of all of them.
const FIRST_KEYS: &str =
    r#"{"key":"L2JlbmNoLw==","range_end":"L2JlbmNoMA==","limit":"100","keys_only":true}"#;
const COUNT: &str = r#"{"success":[{"request_range":{"key":"L2JlbmNoLw==","range_end":"L2JlbmNoMA==","count_only":true}}]}"#;

/// How often the level is opened.
const REPEATS: u32 = 20;
const DASHBOARDS: usize = 10;

pub(super) async fn dashboard(target: &Target) -> Result<Vec<Measure>> {
    let url = format!("http://127.0.0.1:{}", target.port());
    let began = now();
    for _ in 0..REPEATS {
        for (path, request) in [("/v3/kv/range", FIRST_KEYS), ("/v3/kv/txn", COUNT)] {
            let answer = pages::post(&url, path, request.as_bytes()).await?;
            ensure!(answer.status == 200, "{path}: {}", answer.text());
        }
    }
    let first_rows = (now() - began) / REPEATS;
    let mut measures = vec![measure("first rows", "ms", first_rows.as_secs_f64() * 1e3)];
    let members = "/dashboard/members?after=0";
    if pages::get(&url, members).await?.status == 200 {
        let share = share_of_open_pages(target, &url).await?;
        measures.push(measure("ten open pages", "% of a core", share * 100.0));
    }
    Ok(measures)
}

/// The part of a processor that the members need while pages are open.
async fn share_of_open_pages(target: &Target, url: &str) -> Result<f64> {
    let idle = share(target, async || Ok(())).await?;
    let busy = share(target, async || {
        let mut open = JoinSet::new();
        for _ in 0..DASHBOARDS {
            let url = url.to_owned();
            open.spawn(async move {
                // Pages know all slots except for the current one.
                let path = format!("/dashboard/members?after={}", u32::MAX);
                pages::get(&url, &path).await
            });
        }
        while let Some(answer) = open.join_next().await {
            let answer = answer??;
            ensure!(answer.status == 200, "{}", answer.text());
        }
        Ok(())
    });
    Ok((busy.await? - idle).max(0.0))
}

/// The processor time of the members by real time, while `each_second` is done each second.
async fn share(target: &Target, each_second: impl AsyncFn() -> Result<()>) -> Result<f64> {
    let (before, began) = (usage_of_all(&target.pids())?, now());
    for _ in 0..target.size.seconds.ceil() as u32 {
        each_second().await?;
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    let used = usage_of_all(&target.pids())?.cpu_us - before.cpu_us;
    Ok(used as f64 / 1e6 / (now() - began).as_secs_f64())
}
