//! Writes figures as Markdown, and decides in which of them ferrod is worse.

use anyhow::{Result, ensure};

use super::plan::{Layout, Table};
use crate::figure::{Figure, show};

/// A smaller difference is often noise.
const WORSE_FROM: f64 = 1.1;

/// Parts of the names of measures that do not compare the servers: they describe the load, or are
/// taken at a different load for each.
const INCOMPARABLE: [&str; 5] = ["generator", "at it: ", "did not hold", "kills", "moves"];

/// Parts of the names of measures that are shown only if ferrod is worse in them.
const DETAILS: [&str; 7] = [
    "p99.9",
    " KB",
    "idle",
    "healthy",
    "again",
    "from sending",
    "peak ",
];

/// A table with the results of its commands.
pub(super) struct Measured {
    pub(super) table: &'static Table,
    pub(super) figures: Vec<Figure>,
}

impl Measured {
    /// The commands, and the table.
    pub(super) fn markdown(&self) -> Result<String> {
        let commands = self.table.commands.join("\ncargo xtask bench ");
        let table = match self.table.layout {
            Layout::AgainstEtcd => self.lines(&["ferrod", "etcd", "Ratio"], Figure::cells),
            Layout::AgainstNoBackup => self.lines(&["With", "Without", "Ratio"], Figure::cells),
            Layout::Alone => self.lines(&["ferrod"], |figure| show(figure.ours)),
            Layout::Columns(measures) => self.columns(measures)?,
        };
        Ok(format!(
            "```text\ncargo xtask bench {commands}\n```\n\n{table}"
        ))
    }

    fn lines(&self, columns: &[&str], cells: fn(&Figure) -> String) -> String {
        let shown = self
            .figures
            .iter()
            .filter(|it| !is_any(it, &INCOMPARABLE) && !is_any(it, &DETAILS));
        let lines = shown.map(|figure| (format!("`{}`: {}", figure.row, figure.work), figure));
        by_measure(lines, columns, cells)
    }

    fn columns(&self, measures: &[&str]) -> Result<String> {
        for measure in measures {
            let exists = self.figures.iter().any(|figure| figure.measure == *measure);
            ensure!(exists, "no row has the measure {measure}");
        }
        let mut table = head(&["Work"], measures);
        for row in self.figures.chunk_by(|one, next| one.row == next.row) {
            table += &format!("| `{}`: {} |", row[0].row, row[0].work);
            for measure in measures {
                table += &match row.iter().find(|figure| figure.measure == *measure) {
                    Some(figure) => format!(" {}; {} |", show(figure.ours), show(figure.theirs)),
                    None => " |".to_owned(),
                };
            }
            table.push('\n');
        }
        Ok(table)
    }
}

/// All figures in which ferrod is worse than etcd, whether their own tables show them or not.
pub(super) fn worse(results: &[Measured]) -> String {
    let against_etcd = results
        .iter()
        .filter(|it| it.table.layout != Layout::AgainstNoBackup);
    let lines = against_etcd.flat_map(|Measured { table, figures }| {
        let worse = figures.iter().filter(|figure| is_worse(figure));
        worse.map(|figure| (format!("{}: `{}`", table.name, figure.row), figure))
    });
    by_measure(lines, &["ferrod", "etcd", "Ratio"], Figure::cells)
}

pub(super) fn is_higher_better(figure: &Figure) -> bool {
    matches!(figure.unit.as_str(), "1/s" | "MB/s" | "events/s" | "nodes")
        || is_any(figure, &[": done"])
}

fn is_worse(figure: &Figure) -> bool {
    match (figure.ours, figure.theirs) {
        _ if is_any(figure, &INCOMPARABLE) => false,
        (Some(ours), Some(theirs)) if is_higher_better(figure) => theirs > ours * WORSE_FROM,
        (Some(ours), Some(theirs)) => ours > theirs * WORSE_FROM,
        _ => false,
    }
}

fn is_any(figure: &Figure, parts: &[&str]) -> bool {
    parts.iter().any(|part| figure.measure.contains(part))
}

/// A line for each figure. Its work is left out if the line above has the same.
fn by_measure<'f>(
    lines: impl Iterator<Item = (String, &'f Figure)>,
    columns: &[&str],
    cells: fn(&Figure) -> String,
) -> String {
    let (mut table, mut last) = (head(&["Work", "Measure", "Unit"], columns), String::new());
    for (work, figure) in lines {
        let shown = if work == last { "" } else { &work };
        table += &format!(
            "| {shown} | {} | {} | {} |\n",
            figure.measure,
            figure.unit,
            cells(figure)
        );
        last = work;
    }
    table
}

fn head(texts: &[&str], numbers: &[&str]) -> String {
    let (left, right) = ("---|".repeat(texts.len()), "---:|".repeat(numbers.len()));
    format!(
        "| {} |\n|{left}{right}\n",
        [texts, numbers].concat().join(" | ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figure::Label;
    use crate::measure::measure;
    use crate::page::plan::TABLES;

    #[test]
    fn the_worse_figures_come_from_all_tables_that_compare_with_etcd() {
        let pairs = [
            ("rate", "1/s", 1.0, 2.0),
            ("score", "nodes", 2.0, 1.0),
            ("did not hold", "nodes", 1.0, 2.0),
            ("cpu", "ms/s", 1.0, 2.0),
            ("memory", "MB", 105.0, 100.0),
            ("p99.9", "ms", 3.0, 2.0),
            ("elections", "1", 1.0, 0.0),
        ];
        let label = Label {
            row: "row".into(),
            work: "work".into(),
        };
        let figures = label.figures(
            &pairs.map(|(name, unit, ours, _)| measure(name, unit, ours)),
            &pairs.map(|(name, unit, _, theirs)| measure(name, unit, theirs)),
        );
        let measured = |table| Measured {
            table,
            figures: figures.clone(),
        };
        let worse = worse(&TABLES.iter().map(measured).collect::<Vec<_>>());
        let expected = "| A greedy neighbour: `row` | rate | 1/s | 1 | 2 | 0.50 |\n\
                        |  | p99.9 | ms | 3 | 2 | 1.50 |\n\
                        |  | elections | 1 | 1 | 0 |  |\n";
        assert!(worse.contains(expected), "{worse}");
        assert!(!worse.contains("Continuous backup"), "{worse}");
        assert_eq!(worse.lines().count(), 2 + 3 * (TABLES.len() - 1));
    }
}
