//! The list of all metrics, for the manual. A scrape would miss those that have no series yet.

use std::cell::RefCell;

use prometheus::Registry;

use crate::registrar::Registrar;
use crate::{Metrics, MetricsOptions};

/// A family of series.
#[derive(Debug)]
pub struct MetricDescription {
    /// The full name.
    pub name: String,
    /// Prometheus' name of its type.
    pub kind: String,
    /// The names of its labels.
    pub labels: Vec<String>,
    /// What it measures.
    pub help: String,
}

/// Every metric that a server can export, sorted by name.
#[must_use]
pub fn describe_metrics() -> Vec<MetricDescription> {
    let described = RefCell::new(Vec::new());
    let registrar = Registrar(&|metric| {
        for (about, family) in metric.desc().into_iter().zip(metric.collect()) {
            described.borrow_mut().push(MetricDescription {
                name: about.fq_name.clone(),
                kind: format!("{:?}", family.get_field_type()).to_lowercase(),
                labels: about.variable_labels.clone(),
                help: about.help.clone(),
            });
        }
        Ok(())
    });
    Metrics::with(
        &registrar,
        Registry::new(),
        MetricsOptions { extensive: true },
    );
    let mut described = described.take();
    described.sort_by(|one, other| one.name.cmp(&other.name));
    described
}
