//! The files of the dashboard, embedded in the program, and the rules that judge a cluster.
//!
//! The page consists of plain modules without a build step: what is in `page/` is what the browser
//! gets. It calls the JSON gateway with the rights of the logged-in user, so it can do nothing that
//! `curl` could not do. Start reading in `page/app.js`, or for the rules in `src/findings.rs`.
//!
//! ```
//! let page = ferrod_dashboard::file("/dashboard").unwrap();
//! assert_eq!(page.headers()["content-type"], "text/html; charset=utf-8");
//! assert!(ferrod_dashboard::file("/dashboard/missing").is_none());
//! ```

mod files;

mod answer;
#[expect(missing_docs, reason = "internal; most names say all")]
mod findings;
#[expect(missing_docs, reason = "internal; most names say all")]
mod overview;
#[expect(missing_docs, reason = "internal; most names say all")]
mod report;
mod usage;

pub use files::file;

/// What the server and `ferroctl` share. It may change with any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::answer::{
        OVERVIEW_PATH, Relay, SLOT_SECONDS, known_slot, overview_json, stale_slot,
    };
    pub use crate::findings::{
        Finding, FindingId, FlagDifference, Severity, findings, flag_differences,
    };
    pub use crate::overview::{Alarm, Failure, FailureKind, MemberEntry, Overview, Program};
    pub use crate::report::{AutopilotReport, BackupReport, QuotaReport, Report, RuleReport};
    pub use crate::usage::{usage_json, usage_request};
}
