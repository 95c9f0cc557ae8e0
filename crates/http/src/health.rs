//! The page `/health`.

use ferrod_metrics::internal::Outage;
use http::StatusCode;

use crate::query::Query;
use crate::reply::{self, PLAIN, Reply};
use crate::{AlarmKind, Consistency, Probe};

/// Answers `/health`. Also returns whether the member is healthy.
pub(crate) async fn answer<P: Probe>(
    probe: &P,
    is_for_clients: bool,
    query: &Query<'_>,
) -> (Reply, bool) {
    match check(probe, is_for_clients, query).await {
        Ok(()) => {
            let body = r#"{"health":"true","reason":""}"#;
            (reply::reply(StatusCode::OK, PLAIN, body), true)
        }
        Err(reason) => {
            tracing::warn!(reason, "serving /health false");
            let reason = serde_json::Value::from(reason);
            let body = format!("{{\"health\":\"false\",\"reason\":{reason}}}\n");
            (reply::text(StatusCode::SERVICE_UNAVAILABLE, body), false)
        }
    }
}

/// Returns the worst problem, in the words of etcd if it has them.
async fn check<P: Probe>(probe: &P, is_for_clients: bool, query: &Query<'_>) -> Result<(), String> {
    let consistency = if query.first("serializable") == "true" {
        Consistency::Serializable
    } else {
        Consistency::Linearizable
    };
    let (excluded, alarms) = (query.all("exclude"), probe.alarms());
    let counts = |kind: AlarmKind| !excluded.iter().any(|name| name == kind.as_str());
    let alarm = |kind: AlarmKind| {
        (alarms.contains(&kind) && counts(kind)).then(|| format!("ALARM {}", kind.as_str()))
    };
    let problem = |outage: Outage| match outage {
        Outage::Corrupt => alarm(AlarmKind::Corrupt),
        Outage::NoSpace => alarm(AlarmKind::NoSpace).or_else(|| alarm(AlarmKind::Unknown)),
        // Liveness probes ask in this way, and a restart would mend none of the rest.
        _ if consistency == Consistency::Serializable => None,
        Outage::Recovering => Some(format!("RECOVERING: {}", probe.recovery_reason()?)),
        // `exclude=NOSPACE` also excludes a full disk.
        Outage::DiskFull | Outage::DiskStalled => {
            let trouble = probe
                .disk_trouble()
                .filter(|_| counts(AlarmKind::NoSpace))?;
            Some(format!("DISK: {trouble}"))
        }
        // A starting etcd answers only on its addresses for metrics, so elsewhere no program expects its text.
        Outage::NoLeader if is_for_clients && probe.has_outage(Outage::Starting) => (!probe
            .has_leader())
        .then(|| "RAFT NO LEADER: waiting for a majority of the members".to_owned()),
        Outage::NoLeader => (!probe.has_leader()).then(|| "RAFT NO LEADER".to_owned()),
        Outage::NotCommitting | Outage::NotApplying | Outage::Starting => {
            probe.has_outage(outage).then(|| {
                let name = outage.cause().replace('_', " ").to_uppercase();
                format!("{name}: {}", outage.reason())
            })
        }
    };
    if let Some(worst) = Outage::ALL.into_iter().find_map(problem) {
        return Err(worst);
    }
    probe
        .read(consistency)
        .await
        .map_err(|text| format!("RANGE ERROR:{text}"))
}
