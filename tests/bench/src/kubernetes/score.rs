//! The search for the most nodes whose traffic holds.

use std::ops::RangeInclusive;

use anyhow::{Context, Result};

use crate::measure::{Measure, measure, summarise};

/// The score is not searched below or above these numbers of nodes.
pub(super) const NODES: RangeInclusive<i64> = 100..=400_000;

#[derive(Debug, Clone, Copy)]
pub(super) struct Search {
    pub(super) from: u32,
    /// How much larger each size is than the one below; `None` to try only the first.
    pub(super) step_percent: Option<u32>,
    pub(super) runs: u32,
}

impl Search {
    /// Steps up or down until the limit is passed. `run` returns the measures of a run that holds.
    pub(super) async fn score(
        self,
        mut run: impl AsyncFnMut(u32) -> Result<Option<Vec<Measure>>>,
    ) -> Result<Vec<Measure>> {
        let (mut best, mut failed, mut nodes) = (None, None, self.from);
        while NODES.contains(&nodes.into()) {
            match self.majority(async || run(nodes).await).await? {
                Some(measures) => best = Some((nodes, measures)),
                None => failed = Some(nodes),
            }
            nodes = match (self.step_percent, &best, failed) {
                (None, ..) | (_, Some(_), Some(_)) => break,
                (Some(step), Some(_), None) => nodes * (100 + step) / 100,
                (Some(step), None, _) => nodes * 100 / (100 + step),
            };
        }
        let (nodes, at_it) = best.context("no size held")?;
        let mut measures = vec![measure("score", "nodes", nodes.into())];
        measures.extend(failed.map(|nodes| measure("did not hold", "nodes", nodes.into())));
        measures.extend(at_it);
        Ok(measures)
    }

    /// A size holds if its median run does. No run is made once that is decided.
    async fn majority(
        self,
        mut run: impl AsyncFnMut() -> Result<Option<Vec<Measure>>>,
    ) -> Result<Option<Vec<Measure>>> {
        let (mut held, mut failed) = (Vec::new(), 0);
        while held.len() * 2 <= self.runs as usize {
            match run().await? {
                Some(measures) => held.push(measures),
                None => failed += 1,
            }
            if failed * 2 >= self.runs {
                return Ok(None);
            }
        }
        Ok(Some(summarise(&held)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(runs: &[(u32, bool)], score: f64) {
        let search = Search {
            from: 1000,
            step_percent: Some(25),
            runs: 3,
        };
        let mut runs = runs.iter();
        let found = ferrod_harness::block_on(search.score(async |nodes| {
            let (expected, holds) = runs.next().unwrap();
            assert_eq!(nodes, *expected);
            Ok(holds.then(Vec::new))
        }));
        assert_eq!((found.unwrap()[0].value, runs.len()), (score, 0));
    }

    #[test]
    fn two_runs_of_three_decide_a_size() {
        check(
            &[
                (1000, true),
                (1000, true),
                (1250, true),
                (1250, false),
                (1250, false),
            ],
            1000.0,
        );
        check(
            &[
                (1000, false),
                (1000, false),
                (800, false),
                (800, true),
                (800, true),
            ],
            800.0,
        );
    }
}
