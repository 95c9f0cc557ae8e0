//! `cargo xtask interfaces`: compares the public interface of each crate with that of a release, by
//! cargo-semver-checks.
//!
//! That tool would compile each crate on its own, twice, with all its dependencies. So rustdoc
//! describes each workspace at once here, and the tool only compares the descriptions.

mod moved;
mod report;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use crate::deps::UNPUBLISHED;
use crate::install;
use crate::metadata::Metadata;
use crate::{released, shell};

/// The breaks that cannot be mended, with their reasons.
const EXCEPTIONS: &str = "xtask/src/interfaces/exceptions.txt";

/// The tool needs private and hidden items to judge the public ones.
const RUSTDOC_FLAGS: &str = "-Zunstable-options --output-format=json --document-private-items \
                             --document-hidden-items --cap-lints=allow";

/// Compares the crates of `commit` with these names, or all if there are none.
///
/// # Errors
/// If a program for `commit` may not compile any more, or an exception is not needed.
pub(crate) fn run(root: &Path, commit: &str, names: &[String]) -> Result<()> {
    let folder = shell::target(root).join("interfaces");
    let program = install::ensure(root, "semver-checks")?.join("bin/cargo-semver-checks");
    let current = libraries(root)?;
    if let Some(name) = names.iter().find(|name| !current.contains(name)) {
        bail!("there is no crate {name}");
    }
    let (old, mut compared) = describe_release(root, commit)?;
    compared.retain(|name| names.is_empty() || names.contains(name));
    let names = &compared;
    if names.is_empty() {
        return Ok(());
    }
    // An item may have moved to any crate.
    let new = describe(root, &folder.join("current"), &current)?;
    let mut breaks = BTreeSet::new();
    for name in names {
        let found = compare_crate(&program, &old, &new, name);
        let found = found.with_context(|| format!("compare {name}"))?;
        println!("interfaces: {name}: {} breaks", found.len());
        breaks.extend(found.iter().map(|found| format!("{name}: {found}")));
    }
    let exceptions = std::fs::read_to_string(root.join(EXCEPTIONS))?;
    let mut exceptions = report::exceptions(&exceptions).context(EXCEPTIONS)?;
    // Later releases have all of these changes themselves.
    let [(_, beta), later @ ..] = released::RELEASES;
    if later.iter().any(|(_, release)| commit == *release) {
        exceptions.clear();
    }
    let new_breaks = breaks.difference(&exceptions);
    let mut faults: Vec<String> = new_breaks.map(|line| format!("broken: {line}")).collect();
    // A later commit has some of the breaks itself.
    if commit == beta {
        let is_compared = |line: &&String| names.iter().any(|n| line.starts_with(&format!("{n}:")));
        let unused = exceptions.difference(&breaks).filter(is_compared);
        faults.extend(unused.map(|line| format!("needless in {EXCEPTIONS}: {line}")));
    }
    ensure!(faults.is_empty(), "{}", faults.join("\n"));
    let (crates, known) = (names.len(), breaks.len());
    println!("interfaces: {crates} crates are as in {commit}, with {known} exceptions");
    Ok(())
}

/// The folder with the descriptions of a release, which is kept, and the names of its libraries.
fn describe_release(root: &Path, commit: &str) -> Result<(PathBuf, Vec<String>)> {
    let commit = released::git(root, &["rev-parse", "--verify", commit]).unwrap_or(commit.into());
    let kept = install::folder(root)?.join(format!("interface-{}", commit.trim()));
    let version = shell::output(shell::command("rustdoc", root).arg("--version"))?;
    install::once(&kept, &version, |kept, _| {
        let folder = shell::target(root).join("interfaces");
        let source = folder.join("source");
        released::unpack(root, commit.trim(), &source)?;
        let names = libraries(&source)?;
        let described = describe(&source, &folder.join("released"), &names)?;
        for file in names.iter().map(|name| format!("ferrod_{name}.json")) {
            std::fs::copy(described.join(&file), kept.join(&file))?;
        }
        Ok(std::fs::write(kept.join("names"), names.join("\n"))?)
    })?;
    let names = std::fs::read_to_string(kept.join("names"))?;
    Ok((kept, names.lines().map(str::to_owned).collect()))
}

/// The short names of the libraries in a workspace.
fn libraries(workspace: &Path) -> Result<Vec<String>> {
    let metadata = Metadata::read(workspace)?;
    let published = metadata
        .members()
        .filter(|p| !UNPUBLISHED.contains(&p.name.as_str()));
    let names = published.filter_map(|p| p.name.strip_prefix("ferrod-"));
    Ok(names.map(str::to_owned).collect())
}

/// Lets rustdoc describe the crates, and returns the folder with its files.
fn describe(workspace: &Path, target: &Path, names: &[String]) -> Result<PathBuf> {
    shell::run(
        shell::cargo(workspace)
            .args([
                "doc",
                "--quiet",
                "--locked",
                "--no-deps",
                "--lib",
                "--all-features",
            ])
            .args(names.iter().map(|name| format!("--package=ferrod-{name}")))
            .arg("--target-dir")
            .arg(target)
            // Stable rustdoc writes JSON only with this.
            .env("RUSTC_BOOTSTRAP", "1")
            .env("RUSTDOCFLAGS", RUSTDOC_FLAGS),
    )?;
    Ok(target.join("doc"))
}

/// Compares a crate in two folders of descriptions.
fn compare_crate(program: &Path, old: &Path, new: &Path, name: &str) -> Result<Vec<String>> {
    let file = |name: &str| format!("ferrod_{name}.json");
    let (old, current) = (old.join(file(name)), new.join(file(name)));
    let mut breaks = compare(program, &old, &current)?;
    let description = serde_json::from_slice(&std::fs::read(&current)?)?;
    for (home, names) in moved::exported(&description) {
        let has_moved =
            |found: &String| moved::missing_name(found).is_some_and(|name| names.contains(name));
        if !breaks.iter().any(has_moved) {
            continue;
        }
        breaks.retain(|found| !has_moved(found));
        let renamed = new.join(format!("{home}-as-{name}.json"));
        let text = std::fs::read_to_string(new.join(file(&home)))?;
        std::fs::write(
            &renamed,
            text.replace(&format!("\"ferrod_{home}\""), &format!("\"ferrod_{name}\"")),
        )?;
        let at_home = compare(program, &old, &renamed)?.into_iter();
        breaks.extend(
            at_home.filter(|found| moved::missing_name(found).is_none() || has_moved(found)),
        );
    }
    Ok(breaks)
}

fn compare(program: &Path, old: &Path, new: &Path) -> Result<Vec<String>> {
    let output = Command::new(program)
        .args(["semver-checks", "--release-type=minor", "--color=never"])
        .arg("--baseline-rustdoc")
        .arg(old)
        .arg("--current-rustdoc")
        .arg(new)
        .output()?;
    let breaks = report::breaks(&String::from_utf8(output.stdout)?);
    ensure!(
        output.status.success() == breaks.is_empty(),
        "cargo-semver-checks ended with {}: {}",
        output.status,
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(breaks)
}
