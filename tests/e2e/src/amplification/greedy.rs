//! A small member keeps serving ordinary clients beside a [`Flood`] of any request.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::{Client, PATIENCE, Program, Setup, block_on, pages, run_test};
use ferrod_proto::etcdserverpb::RangeRequest;
use tokio::time::timeout;

use super::cost::{MEMORY_BYTES_MAX, peak_memory};
use super::flood::Flood;
use super::requests::Case;
use super::unread::{check_memory, with_memory};
use super::{Options, demands};
use crate::neighbours::others;

const LENGTH: Duration = Duration::from_secs(1);

/// Floods a new member with each request, at one and at ten times a size. Returns the number of floods.
///
/// # Errors
/// With each flood that has ended its member, or cost another client a call, an event or a lease.
pub fn greedy_clients(options: &Options) -> Result<usize> {
    let program = Program::ferrod()?;
    let program = with_memory(program, MEMORY_BYTES_MAX);
    let (mut faults, mut count) = (Vec::new(), 0);
    for case in demands::all() {
        for scale in [1, 10] {
            let name = format!("greedy x{scale} {}", case.name);
            if !options.wants(&name) {
                continue;
            }
            count += 1;
            match flood(program.clone(), &case, scale) {
                Ok(seen) => println!("{name}: {seen}"),
                Err(error) => {
                    println!("{name}: FAILED: {}", error.root_cause());
                    faults.push(format!("{name}: {error:#}"));
                }
            }
        }
    }
    ensure!(faults.is_empty(), "{}", faults.join("\n"));
    Ok(count)
}

fn flood(program: Program, case: &Case, scale: usize) -> Result<String> {
    run_test(async |folder| {
        let member = Setup::new(program, folder)?.start()?;
        let url = member.setup().endpoint();
        demands::store_data(&Client::connect(&url).await?, scale).await?;
        let flood = Flood::of_case(&url, case, scale).await?;
        // The flood keeps this thread busy.
        let served = tokio::task::spawn_blocking(move || block_on(ordinary_clients(&url))).await?;
        check_memory(&member).with_context(|| member.setup().log_tail(3))?;
        Ok(format!(
            "{} answers, {} MiB, slowest put of the others {:.0?}",
            flood.answers(),
            peak_memory(member.pid())? >> 20,
            served?
        ))
    })
}

/// Returns the time of their slowest put.
async fn ordinary_clients(url: &str) -> Result<Duration> {
    let list_and_probe = async {
        tokio::time::sleep(LENGTH / 2).await;
        let list = RangeRequest {
            key: "others/".into(),
            range_end: "others0".into(),
            ..RangeRequest::default()
        };
        Client::connect(url)
            .await?
            .kv()
            .range(list)
            .await
            .context("list")?;
        pages::get(url, "/livez").await?.is(200, "ok\n")
    };
    let (slowest, answered) =
        tokio::join!(others::live(url, LENGTH), timeout(PATIENCE, list_and_probe));
    answered.context("a list or a probe is not answered")??;
    slowest
}
