//! Reads the report of cargo-semver-checks, and the list of exceptions.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};

/// Each break in a report as `LINT: ITEM`, without its place in the source.
pub(super) fn breaks(report: &str) -> Vec<String> {
    let mut breaks = Vec::new();
    for section in report.split("--- failure ").skip(1) {
        let lint = section.split(':').next().unwrap_or_default();
        let list = section.split_once("Failed in:\n").unwrap_or_default().1;
        let items = list.lines().map_while(|line| line.strip_prefix("  "));
        let before = breaks.len();
        breaks.extend(items.map(|item| format!("{lint}: {}", without_place(item))));
        // A report in another form must not pass.
        if breaks.len() == before {
            breaks.push(format!("{lint}: the items cannot be read"));
        }
    }
    breaks
}

fn without_place(item: &str) -> &str {
    let place = item
        .rsplit_once(" in ")
        .filter(|(_, place)| place.contains(".rs:"));
    let item = place.map_or(item, |(item, _)| item);
    item.trim_end_matches(" previously").trim_end_matches(',')
}

/// The lines of the list. Each paragraph begins with a comment that gives the reason.
pub(super) fn exceptions(list: &str) -> Result<BTreeSet<String>> {
    for paragraph in list.split("\n\n") {
        ensure!(paragraph.starts_with("# "), "no reason for {paragraph}");
    }
    let lines = list
        .lines()
        .filter(|l| !l.is_empty() && !l.starts_with('#'));
    Ok(lines.map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn breaks_are_named_without_their_places() {
        let report = "\n--- failure enum_variant_added: a title ---\n\nDescription:\nText.\n        \
                      ref: a page\n\nFailed in:\n  variant A:B in crates/a/src/a.rs:7\n  \
                      variant A:C in crates/a/src/a.rs:9\n\n\
                      --- failure struct_missing: a title ---\n\nFailed in:\n  \
                      struct a::D, previously in file crates/a/src/d.rs:3\n\n\
                      --- failure other: a title ---\n";
        let expected = [
            "enum_variant_added: variant A:B",
            "enum_variant_added: variant A:C",
            "struct_missing: struct a::D",
            "other: the items cannot be read",
        ];
        assert_eq!(breaks(report), expected);
    }

    #[test]
    fn each_exception_needs_a_reason() {
        assert_eq!(exceptions("# Why.\na\nb\n\n# Why.\nc\n").unwrap().len(), 3);
        assert!(exceptions("# Why.\na\n\nc\n").is_err());
        exceptions(include_str!("exceptions.txt")).unwrap();
    }
}
