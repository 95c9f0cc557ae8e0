//! `docs/guarantees.md` and `docs/internals/testing.md` explain the IDs that tests cite in their
//! `covers:` comments. The second page ends with a table of the files of these tests.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, Result};

/// The page for operators, below the root of the workspace.
pub(crate) const PAGE: &str = "docs/guarantees.md";

/// The page for contributors.
const TESTING: &str = "docs/internals/testing.md";

/// The head of the table of files. All that follows it is generated.
const FILES_HEAD: &str = "| ID | Tests |\n|---|---|\n";

/// Files of tests by the ID that they cite.
pub(crate) type Citations = BTreeMap<String, BTreeSet<String>>;

/// Adds the IDs that the text of `file` cites.
pub(crate) fn collect(file: &str, text: &str, citations: &mut Citations) {
    for line in text.lines().filter(|l| l.trim_start().starts_with("//")) {
        for id in cited(line) {
            citations.entry(id).or_default().insert(file.to_owned());
        }
    }
}

/// Compares both pages with what tests cite. With `UPDATE_EXPECT=1` in the environment the table of
/// files is rewritten.
///
/// # Errors
/// If a page cannot be read or written, or the table of files is missing.
pub(crate) fn faults(root: &Path, citations: &Citations) -> Result<Vec<String>> {
    let guarantees = std::fs::read_to_string(root.join(PAGE)).context(PAGE)?;
    let testing = std::fs::read_to_string(root.join(TESTING)).context(TESTING)?;
    let (updated, mut faults) = compare(&guarantees, &testing, citations)?;
    if updated != testing {
        if std::env::var_os("UPDATE_EXPECT").is_some() {
            std::fs::write(root.join(TESTING), updated)?;
        } else {
            faults.push(format!(
                "{TESTING} lists other files: run `UPDATE_EXPECT=1 cargo xtask tidy`"
            ));
        }
    }
    Ok(faults)
}

/// The IDs after the colon: single ones, and ranges such as `P-W-01 to P-W-10`.
fn cited(line: &str) -> Vec<String> {
    let Some((_, list)) = line.split_once(" covers: ") else {
        return Vec::new();
    };
    let mut ids = Vec::new();
    for item in list.split(", ") {
        let mut words = item.split(' ');
        let first = words.next().unwrap_or_default();
        match (words.next(), words.next()) {
            (Some("to"), Some(last)) => ids.extend(range(first, last)),
            _ => ids.push(first.to_owned()),
        }
    }
    ids
}

/// All IDs of one family from `first` to `last`; just these two if they do not end in numbers.
fn range(first: &str, last: &str) -> Vec<String> {
    let number = |id: &str| id.rsplit_once('-')?.1.parse::<u32>().ok();
    let (Some((family, digits)), Some(low), Some(high)) =
        (first.rsplit_once('-'), number(first), number(last))
    else {
        return vec![first.to_owned(), last.to_owned()];
    };
    (low..=high)
        .map(|n| format!("{family}-{n:0width$}", width = digits.len()))
        .collect()
}

/// Returns `testing` with the right table of files, and an error for each ID that has no test, or
/// not exactly one row with its meaning.
fn compare(
    guarantees: &str,
    testing: &str,
    citations: &Citations,
) -> Result<(String, Vec<String>)> {
    let (written, _) = testing
        .split_once(FILES_HEAD)
        .with_context(|| format!("{TESTING} has no table of files"))?;
    let mut faults = Vec::new();
    let mut explained = BTreeSet::new();
    let lines = guarantees.lines().chain(written.lines());
    for (id, meaning) in lines.filter_map(row_of) {
        if !explained.insert(id) {
            faults.push(format!("{id} has several rows, here or in {TESTING}"));
        }
        if meaning.is_empty() {
            faults.push(format!("{id} has a row without a meaning"));
        }
        if !citations.contains_key(id) {
            faults.push(format!("{id} is cited by no test"));
        }
    }
    let mut updated = format!("{written}{FILES_HEAD}");
    for (id, files) in citations {
        if explained.contains(id.as_str()) {
            let files: Vec<_> = files.iter().map(|file| format!("`{file}`")).collect();
            let row = format!("| {id} | {} |\n", files.join(", "));
            updated.push_str(&row);
        } else {
            faults.push(format!("{id} has no row, here or in {TESTING}"));
        }
    }
    Ok((updated, faults))
}

/// ID and meaning, if the line is a row of a table and not its head.
fn row_of(line: &str) -> Option<(&str, &str)> {
    let mut cells = line.strip_prefix('|')?.split('|').map(str::trim);
    let (id, meaning) = (cells.next()?, cells.next()?);
    id.ends_with(|c: char| c.is_ascii_digit())
        .then_some((id, meaning))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn single_ids_and_ranges_are_cited() {
        let ids = |list| cited(&format!("// Some test. covers: {list}"));
        assert_eq!(ids("A-B-07"), ["A-B-07"]);
        assert_eq!(
            ids("A-09 to A-11, B-001, C-02 (in part)"),
            ["A-09", "A-10", "A-11", "B-001", "C-02"]
        );
        assert!(cited("// A hash covers all rows.").is_empty());
        assert!(cited("// The member recovers: it waits.").is_empty());
    }

    /// What a file `new.rs` with this list of IDs cites.
    fn citing(list: &str) -> Citations {
        let mut citations = Citations::new();
        collect("new.rs", &format!("/// covers: {list}\n"), &mut citations);
        citations
    }

    #[test]
    fn files_are_listed_for_the_rows_of_both_pages() {
        let guarantees = "| ID | Promise |\n|---|---|\n| B-01 | One. |\n";
        let written = format!("| A-01 | Two. |\n\n{FILES_HEAD}");
        let testing = format!("{written}| A-01 | `old.rs` |\n| C-01 | `old.rs` |\n");
        let (updated, faults) = compare(guarantees, &testing, &citing("A-01, B-01")).unwrap();
        let rows = "| A-01 | `new.rs` |\n| B-01 | `new.rs` |\n";
        assert_eq!(updated, format!("{written}{rows}"));
        assert!(faults.is_empty(), "{faults:?}");
    }

    #[test]
    fn each_id_needs_one_meaning_and_a_test() {
        let guarantees = "| A-01 | One. |\n| A-03 | Three. |\n| A-04 | |\n";
        // A list of files is no meaning.
        let testing = format!("| A-01 | Again. |\n| A-05 | Five. |\n{FILES_HEAD}| A-02 | `a` |\n");
        let (_, faults) = compare(guarantees, &testing, &citing("A-01, A-02, A-04")).unwrap();
        let expected = [
            "A-03 is cited by no test",
            "A-04 has a row without a meaning",
            "A-01 has several rows, here or in docs/internals/testing.md",
            "A-05 is cited by no test",
            "A-02 has no row, here or in docs/internals/testing.md",
        ];
        assert_eq!(faults, expected);
    }

    #[test]
    fn the_table_of_files_must_exist() {
        assert!(compare("", "# Testing\n", &Citations::new()).is_err());
    }
}
