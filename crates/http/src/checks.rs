//! The pages `/livez` and `/readyz`.

use ferrod_metrics::Health;
use ferrod_metrics::internal::Outage;
use http::StatusCode;

use crate::query::Query;
use crate::reply::{self, Reply};
use crate::{AlarmKind, Consistency, Probe};

/// Limit of the unknown names of one request in the log.
const LOGGED_NAMES_MAX: usize = 4;

/// A check of the member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Check {
    DataCorruption,
    SerializableRead,
    LinearizableRead,
    NonLearner,
}

impl Check {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Check::DataCorruption => "data_corruption",
            Check::SerializableRead => "serializable_read",
            Check::LinearizableRead => "linearizable_read",
            Check::NonLearner => "non_learner",
        }
    }

    async fn run<P: Probe>(self, probe: &P) -> Result<(), String> {
        let refuse = |bad: bool, text: &str| if bad { Err(text.to_owned()) } else { Ok(()) };
        match self {
            Check::DataCorruption => {
                if let Some(reason) = probe.recovery_reason() {
                    return Err(format!(
                        "this member is recovering from its peers: {reason}"
                    ));
                }
                let corrupt = probe.alarms().contains(&AlarmKind::Corrupt);
                refuse(corrupt, "alarm activated: CORRUPT")
            }
            Check::SerializableRead => probe.read(Consistency::Serializable).await,
            Check::LinearizableRead => {
                // A starting member first gives etcd's error, if there is one.
                if probe
                    .absence()
                    .is_none_or(|outage| outage == Outage::Starting)
                {
                    probe.read(Consistency::Linearizable).await?;
                }
                probe
                    .absence()
                    .map_or(Ok(()), |outage| Err(outage.reason().to_owned()))
            }
            Check::NonLearner => refuse(probe.is_learner(), "not supported for learner"),
        }
    }
}

/// A page that runs several checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct HealthPage {
    /// The name in the path and in the metrics.
    pub(crate) name: &'static str,
    checks: &'static [Check],
}

const PAGES: [HealthPage; 2] = [
    HealthPage {
        name: "livez",
        checks: &[Check::SerializableRead],
    },
    HealthPage {
        name: "readyz",
        checks: &[
            Check::DataCorruption,
            Check::SerializableRead,
            Check::LinearizableRead,
            Check::NonLearner,
        ],
    },
];

/// The checks that a path requests: all of a page, or a single one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RequestedChecks {
    page: HealthPage,
    single: Option<Check>,
}

impl RequestedChecks {
    /// Parses a path; `None` if it requests no checks.
    pub(crate) fn from_path(path: &str) -> Option<RequestedChecks> {
        let path = path.strip_prefix('/')?;
        let (name, check) = match path.split_once('/') {
            Some((name, check)) => (name, Some(check)),
            None => (path, None),
        };
        let page = PAGES.into_iter().find(|page| page.name == name)?;
        let single = match check {
            None => None,
            Some(name) => Some(*page.checks.iter().find(|check| check.name() == name)?),
        };
        Some(RequestedChecks { page, single })
    }

    /// Runs the checks and returns their results.
    pub(crate) async fn answer<P: Probe>(
        self,
        probe: &P,
        query: &Query<'_>,
        health: &Health,
    ) -> Reply {
        let mut lines = String::new();
        let mut good = true;
        for check in self.checks(query) {
            let outcome = check.run(probe).await;
            health.note(self.page.name, check.name(), outcome.is_ok());
            match outcome {
                Ok(()) => lines += &format!("[+]{} ok\n", check.name()),
                Err(error) => {
                    good = false;
                    lines += &format!("[-]{} failed: {error}\n", check.name());
                }
            }
        }
        if !good {
            tracing::warn!(path = self.page.name, output = lines, "health check failed");
            return reply::text(StatusCode::SERVICE_UNAVAILABLE, lines + "\n");
        }
        if !query.has("verbose") {
            lines.clear();
        }
        reply::text(StatusCode::OK, lines + "ok\n")
    }

    fn checks(self, query: &Query<'_>) -> Vec<Check> {
        if let Some(check) = self.single {
            return vec![check];
        }
        let excluded = query.all("exclude");
        let is_check = |name: &&String| self.page.checks.iter().any(|check| check.name() == **name);
        let unknown = excluded.iter().filter(|name| !is_check(name));
        let unknown: Vec<String> = unknown
            .take(LOGGED_NAMES_MAX)
            .map(ferrod_logging::excerpt)
            .collect();
        if !unknown.is_empty() {
            tracing::warn!(
                names = ferrod_logging::json(&unknown).as_field(),
                "some health checks cannot be excluded: they do not exist"
            );
        }
        let wanted = |check: &Check| !excluded.iter().any(|name| name == check.name());
        self.page.checks.iter().copied().filter(wanted).collect()
    }
}
