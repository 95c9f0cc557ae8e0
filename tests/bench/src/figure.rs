//! What all suites report: a measure of both servers.

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use crate::measure::Measure;

/// A measure of one row. Either server may lack it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Figure {
    /// The name for `--only`.
    pub(crate) row: String,
    pub(crate) work: String,
    pub(crate) measure: String,
    pub(crate) unit: String,
    pub(crate) ours: Option<f64>,
    pub(crate) theirs: Option<f64>,
}

/// The name of a row, and the description of its work.
#[derive(Debug)]
pub(crate) struct Label {
    pub(crate) row: String,
    pub(crate) work: String,
}

impl Label {
    /// As `--help` shows the row.
    pub(crate) fn of(row: &impl ValueEnum) -> Label {
        let value = row.to_possible_value().expect("no row is hidden");
        Label {
            row: value.get_name().to_owned(),
            work: value.get_help().expect("each row has help").to_string(),
        }
    }

    /// Pairs the measures of both servers.
    pub(crate) fn figures(&self, ours: &[Measure], theirs: &[Measure]) -> Vec<Figure> {
        let only_theirs = theirs.iter().filter(|it| it.value_in(ours).is_none());
        let figure = |it: &Measure| self.figure(it, it.value_in(ours), it.value_in(theirs));
        ours.iter().chain(only_theirs).map(figure).collect()
    }

    pub(crate) fn figure(
        &self,
        measure: &Measure,
        ours: Option<f64>,
        theirs: Option<f64>,
    ) -> Figure {
        Figure {
            row: self.row.clone(),
            work: self.work.clone(),
            measure: measure.name.to_owned(),
            unit: measure.unit.to_owned(),
            ours,
            theirs,
        }
    }
}

impl Figure {
    pub(crate) fn ratio(&self) -> Option<f64> {
        Some(self.ours? / self.theirs?).filter(|ratio| ratio.is_finite())
    }

    /// Both values and their ratio, as cells of a Markdown table.
    pub(crate) fn cells(&self) -> String {
        [self.ours, self.theirs, self.ratio()].map(show).join(" | ")
    }
}

/// Writes a number with at least two significant digits.
pub(crate) fn show(value: Option<f64>) -> String {
    let Some(value) = value.filter(|value| value.is_finite()) else {
        return String::new();
    };
    let decimals = match value.abs() {
        size if size >= 100.0 || size.fract() == 0.0 => 0,
        size if size >= 10.0 => 1,
        size if size >= 0.1 => 2,
        size => (1.0 - size.log10().floor()) as usize,
    };
    format!("{value:.decimals$}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_zero_is_shown_as_zero() {
        let shown = [0.0, 0.000_83, 0.5, -12.34, 69_839.4, f64::NAN].map(|value| show(Some(value)));
        assert_eq!(shown, ["0", "0.00083", "0.50", "-12.3", "69839", ""]);
    }
}
