//! Data directories and backups that a release wrote open whole.
//!
//! A fixture is `NAME.tar.gz` with the files, and `NAME.txt` with all that the release itself found
//! in them: each row of each member, and its responses to clients.

mod content;
mod fixtures;
mod members;
mod writes;

use std::collections::BTreeSet;
use std::fs::File;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use ferrod_harness::run_test;
use flate2::read::GzDecoder;

use super::Programs;
pub(super) use fixtures::record;
use members::Members;

/// What the fixture of a backup has. Other fixtures have a folder for each member, and some a members
/// file.
const BACKUP: &str = "backup.db";
const BUCKET: &str = "bucket";
const MEMBERS_FILE: &str = "members.yaml";

/// Later versions may add rows to these buckets.
const MAY_GROW: [&str; 2] = ["row meta ", "row cluster "];

/// The archives of all releases.
///
/// # Errors
/// If their folders cannot be read.
pub fn archives() -> Result<Vec<PathBuf>> {
    let mut archives = Vec::new();
    for release in std::fs::read_dir(super::folder())? {
        let release = release?.path();
        if release.is_dir() {
            for file in std::fs::read_dir(release)? {
                archives.push(file?.path());
            }
        }
    }
    archives.retain(|file| file.extension().is_some_and(|extension| extension == "gz"));
    archives.sort();
    Ok(archives)
}

/// Starts members on the files of a fixture, and compares their content with the record.
///
/// # Errors
/// If they do not start, or anything is missing, changed or added.
pub fn opens_whole(programs: &Programs, archive: &Path) -> Result<()> {
    let recorded = std::fs::read_to_string(record_of(archive))?;
    let found = open(programs, archive)?;
    let differences = differences(&recorded, &found);
    ensure!(differences.is_empty(), "{}", differences.join("\n"));
    Ok(())
}

fn record_of(archive: &Path) -> PathBuf {
    archive.with_extension("").with_extension("txt")
}

/// The content of all members of a fixture. A backup is restored first.
fn open(programs: &Programs, archive: &Path) -> Result<Vec<String>> {
    run_test(async |folder| {
        tar::Archive::new(GzDecoder::new(File::open(archive)?)).unpack(folder)?;
        if members::count(folder) == 0 {
            members::restore(programs, folder, &[])?;
        }
        let members = Members::start(&programs.ferrod, folder, members::count(folder)).await?;
        let mut lines = Vec::new();
        for setup in members.setups() {
            let name = setup.name();
            let found = content::all(&setup.endpoint()).await;
            let found = found.with_context(|| format!("read {name}"))?;
            lines.extend(found.iter().map(|line| format!("{name} {line}")));
        }
        Ok(lines)
    })
}

fn differences(recorded: &str, found: &[String]) -> Vec<String> {
    let recorded: BTreeSet<&str> = recorded.lines().collect();
    let mut lines = BTreeSet::new();
    let mut differences = Vec::new();
    for line in found {
        let content = line.split_once(' ').map_or("", |(_member, rest)| rest);
        let may_be_new = MAY_GROW.iter().any(|rows| content.starts_with(rows));
        if !lines.insert(line.as_str()) {
            differences.push(format!("twice: {line}"));
        } else if !recorded.contains(line.as_str()) && !may_be_new {
            differences.push(format!("not recorded: {line}"));
        }
    }
    let missing = recorded.difference(&lines);
    differences.extend(missing.map(|line| format!("missing: {line}")));
    differences
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_rows_of_two_buckets_are_no_difference() {
        let check = |found: &[&str], expected: &[&str]| {
            let found: Vec<String> = found.iter().map(|line| (*line).to_owned()).collect();
            assert_eq!(differences("m1 row meta a 1\n", &found), expected);
        };
        let recorded = "m1 row meta a 1";
        check(&[recorded, "m1 row meta b 1", "m1 row cluster b 1"], &[]);
        check(&["m1 row meta a 2"], &["missing: m1 row meta a 1"]);
        check(&[recorded, recorded], &["twice: m1 row meta a 1"]);
        check(
            &[recorded, "m1 row lease a 1"],
            &["not recorded: m1 row lease a 1"],
        );
    }
}
