//! Draws ratios to etcd as bars on a logarithmic scale.

use anyhow::{Context, Result};

use super::plan::BARS;
use super::tables::{Measured, is_higher_better};
use crate::figure::{Figure, show};

const WIDTH: usize = 780;
const LINE: usize = 24;
/// Where the ratio is 1.
const MIDDLE: f64 = 520.0;
/// The length of a bar for a factor of ten, which is the longest.
const DECADE: f64 = 210.0;

/// Returns an SVG picture.
pub(super) fn draw(results: &[Measured]) -> Result<String> {
    let (mut bars, mut y, mut direction) = (String::new(), LINE, None);
    for [caption, table, row, measure] in BARS {
        let missing = || format!("{table} has no ratio for {measure} of {row}");
        let figure = find(results, table, row, measure).with_context(missing)?;
        let (ratio, higher) = (
            figure.ratio().with_context(missing)?,
            is_higher_better(figure),
        );
        if direction.replace(higher) != Some(higher) {
            y += LINE * 3 / 2;
            let word = if higher { "Higher" } else { "Lower" };
            bars += &format!("<text x='12' y='{y}' font-weight='bold'>{word} is better</text>\n");
        }
        y += LINE;
        bars += &bar(y, caption, ratio, (ratio > 1.0) == higher);
    }
    let (grid, height) = (grid(y + LINE / 2), y + 2 * LINE);
    Ok(format!(
        "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {WIDTH} {height}' font-family='sans-serif' font-size='13'>\n\
         <rect width='100%' height='100%' fill='white'/>\n\
         <text x='{MIDDLE}' y='{LINE}' text-anchor='middle' font-weight='bold'>ferrod divided by etcd</text>\n\
         {grid}{bars}</svg>\n"
    ))
}

fn find<'r>(results: &'r [Measured], table: &str, row: &str, measure: &str) -> Option<&'r Figure> {
    let figures = &results.iter().find(|it| it.table.name == table)?.figures;
    figures
        .iter()
        .find(|it| it.row == row && it.measure == measure)
}

fn x_of(ratio: f64) -> f64 {
    (MIDDLE + DECADE * ratio.log10().clamp(-1.0, 1.0)).round()
}

fn bar(y: usize, caption: &str, ratio: f64, is_better: bool) -> String {
    let colour = if is_better { "steelblue" } else { "darkorange" };
    let (anchor, gap) = if ratio < 1.0 {
        ("end", -6)
    } else {
        ("start", 6)
    };
    let (x, centre, ratio) = (x_of(ratio), y - 5, show(Some(ratio)));
    format!(
        "<text x='12' y='{y}'>{caption}</text>\
         <path d='M{MIDDLE} {centre}H{x}' stroke='{colour}' stroke-width='16'/>\
         <text x='{x}' y='{y}' dx='{gap}' text-anchor='{anchor}'>{ratio}</text>\n"
    )
}

fn grid(bottom: usize) -> String {
    let line = |ratio: f64| {
        let (x, top) = (x_of(ratio), 2 * LINE);
        let colour = if x == MIDDLE { "black" } else { "gainsboro" };
        format!(
            "<path d='M{x} {top}V{bottom}' stroke='{colour}'/>\
             <text x='{x}' y='{bottom}' dy='18' text-anchor='middle'>{ratio}</text>\n"
        )
    };
    [0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0].map(line).concat()
}
