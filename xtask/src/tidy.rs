//! `cargo xtask tidy`: checks that clippy does not have. Leftovers, missing module docs,
//! undocumented guarantees and broken links are errors. Long files and functions are only reported,
//! because some are justified.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};

use crate::guarantees::{self, Citations};
use crate::links;

/// Longer files are reported.
const LONG_FILE: usize = 500;
/// Longer functions are reported.
const LONG_FUNCTION: usize = 70;

/// Pages that name files, which move more often than the pages are read.
const PAGES: [&str; 3] = ["ARCHITECTURE.md", "CONTRIBUTING.md", "README.md"];

/// Checks every Rust file of the workspace, except generated ones.
pub(crate) fn run(root: &Path) -> Result<()> {
    let mut files = Vec::new();
    for folder in ["crates", "tests", "xtask"] {
        collect(&root.join(folder), &mut files)?;
    }
    files.sort();
    let mut faults = 0;
    let mut citations = Citations::new();
    for file in &files {
        let text = std::fs::read_to_string(file)?;
        let shown = file
            .strip_prefix(root)
            .unwrap_or(file)
            .display()
            .to_string();
        guarantees::collect(&shown, &text, &mut citations);
        for fault in faults_in(file, &text) {
            eprintln!("tidy: {shown}: {fault}");
            faults += 1;
        }
        for remark in remarks_on(&text) {
            eprintln!("tidy: {shown}: {remark} (only a remark)");
        }
    }
    for fault in guarantees::faults(root, &citations)? {
        eprintln!("tidy: {}: {fault}", guarantees::PAGE);
        faults += 1;
    }
    for fault in links::faults(root)? {
        eprintln!("tidy: {fault}");
        faults += 1;
    }
    for page in PAGES {
        let text = std::fs::read_to_string(root.join(page))?;
        let missing_paths = paths_in(&text).filter(|path| !root.join(path).exists());
        let is_missing = |name: &&str| !files.iter().any(|file| file.ends_with(name));
        let missing = missing_paths.chain(rust_files_in(&text).filter(is_missing));
        let missing = missing.map(|path| format!("{path} does not exist"));
        for fault in missing {
            eprintln!("tidy: {page}: {fault}");
            faults += 1;
        }
    }
    ensure!(faults == 0, "{faults} faults in {} files", files.len());
    Ok(())
}

fn collect(folder: &Path, files: &mut Vec<PathBuf>) -> Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default();
        if path.is_dir() {
            if name != "generated" && name != "target" {
                collect(&path, files)?;
            }
        } else if path.extension().is_some_and(|e| e == "rs") {
            files.push(path);
        }
    }
    Ok(())
}

fn faults_in(file: &Path, text: &str) -> Vec<String> {
    let mut faults = Vec::new();
    // The doc of a module also covers its tests.
    let tests = file.file_name().is_some_and(|n| n == "tests.rs");
    if !tests && !text.trim_start().starts_with("//!") {
        faults.push("begins without a module doc".to_owned());
    }
    if file.file_name().is_some_and(|n| n == "mod.rs") {
        faults.push("use foo.rs beside foo/ instead of mod.rs".to_owned());
    }
    // Split, so that this file passes its own check.
    for word in [
        concat!("FIX", "ME"),
        concat!("XX", "X"),
        concat!("HA", "CK:"),
    ] {
        for (at, line) in text.lines().enumerate() {
            if line.contains(word) {
                faults.push(format!(
                    "line {}: {word} does not reach the main branch",
                    at + 1
                ));
            }
        }
    }
    faults
}

/// The files and folders that a page names in full, such as `xtask/src/tidy.rs`.
fn paths_in(page: &str) -> impl Iterator<Item = &str> {
    let tops = ["crates/", "docs/", "fuzz/", "proto/", "tests/", "xtask/"];
    code_in(page)
        .filter(move |code| tops.iter().any(|top| code.starts_with(top)) && !code.contains("NAME"))
}

/// The Rust files that a page names, if only by the end of their paths, such as `driver/writer.rs`.
fn rust_files_in(page: &str) -> impl Iterator<Item = &str> {
    code_in(page).filter(|code| code.ends_with(".rs") && !code.contains(' '))
}

fn code_in(page: &str) -> impl Iterator<Item = &str> {
    page.split('`').skip(1).step_by(2)
}

fn remarks_on(text: &str) -> Vec<String> {
    let mut remarks = Vec::new();
    let lines = text.lines().count();
    if lines > LONG_FILE {
        remarks.push(format!("{lines} lines"));
    }
    remarks.extend(long_functions(text));
    remarks
}

/// Finds functions by the indentation of their first and last lines, as rustfmt formats them.
fn long_functions(text: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut open: Option<(usize, &str, String)> = None;
    for (at, line) in text.lines().enumerate() {
        let body = line.trim_start();
        let indent = &line[..line.len() - body.len()];
        if let Some((start, before, name)) = &open {
            if body == "}" && indent == *before {
                if at - start > LONG_FUNCTION {
                    found.push(format!("{name} has {} lines", at - start));
                }
                open = None;
            }
        } else if let Some((_, after)) = body.split_once("fn ")
            && !body.starts_with("//")
            && !body.ends_with(';')
        {
            let name = after.split(['(', '<']).next().unwrap_or(after);
            open = Some((at, indent, name.to_owned()));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_functions_are_found_by_indentation() {
        let body = "        x();\n".repeat(LONG_FUNCTION + 5);
        let text =
            format!("impl A {{\n    fn short() {{\n    }}\n    fn long() {{\n{body}    }}\n}}\n");
        assert_eq!(
            long_functions(&text),
            [format!("long has {} lines", LONG_FUNCTION + 6)]
        );
    }

    #[test]
    fn files_are_found_in_pages() {
        let page = "Run `cargo test`, see `tests/src/a.rs` and `b.rs` in `crates/c/`, or tests/d.";
        let paths: Vec<&str> = paths_in(page).collect();
        assert_eq!(paths, ["tests/src/a.rs", "crates/c/"]);
        let files: Vec<&str> = rust_files_in(page).collect();
        assert_eq!(files, ["tests/src/a.rs", "b.rs"]);
    }

    #[test]
    fn leftovers_are_faults() {
        let word = concat!("FIX", "ME");
        let text = format!("//! Doc.\n// {word} later\n");
        assert_eq!(faults_in(Path::new("a.rs"), &text).len(), 1);
        assert_eq!(faults_in(Path::new("a/mod.rs"), "fn x() {}\n").len(), 2);
    }
}
