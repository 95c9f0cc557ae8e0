//! `cargo xtask tidy`: checks the manual against the source. Undocumented guarantees, broken links
//! and names of files that do not exist are errors.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};

use crate::guarantees::{self, Citations};
use crate::links;

/// These pages and those in `docs/internals` name files, which move more often than the pages are read.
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
    }
    for fault in guarantees::faults(root, &citations)? {
        eprintln!("tidy: {}: {fault}", guarantees::PAGE);
        faults += 1;
    }
    for fault in links::faults(root)? {
        eprintln!("tidy: {fault}");
        faults += 1;
    }
    let internals = links::entries(&root.join("docs/internals"))?;
    for page in PAGES.map(|page| root.join(page)).iter().chain(&internals) {
        let text = std::fs::read_to_string(page)?;
        let page = page.strip_prefix(root)?.display();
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_found_in_pages() {
        let page = "Run `cargo test`, see `tests/src/a.rs` and `b.rs` in `crates/c/`, or tests/d.";
        let paths: Vec<&str> = paths_in(page).collect();
        assert_eq!(paths, ["tests/src/a.rs", "crates/c/"]);
        let files: Vec<&str> = rust_files_in(page).collect();
        assert_eq!(files, ["tests/src/a.rs", "b.rs"]);
    }
}
