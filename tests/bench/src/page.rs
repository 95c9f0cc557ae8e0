//! `bench --page`: measures all figures of `docs/benchmarks.md` on one build.
//!
//! `plan.rs` has the commands, and `tables.rs` and `chart.rs` present their results. The text around
//! the tables is written by hand, and has no figures.

mod chart;
mod plan;
mod tables;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::Parser;
use ferrod_harness::binaries;
use ferrod_harness::clock::now;

use crate::figure::Figure;
use crate::report;
use crate::suite::Suite;
use plan::TABLES;
use tables::Measured;

const PAGE: &str = "docs/benchmarks.md";
const CHART: &str = "docs/images/benchmarks.svg";
const END: &str = "<!-- end -->";

/// Runs all commands, and writes the page if none has failed. After a failure, a call with the same
/// programs runs only the commands that have no result yet.
pub(crate) fn write() -> Result<()> {
    let (ferrod, etcd) = (binaries::ferrod()?, binaries::etcd("etcd")?);
    let programs = [&ferrod, &binaries::ferroctl()?, &etcd].map(std::fs::read);
    let programs: Vec<Vec<u8>> = programs.into_iter().collect::<Result<_, _>>()?;
    let kept = binaries::target_dir()
        .join("bench-results")
        .join(hash(programs));
    std::fs::create_dir_all(&kept)?;
    let results = measure_all(&kept)?;

    let root = binaries::workspace();
    let mut page = std::fs::read_to_string(root.join(PAGE)).context(PAGE)?;
    replace(&mut page, "The run", &circumstances(&ferrod, &etcd)?)?;
    replace(&mut page, "Worse", &tables::worse(&results))?;
    for measured in &results {
        replace(&mut page, measured.table.name, &measured.markdown()?)?;
    }
    std::fs::write(root.join(CHART), chart::draw(&results)?).context(CHART)?;
    std::fs::write(root.join(PAGE), page).context(PAGE)?;
    // Otherwise the next call would publish these figures under its own date.
    Ok(std::fs::remove_dir_all(kept)?)
}

fn measure_all(kept: &Path) -> Result<Vec<Measured>> {
    let (mut results, mut failed, began) = (Vec::new(), Vec::new(), now());
    for (number, table) in (1..).zip(TABLES) {
        let mut figures = Vec::new();
        for command in table.commands {
            let (count, elapsed) = (TABLES.len(), now() - began);
            eprintln!("table {number} of {count}, after {elapsed:.0?}: {command}");
            match measure_once(command, &kept.join(hash(command))) {
                Ok(more) => figures.extend(more),
                Err(error) => failed.push(format!("{command}: {error:#}")),
            }
        }
        results.push(Measured { table, figures });
    }
    ensure!(failed.is_empty(), "{}", failed.join("\n"));
    Ok(results)
}

fn measure_once(command: &str, result: &Path) -> Result<Vec<Figure>> {
    if !result.exists() {
        std::fs::write(result, serde_json::to_vec(&parse(command)?.run()?)?)?;
    }
    serde_json::from_slice(&std::fs::read(result)?).with_context(|| result.display().to_string())
}

fn parse(command: &str) -> Result<Suite, clap::Error> {
    Suite::try_parse_from(["bench"].into_iter().chain(command.split(' ')))
}

fn hash(value: impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}

fn circumstances(ferrod: &Path, etcd: &Path) -> Result<String> {
    Ok(format!(
        "ferrod {} (commit {}) and etcd {}, on {}, on {}.\n",
        version(ferrod, "ferrod Version: ")?,
        version(ferrod, "Git SHA: ")?,
        version(etcd, "etcd Version: ")?,
        report::machine(),
        report::date(),
    ))
}

/// A field of the program's own `--version`, because the checkout may be newer than the program.
fn version(program: &Path, field: &str) -> Result<String> {
    let text = String::from_utf8(Command::new(program).arg("--version").output()?.stdout)?;
    let value = text.lines().find_map(|line| line.strip_prefix(field));
    Ok(value
        .with_context(|| format!("no {field:?} in {text:?}"))?
        .to_owned())
}

/// Replaces a generated part of the page.
fn replace(page: &mut String, name: &str, text: &str) -> Result<()> {
    let begin = format!("<!-- generated: {name} -->");
    let missing = || format!("{PAGE} lacks {begin} or its {END}");
    let start = page.find(&begin).with_context(missing)? + begin.len();
    let end = start + page[start..].find("<!--").with_context(missing)?;
    ensure!(page[end..].starts_with(END), missing());
    page.replace_range(start..end, &format!("\n\n{text}\n"));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_has_each_table_and_names_its_commands() {
        let mut page = std::fs::read_to_string(binaries::workspace().join(PAGE)).unwrap();
        for table in TABLES {
            for command in table.commands {
                parse(command).unwrap();
                assert!(page.contains(&format!("bench {command}\n")), "{command}");
            }
            replace(&mut page, table.name, "").unwrap();
        }
        replace(&mut page, "Worse", "").unwrap();
        assert!(!page.contains("\n|"), "a table is written by hand");
    }

    #[test]
    fn text_is_not_lost_if_a_part_lacks_its_end() {
        let mut page = format!("<!-- generated: a --> text <!-- generated: b --> old {END} more");
        assert!(replace(&mut page, "a", "new\n").is_err());
        replace(&mut page, "b", "new\n").unwrap();
        let expected =
            format!("<!-- generated: a --> text <!-- generated: b -->\n\nnew\n\n{END} more");
        assert_eq!(page, expected);
    }
}
