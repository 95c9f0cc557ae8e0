//! Measured numbers with their names, and the targets of the project.

use serde::Serialize;

/// A result of one scenario on one server.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Measure {
    pub(crate) name: &'static str,
    pub(crate) unit: &'static str,
    pub(crate) value: f64,
}

/// Shorthand for a measure.
pub(crate) fn measure(name: &'static str, unit: &'static str, value: f64) -> Measure {
    Measure { name, unit, value }
}

/// The unit of [`incidents`].
const IN_ALL_RUNS: &str = "in all runs";

/// A count of what should not happen. It is added up over the runs, because a median would hide it.
pub(crate) fn incidents(name: &'static str, count: u64) -> Measure {
    measure(name, IN_ALL_RUNS, count as f64)
}

impl Measure {
    /// The value of the same measure in another run.
    pub(crate) fn value_in(&self, run: &[Measure]) -> Option<f64> {
        let same = run
            .iter()
            .find(|other| (other.name, other.unit) == (self.name, self.unit));
        same.map(|other| other.value)
    }
}

/// The median of each measure over the runs, and the sum of [`incidents`].
pub(crate) fn summarise(runs: &[Vec<Measure>]) -> Vec<Measure> {
    let summary = |first: &Measure| {
        let mut values: Vec<f64> = runs.iter().filter_map(|run| first.value_in(run)).collect();
        values.sort_by(f64::total_cmp);
        let value = match first.unit {
            IN_ALL_RUNS => values.iter().sum(),
            _ => values[(values.len() - 1) / 2].midpoint(values[values.len() / 2]),
        };
        measure(first.name, first.unit, value)
    };
    runs.iter().take(1).flatten().map(summary).collect()
}

/// A demand on ferrod's number, mostly on how it compares with the peer's.
#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) enum Demand {
    /// At least this many times the value of the other server.
    AtLeast { must: f64, aim: f64 },
    /// At most this many times the value of the other server.
    AtMost { must: f64, aim: f64 },
    /// At most this value, regardless of the other server.
    Below { must: f64, aim: f64 },
    /// At least this value, regardless of the other server.
    Above { must: f64, aim: f64 },
}

/// How a ratio compares with its demand.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Verdict {
    /// The aim is reached.
    Aim,
    /// The required value is reached.
    Must,
    /// It is not.
    Missed,
}

impl Demand {
    /// The verdict on a value and its ratio to the peer's; none while there is nothing to compare
    /// it with.
    pub(crate) fn judge(self, value: Option<f64>, ratio: Option<f64>) -> Option<Verdict> {
        let (must, aim) = match self {
            Self::AtLeast { must, aim } => ratio.map(|r| (r >= must, r >= aim))?,
            Self::AtMost { must, aim } => ratio.map(|r| (r <= must, r <= aim))?,
            Self::Below { must, aim } => value.map(|v| (v <= must, v <= aim))?,
            Self::Above { must, aim } => value.map(|v| (v >= must, v >= aim))?,
        };
        Some(match (must, aim) {
            (_, true) => Verdict::Aim,
            (true, false) => Verdict::Must,
            (false, false) => Verdict::Missed,
        })
    }
}

impl std::fmt::Display for Demand {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::AtLeast { must, aim } => write!(f, "≥ {must}× ({aim}×)"),
            Self::AtMost { must, aim } => write!(f, "≤ {must}× ({aim}×)"),
            Self::Below { must, aim } => write!(f, "≤ {must} ({aim})"),
            Self::Above { must, aim } => write!(f, "≥ {must} ({aim})"),
        }
    }
}

impl std::fmt::Display for Verdict {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Aim => "aim",
            Self::Must => "must",
            Self::Missed => "MISSED",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_give_their_median_and_all_incidents() {
        let run = |(time, count)| vec![measure("time", "s", time), incidents("elections", count)];
        let summary = summarise(&[(9.0, 0), (1.0, 1), (2.0, 0)].map(run));
        assert_eq!((summary[0].value, summary[1].value), (2.0, 1.0));
    }

    #[test]
    fn demands_judge_both_ways() {
        let rate = Demand::AtLeast {
            must: 2.0,
            aim: 5.0,
        };
        assert_eq!(rate.judge(None, Some(5.0)), Some(Verdict::Aim));
        assert_eq!(rate.judge(None, Some(2.5)), Some(Verdict::Must));
        assert_eq!(rate.judge(None, Some(1.9)), Some(Verdict::Missed));
        let cpu = Demand::AtMost {
            must: 0.5,
            aim: 0.25,
        };
        assert_eq!(cpu.judge(None, Some(0.2)), Some(Verdict::Aim));
        assert_eq!(cpu.judge(None, Some(0.5)), Some(Verdict::Must));
        assert_eq!(cpu.judge(None, Some(0.6)), Some(Verdict::Missed));
        assert_eq!(cpu.judge(Some(0.1), None), None);
        let lost = Demand::Below {
            must: 0.0,
            aim: 0.0,
        };
        assert_eq!(lost.judge(Some(0.0), Some(9.0)), Some(Verdict::Aim));
        assert_eq!(lost.judge(Some(1.0), None), Some(Verdict::Missed));
    }
}
