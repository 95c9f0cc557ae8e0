//! Shows how full the quotas are.

use std::sync::Arc;
use std::time::Duration;

use ferrod_engine::Engine;

const INTERVAL: Duration = Duration::from_secs(1);
const WARNING_INTERVAL: Duration = Duration::from_secs(600);

/// Keeps the metrics of the quotas, and warns when the memory runs short. Never returns.
pub(super) async fn show_usage(engine: Arc<Engine>) {
    let (memory, metrics) = (&engine.quotas().memory, &engine.metrics.quota);
    let own = memory.own();
    metrics
        .memory_bytes
        .set(own.quota().unwrap_or(0).cast_signed());
    for prefix in engine.quotas().rules.rules().map(|rule| rule.pattern()) {
        if prefix.contains(|it: char| it == '=' || it.is_whitespace()) {
            tracing::warn!(
                prefix,
                "--quota-prefix-bytes takes this text for one prefix; if it has several rules, correct them"
            );
        }
    }
    let mut next_warning = Duration::ZERO;
    loop {
        memory.count_leases(engine.leases.read().len());
        let used = memory.used_bytes(&engine.views.load());
        metrics.memory_used_bytes.set(used.cast_signed());
        if used >= own.quota_bytes / 5 * 4 && engine.clock.now() >= next_warning {
            next_warning = engine.clock.now() + WARNING_INTERVAL;
            tracing::warn!(
                "used-bytes" = used,
                "quota-memory-bytes" = own.quota_bytes,
                "the keys are near the memory quota of this member; see ferroctl usage"
            );
        }
        if engine.quotas().rules.rules().next().is_some() {
            let engine = engine.clone();
            // It only fails when the member stops.
            let _stopped = tokio::task::spawn_blocking(move || show_prefixes(&engine)).await;
        }
        ferrod_env::beat::wait(INTERVAL).await;
    }
}

fn show_prefixes(engine: &Engine) {
    engine.quotas().survey(&engine.views.load());
    let ratios = &engine.metrics.quota.prefix_used_ratio;
    for fill in engine.quotas().fullest() {
        let ratio = fill.used_bytes as f64 / fill.rule.bytes() as f64;
        ratios.with_label_values(&[fill.rule.pattern()]).set(ratio);
    }
}
