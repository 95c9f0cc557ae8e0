//! Each flag, command, route and metric that was ever released still exists.
//!
//! They are the lines of `tests/released/interface.txt`. Any commit may become a release, so the list
//! must also have all that is new. `UPDATE_EXPECT=1` adds lines, and never removes one.

mod commands;
mod metrics;
mod routes;

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use ferrod_harness::{Setup, run_test};

use super::Programs;

type Lines = BTreeSet<String>;

/// Compares what the programs offer with the list.
///
/// # Errors
/// If something in the list is gone, or something new is not in the list.
pub fn only_grows(programs: &Programs) -> Result<()> {
    let offered = offered(programs)?;
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        add(&offered)?;
    }
    let listed = listed()?;
    let gone: Vec<&String> = listed.difference(&offered).collect();
    ensure!(gone.is_empty(), "released, but gone: {gone:#?}");
    let new: Vec<&String> = offered.difference(&listed).collect();
    ensure!(
        new.is_empty(),
        "not in the list yet: {new:#?}\nrun `UPDATE_EXPECT=1 cargo test -p ferrod-tests --test released`"
    );
    Ok(())
}

pub(super) fn record(programs: &Programs) -> Result<()> {
    add(&offered(programs)?)
}

fn offered(programs: &Programs) -> Result<Lines> {
    let mut lines = commands::offered(programs)?;
    run_test(async |folder| {
        let setup = Setup::new(&programs.ferrod, folder)?
            .flag("--metrics=extensive")
            .flag("--enable-pprof");
        let _member = setup.start()?;
        lines.extend(routes::offered(&programs.ferrod, &setup).await?);
        lines.extend(metrics::offered(&setup).await?);
        Ok(lines)
    })
}

fn path() -> PathBuf {
    super::folder().join("interface.txt")
}

fn listed() -> Result<Lines> {
    let text = std::fs::read_to_string(path())?;
    Ok(text.lines().map(str::to_owned).collect())
}

fn add(offered: &Lines) -> Result<()> {
    let listed = listed()?;
    let lines = listed.union(offered).map(|line| format!("{line}\n"));
    Ok(std::fs::write(path(), lines.collect::<String>())?)
}
