//! ferrod's own service `Usage`: who fills the store, and who calls this member.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use ferrod_engine::internal::Quotas;
use ferrod_mvcc::{KeyRange, Usage, View};
use ferrod_proto::ApiError;
use ferrod_proto::usage::{PrefixUsage, QuotaUsage, UsageReport, UsageRequest};
use ferrod_store::authorize::api_error;
use tonic::Status;

use super::dispatch::Call;
use super::status;
use crate::callers::Callers;

const RETURNED_MAX: usize = 1000;
/// Children that are looked at. So many take about a third of a second.
const VISITED_MAX: usize = 200_000;
/// Longer names are cut off, because keys may have megabytes.
const NAME_BYTES_MAX: usize = 1024;

pub(super) async fn report(call: &Call, request: UsageRequest) -> Result<UsageReport, Status> {
    let (engine, services) = (&call.worker.engine, &call.worker.services);
    let is_root = engine
        .cluster
        .load()
        .auth
        .requester(&call.user)
        .check_root();
    is_root.map_err(|error| status::of(api_error(error)))?;
    let permit = services.usage_permit.clone().acquire_owned().await;
    let (view, tables) = (engine.views.load(), services.callers.lock().clone());
    let engine = engine.clone();
    let reporting = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        let count = RETURNED_MAX.min(request.children as usize);
        let mut report = UsageReport::default();
        (report.children, report.incomplete) = largest_children(&view, &request.prefix, count);
        report.total = Some(of(&request.prefix, total(&view, &request.prefix)));
        report.callers = Callers::report(tables.iter().map(Arc::as_ref));
        add_quotas(engine.quotas(), &view, &mut report);
        report
    });
    reporting.await.map_err(|_| status::of(ApiError::Stopped))
}

fn add_quotas(quotas: &Quotas, view: &View, report: &mut UsageReport) {
    let quota = |prefix: &[u8], used_bytes, limit_bytes| QuotaUsage {
        prefix: prefix[..prefix.len().min(NAME_BYTES_MAX)].to_vec().into(),
        used_bytes,
        limit_bytes,
    };
    for usage in report.total.iter().chain(&report.children) {
        let (rule, used) = (
            quotas.rules.rule_of(&usage.prefix),
            usage.live_bytes + usage.history_bytes,
        );
        report
            .quotas
            .extend(rule.map(|rule| quota(&usage.prefix, used, rule.bytes())));
    }
    for fill in quotas.fullest() {
        report
            .fullest
            .push(quota(&fill.prefix, fill.used_bytes, fill.rule.bytes()));
    }
    let limit = quotas.memory.enforced().quota();
    report.memory = limit.map(|limit| quota(b"", quotas.memory.used_bytes(view), limit));
}

/// Leaves out the empty key that a restore with `--bump-revision` adds, which no client can see.
fn total(view: &View, prefix: &[u8]) -> Usage {
    match prefix {
        [] => view.usage(KeyRange::From(&[0])),
        _ => view.usage_below(prefix),
    }
}

/// Also returns whether some were not looked at.
fn largest_children(view: &View, prefix: &[u8], count: usize) -> (Vec<PrefixUsage>, bool) {
    if count == 0 {
        return (Vec::new(), false);
    }
    let mut children = view
        .usage_by_child(prefix)
        .filter(|(name, _)| !name.is_empty());
    let mut largest = BinaryHeap::new();
    for (mut name, usage) in children.by_ref().take(VISITED_MAX) {
        name.truncate(NAME_BYTES_MAX);
        name.shrink_to_fit();
        largest.push((Reverse(usage.bytes()), name, usage));
        if largest.len() > count {
            largest.pop();
        }
    }
    let largest = largest.into_sorted_vec().into_iter();
    let largest = largest.map(|(_, name, usage)| of(&name, usage));
    (largest.collect(), children.next().is_some())
}

fn of(prefix: &[u8], usage: Usage) -> PrefixUsage {
    PrefixUsage {
        prefix: prefix.to_vec().into(),
        keys: usage.keys,
        live_bytes: usage.live_bytes,
        history_bytes: usage.history_bytes,
    }
}
