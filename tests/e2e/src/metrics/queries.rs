//! What our own dashboard and alert rules ask Prometheus.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries::workspace;

use super::scrape::Scrape;

/// How the names of a member's metrics begin.
const FAMILIES: [&str; 4] = ["etcd_", "ferrod_", "grpc_server_", "process_"];

/// Labels that Prometheus adds, or that each histogram has.
const ALWAYS: [&str; 3] = ["job", "instance", "le"];

/// These have series only in a mixed cluster, with a members file, or with rules for prefixes. Other tests check them.
const OPTIONAL: [&str; 5] = [
    "ferrod_autopilot_blocked",
    "ferrod_autopilot_differences",
    "ferrod_autopilot_recent_replacements",
    "ferrod_server_etcd_member_differs",
    "ferrod_prefix_quota_used_ratio",
];

/// Checks that each query finds the series and the labels that it reads.
///
/// # Errors
/// Names the first query that does not.
pub(super) fn check(scrape: &Scrape) -> Result<()> {
    // The real etcd passes these tests too.
    let is_ferrod = scrape.has("ferrod_disk_full", &[]);
    for query in all(&workspace().join("deploy"))? {
        let labels = grouped_by(&query);
        for name in series(&query).filter(|name| !OPTIONAL.contains(name)) {
            let is_here = scrape.has(name, &labels) || (!is_ferrod && name.starts_with("ferrod_"));
            ensure!(is_here, "{name} {labels:?} is not there: {query}");
        }
    }
    Ok(())
}

fn all(deploy: &Path) -> Result<Vec<String>> {
    let dashboard = std::fs::read_to_string(deploy.join("grafana/ferrod.json"))?;
    let dashboard: serde_json::Value = serde_json::from_str(&dashboard)?;
    let panels = dashboard["panels"].as_array().context("no panels")?;
    let targets = panels
        .iter()
        .filter_map(|panel| panel["targets"].as_array());
    let queries = targets.flatten().filter_map(|one| one["expr"].as_str());
    let mut queries: Vec<String> = queries.map(str::to_owned).collect();
    let alerts = std::fs::read_to_string(deploy.join("prometheus/alerts.yaml"))?;
    let alerts = alerts
        .lines()
        .filter_map(|line| line.trim().strip_prefix("expr: "));
    queries.extend(alerts.map(str::to_owned));
    Ok(queries)
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
        .filter(|word| !word.is_empty())
}

fn series(query: &str) -> impl Iterator<Item = &str> {
    words(query).filter(|word| FAMILIES.iter().any(|start| word.starts_with(start)))
}

fn grouped_by(query: &str) -> Vec<&str> {
    let lists = query.split("by (").skip(1);
    let lists = lists.filter_map(|rest| rest.split(')').next());
    lists
        .flat_map(words)
        .filter(|label| !ALWAYS.contains(label))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_names_series_and_labels() {
        let query = r#"topk(3, sum by (To, le) (rate(etcd_a_bucket{job="x"}[5m]))) / up"#;
        assert_eq!(series(query).collect::<Vec<_>>(), ["etcd_a_bucket"]);
        assert_eq!(grouped_by(query), ["To"]);
        assert!(all(&workspace().join("deploy")).unwrap().len() > 30);
    }
}
