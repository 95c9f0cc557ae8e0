//! Scrapes the members as Prometheus does, and lets its `promtool` apply our alert rules.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_harness::programs::text;
use ferrod_harness::{binaries, pages};
use futures_util::future::join_all;
use serde_json::json;

use super::script::Members;
use super::world::endpoint;

pub(super) const SCRAPE_INTERVAL: Duration = Duration::from_secs(5);

/// The value of each series at one time.
type Scrape = BTreeMap<String, String>;

/// The series that the rules read.
pub(super) struct Monitor {
    rules_path: PathBuf,
    words_of_rules: BTreeSet<String>,
    scrapes: RefCell<Vec<Scrape>>,
}

impl Monitor {
    pub(super) fn new() -> Result<Monitor> {
        let rules_path = binaries::workspace().join("deploy/prometheus/alerts.yaml");
        let rules = std::fs::read_to_string(&rules_path)?;
        let words = rules.split(|c: char| !c.is_alphanumeric() && c != '_');
        Ok(Monitor {
            rules_path,
            words_of_rules: words.map(str::to_owned).collect(),
            scrapes: RefCell::default(),
        })
    }

    pub(super) async fn watch(&self, members: Members) -> Infallible {
        let mut interval = tokio::time::interval(SCRAPE_INTERVAL);
        loop {
            interval.tick().await;
            let scrapes = join_all(members.iter().map(|member| self.scrape(member))).await;
            self.scrapes
                .borrow_mut()
                .push(scrapes.into_iter().flatten().collect());
        }
    }

    async fn scrape(&self, member: usize) -> Scrape {
        let page = page(member, "/metrics", SCRAPE_INTERVAL).await;
        let page = page.map_or("up 0".to_owned(), |page| page + "\nup 1");
        let samples = page.lines().filter_map(|line| {
            let (series, value) = line.rsplit_once(' ')?;
            let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
            self.words_of_rules.contains(name).then(|| {
                let series = format!(
                    r#"{name}{{job="ferrod",instance="m{}",{labels}"#,
                    member + 1
                );
                (series, value.to_owned())
            })
        });
        samples.collect()
    }

    /// The alerts that fire if the last scrape stays true for so long.
    pub(super) fn firing_after(&self, time: Duration) -> Result<Vec<String>> {
        let file = Path::new("alerts.json");
        let mut scrapes = self.scrapes.borrow().clone();
        let last = scrapes.last().cloned().unwrap_or_default();
        let repeats = time.as_secs() / SCRAPE_INTERVAL.as_secs();
        scrapes.extend(std::iter::repeat_n(last, repeats as usize));
        let names: BTreeSet<&String> = scrapes.iter().flat_map(Scrape::keys).collect();
        let series = names.into_iter().map(|name| {
            let values = scrapes
                .iter()
                .map(|scrape| scrape.get(name).map_or("stale", String::as_str));
            json!({"series": name, "values": values.collect::<Vec<_>>().join(" ")})
        });
        let seconds = |scrapes: usize| format!("{}s", SCRAPE_INTERVAL.as_secs() * scrapes as u64);
        // promtool cannot be asked what fires, but it tells when it is to check that nothing does.
        let test = json!({
            "rule_files": [self.rules_path],
            // Each evaluation takes its time, and the clients stand still meanwhile.
            "evaluation_interval": if time.is_zero() { seconds(1) } else { "1m".to_owned() },
            "tests": [{
                "interval": seconds(1),
                "input_series": series.collect::<Vec<_>>(),
                "promql_expr_test": [{
                    "expr": r#"count by (alertname) (ALERTS{alertstate="firing"})"#,
                    "eval_time": seconds(scrapes.len().saturating_sub(1)),
                    "exp_samples": [],
                }],
            }],
        });
        std::fs::write(file, test.to_string())?;
        let mut promtool = Command::new(binaries::of_tool("prometheus", "promtool")?);
        let output = promtool.args(["test", "rules"]).arg(file).output()?;
        let said = text(&output);
        let names = said
            .split("alertname=\"")
            .skip(1)
            .filter_map(|rest| rest.split('"').next());
        let names: Vec<String> = names.map(str::to_owned).collect();
        ensure!(
            output.status.success() == names.is_empty(),
            "promtool: {said}"
        );
        Ok(names)
    }
}

/// The text of a member's page, if it comes in time and with status 200.
pub(super) async fn page(member: usize, path: &str, limit: Duration) -> Option<String> {
    let page = tokio::time::timeout(limit, pages::get(&endpoint(member), path)).await;
    Some(page.ok()?.ok().filter(|page| page.status == 200)?.text())
}
