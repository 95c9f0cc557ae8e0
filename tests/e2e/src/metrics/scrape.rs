//! Parses metrics in Prometheus' text format.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use ferrod_harness::pages;

/// All metrics of a member at one moment.
#[derive(Debug, Default)]
pub(super) struct Scrape {
    types: BTreeMap<String, String>,
    series: Vec<Series>,
}

#[derive(Debug)]
struct Series {
    name: String,
    labels: BTreeMap<String, String>,
    value: f64,
}

impl Scrape {
    pub(super) async fn of(url: &str) -> Result<Scrape> {
        let page = pages::get(url, "/metrics").await?;
        ensure!(page.status == 200, "status {}", page.status);
        Scrape::parse(&page.text())
    }

    fn parse(text: &str) -> Result<Scrape> {
        let mut scrape = Scrape::default();
        for line in text.lines() {
            if let Some(family) = line.strip_prefix("# TYPE ") {
                let (name, kind) = family.split_once(' ').context(line.to_owned())?;
                scrape.types.insert(name.to_owned(), kind.to_owned());
            } else if !line.starts_with('#') && !line.is_empty() {
                scrape.series.push(Series::parse(line)?);
            }
        }
        Ok(scrape)
    }

    /// The type of a family and the labels of its series; `None` if it is not there.
    pub(super) fn family(&self, name: &str) -> Option<(&str, BTreeSet<&str>)> {
        let kind = self.types.get(name)?;
        let parts = [name, &format!("{name}_bucket")].map(str::to_owned);
        let series = self.series.iter().filter(|one| parts.contains(&one.name));
        let labels = series.flat_map(|one| one.labels.keys().map(String::as_str));
        Some((kind, labels.filter(|label| *label != "le").collect()))
    }

    /// Whether there is a series of this name with these labels, each written as `label` or
    /// `label=value`.
    pub(super) fn has(&self, name: &str, labels: &[&str]) -> bool {
        let fits = |one: &Series| {
            labels.iter().all(|wanted| match wanted.split_once('=') {
                Some((label, value)) => one.labels.get(label).is_some_and(|found| found == value),
                None => one.labels.contains_key(*wanted),
            })
        };
        self.series.iter().any(|one| one.name == name && fits(one))
    }

    /// The sum of all series of this name that have these labels, written as
    /// `name{label=value,label=value}`.
    pub(super) fn value(&self, wanted: &str) -> f64 {
        let (name, labels) = wanted.split_once('{').unwrap_or((wanted, "}"));
        let labels: Vec<(&str, &str)> = labels
            .trim_end_matches('}')
            .split(',')
            .filter_map(|label| label.split_once('='))
            .collect();
        let fits = |one: &&Series| {
            let has = |(label, value): &(&str, &str)| {
                one.labels.get(*label).is_some_and(|found| found == value)
            };
            one.name == name && labels.iter().all(has)
        };
        self.series.iter().filter(fits).map(|one| one.value).sum()
    }
}

impl Series {
    /// No value of a label here has a comma or a quote in it.
    fn parse(line: &str) -> Result<Series> {
        let (series, value) = line.rsplit_once(' ').context(line.to_owned())?;
        let (name, labels) = series.split_once('{').unwrap_or((series, ""));
        let labels = labels.trim_end_matches('}').split(',');
        let labels = labels.filter_map(|label| label.split_once('='));
        Ok(Series {
            name: name.to_owned(),
            labels: labels
                .map(|(label, value)| (label.to_owned(), value.trim_matches('"').to_owned()))
                .collect(),
            value: value.parse().context(line.to_owned())?,
        })
    }
}
