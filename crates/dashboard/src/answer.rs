//! The request for `/dashboard/members` and its answer, which a member and `ferroctl` both serve.

use serde::Serialize;

use crate::findings::{Finding, RECENT_SECONDS, findings};
use crate::overview::Overview;

/// The path of the overview. Everything else below `/dashboard` is a file of the page.
pub const OVERVIEW_PATH: &str = "/dashboard/members";

/// The length of a slot, in all releases.
pub const SLOT_SECONDS: u64 = 20;

/// Tells the page that `ferroctl` serves it, and makes its calls.
#[derive(Debug, Serialize)]
pub struct Relay {
    /// The name from `--user`.
    pub user: Option<String>,
}

/// The last slot that a page has already, from the query of its request.
pub fn known_slot(query: Option<&str>) -> u64 {
    let after = query.and_then(|query| query.strip_prefix("after="));
    after.and_then(|after| after.parse().ok()).unwrap_or(0)
}

/// The last slot that the rules do not need at this time.
pub fn stale_slot(time: i64) -> u64 {
    let time = u64::try_from(time).unwrap_or(0);
    time.saturating_sub(RECENT_SECONDS) / SLOT_SECONDS
}

/// The overview with its findings, without the slots that the page has already.
pub fn overview_json(mut overview: Overview, known_slot: u64, relay: Option<Relay>) -> Vec<u8> {
    #[derive(Serialize)]
    struct Answer {
        findings: Vec<Finding>,
        has_quorum: bool,
        relay: Option<Relay>,
        #[serde(flatten)]
        overview: Overview,
    }
    let (findings, has_quorum) = (findings(&overview), overview.has_quorum());
    for report in overview.members.iter_mut().flat_map(|it| &mut it.report) {
        // A member's newest slot may still grow, whatever its clock says.
        let newest = report
            .latencies
            .values()
            .flatten()
            .filter_map(|slot| slot.first())
            .max();
        let known = known_slot.min(newest.map_or(u64::MAX, |slot| slot.saturating_sub(1)));
        report.activity.retain(|(slot, ..)| *slot > known);
        for slots in report.latencies.values_mut() {
            slots.retain(|slot| slot.first() > Some(&known));
        }
    }
    let answer = Answer {
        findings,
        has_quorum,
        relay,
        overview,
    };
    serde_json::to_vec(&answer).expect("all names are strings")
}
