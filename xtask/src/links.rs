//! Part of `cargo xtask tidy`: links between pages lead to files and headings that exist.

use std::path::{Path, PathBuf};

use anyhow::Result;

/// The broken links in the pages at the root, in `docs/`, and in the crates.
pub(crate) fn faults(root: &Path) -> Result<Vec<String>> {
    let mut folders = vec![root.to_owned(), root.join("docs")];
    for parent in ["crates", "docs"] {
        let below = entries(&root.join(parent))?.into_iter();
        folders.extend(below.filter(|path| path.is_dir()));
    }
    let mut faults = Vec::new();
    for folder in folders {
        let files = entries(&folder)?.into_iter();
        for page in files.filter(|file| file.extension().is_some_and(|end| end == "md")) {
            let text = std::fs::read_to_string(&page)?;
            let shown = page.strip_prefix(root)?.display();
            let broken = links(&text).filter(|link| !leads_somewhere(&page, link));
            faults.extend(broken.map(|link| format!("{shown}: the link {link} is broken")));
        }
    }
    Ok(faults)
}

pub(crate) fn entries(folder: &Path) -> Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(folder)?;
    entries.map(|entry| Ok(entry?.path())).collect()
}

/// The parts of a page outside of code blocks.
fn prose(page: &str) -> impl Iterator<Item = &str> {
    page.split("```").step_by(2)
}

fn links(page: &str) -> impl Iterator<Item = &str> {
    let rests = prose(page).flat_map(|part| part.split("](").skip(1));
    let targets = rests.filter_map(|rest| Some(rest.split_once(')')?.0));
    targets.filter(|target| !target.contains("://"))
}

fn leads_somewhere(page: &Path, link: &str) -> bool {
    let (file, heading) = link.split_once('#').unwrap_or((link, ""));
    let target = match file {
        "" => page.to_owned(),
        file => page.with_file_name(file),
    };
    if heading.is_empty() {
        return target.exists();
    }
    let text = std::fs::read_to_string(target).unwrap_or_default();
    let headings = prose(&text)
        .flat_map(str::lines)
        .filter(|line| line.starts_with('#'));
    headings.map(anchor).any(|anchor| anchor == heading)
}

/// The name that GitHub gives to a heading.
fn anchor(heading: &str) -> String {
    let words = heading.trim_start_matches('#').trim().to_lowercase();
    let kept = words
        .chars()
        .filter(|c| c.is_alphanumeric() || " -_".contains(*c));
    kept.map(|c| if c == ' ' { '-' } else { c }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_needs_its_file_and_its_heading() {
        let root = tempfile::tempdir().unwrap();
        for folder in ["docs", "crates"] {
            std::fs::create_dir(root.path().join(folder)).unwrap();
        }
        let page = "# The `a` flag, again\n[1](#the-a-flag-again) [2](../README.md) [3](https://b.example)\n```\n# Code\n[4](c.md)\n```\n";
        std::fs::write(root.path().join("docs/a.md"), page).unwrap();
        std::fs::write(
            root.path().join("README.md"),
            "[5](docs/a.md#code) [6](docs/b.md)",
        )
        .unwrap();
        let expected = ["docs/a.md#code", "docs/b.md"]
            .map(|link| format!("README.md: the link {link} is broken"));
        assert_eq!(faults(root.path()).unwrap(), expected);
    }
}
