//! Warns when the quota is near, and names the prefixes that have grown.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use ferrod_env::background;
use ferrod_gotext::{GoDuration, format_size, quote};
use ferrod_mvcc::View;

use crate::engine::Engine;

const INTERVAL: Duration = Duration::from_secs(2);
/// Interval of surveys, and of warnings.
const SURVEY_INTERVAL: Duration = Duration::from_secs(600);
/// Growth is measured against the oldest of so many surveys: an hour ago.
const SURVEYS: usize = 7;
const NEAR_PERCENT: u64 = 80;
const NAMED: usize = 3;
/// A survey has the prefixes of at most this depth that have a hundredth of all bytes, and looks at
/// so many children of each.
const DEPTH_MAX: usize = 2;
const CHILDREN_MAX: usize = 10_000;

/// Bytes by prefix. Those of a prefix leave out the longer ones that are listed.
type Survey = BTreeMap<Vec<u8>, u64>;

/// Runs until it is dropped.
pub async fn warn_of_growth(engine: Arc<Engine>) {
    let Some(quota) = engine.limits.quota_bytes else {
        return;
    };
    let mut surveys: VecDeque<(Duration, Survey)> = VecDeque::new();
    let mut next_warning = Duration::ZERO;
    let mut ticks = tokio::time::interval(INTERVAL);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let now = engine.clock.now();
        let used = engine.backend_sizes().map_or(0, |sizes| sizes.used_bytes);
        let warns = used >= quota / 100 * NEAR_PERCENT && now >= next_warning;
        let is_due = surveys
            .back()
            .is_none_or(|(at, _)| now >= *at + SURVEY_INTERVAL);
        if !warns && !is_due {
            continue;
        }
        let view = engine.views.load();
        let Some(newest) = background::run("survey", move || survey(&view)).await else {
            continue;
        };
        if warns {
            next_warning = now + SURVEY_INTERVAL;
            // Just after a start, the largest prefixes are named.
            let none = (now, Survey::new());
            let (since, oldest) = surveys.front().unwrap_or(&none);
            tracing::warn!(
                "current-db-size-in-use" = format_size(used),
                "quota-size" = format_size(quota),
                grown = grown(oldest, &newest),
                within = %GoDuration::from(Duration::from_secs((now - *since).as_secs())),
                "the database is near its quota; see ferroctl usage"
            );
        }
        if is_due {
            surveys.push_back((now, newest));
            surveys.drain(..surveys.len().saturating_sub(SURVEYS));
        }
    }
}

fn survey(view: &View) -> Survey {
    /// Longer prefixes count for their parents.
    const PREFIX_BYTES_MAX: usize = 256;
    let total = view.usage_below(b"").bytes();
    let (mut survey, mut open) = (Survey::new(), vec![(Vec::new(), total, 0)]);
    while let Some((prefix, mut own, depth)) = open.pop() {
        let count = if depth < DEPTH_MAX { CHILDREN_MAX } else { 0 };
        for (child, usage) in view.usage_by_child(&prefix).take(count) {
            let is_directory = child.ends_with(b"/") && child.len() > prefix.len().max(1);
            if is_directory && child.len() <= PREFIX_BYTES_MAX && usage.bytes() >= total / 100 {
                own -= usage.bytes();
                open.push((child, usage.bytes(), depth + 1));
            }
        }
        survey.insert(prefix, own);
    }
    survey
}

fn grown(before: &Survey, now: &Survey) -> String {
    let growth = now.iter().filter_map(|(prefix, bytes)| {
        let more = bytes.saturating_sub(before.get(prefix).copied().unwrap_or(0));
        (more > 0).then_some((more, prefix))
    });
    let mut growth: Vec<_> = growth.collect();
    growth.sort_unstable_by(|one, other| other.cmp(one));
    let named = growth.iter().take(NAMED);
    let named = named.map(|(more, prefix)| format!("{} +{}", quote(prefix), format_size(*more)));
    named.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use ferrod_mvcc::backend::Memory;
    use ferrod_mvcc::{EntryId, KeySpace, KeySpaceOptions};

    use super::*;

    #[test]
    fn what_has_grown_is_named_and_not_what_is_large() {
        let opened = KeySpace::open(
            Arc::new(Memory::new()),
            KeySpaceOptions::default(),
            &mut |_| {},
        );
        let (mut space, _flusher) = opened.unwrap();
        let mut put = |keys: &[(&str, usize)]| {
            let mut txn = space.write();
            keys.iter()
                .for_each(|(key, len)| txn.put(key.as_bytes(), &vec![0; *len], 0));
            txn.commit();
            survey(&space.publish(EntryId::default()))
        };
        let before = put(&[
            ("/registry/pods/a/b", 900_000),
            ("/registry/events/a/b", 100_000),
        ]);
        let now = put(&[("/registry/events/a/b", 200_000), ("/", 50_000)]);
        assert_eq!(
            grown(&before, &now),
            r#""/registry/events/" +200 kB, "" +50 kB"#
        );
    }
}
