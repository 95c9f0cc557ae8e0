//! `cargo xtask nightly`: runs all tests at length, in parts that are planned for an hour each on
//! two cores (`nightly/parts.rs`).
//!
//! The part `build` makes the optimised programs for users, on which the end-to-end suites run.
//! Suites run one after the other, so that they do not disturb each other's timing.

mod parts;

use std::path::Path;

use anyhow::{Result, ensure};

use crate::not_run::NotRun;
use crate::shell;
use crate::suites::Runner;
use parts::Part;

/// Prints the parts with their suites.
pub(crate) fn list(root: &Path) -> Result<()> {
    for part in parts::all(root)? {
        let suites = part.stages.iter().flatten().flatten();
        let names: Vec<&str> = suites.map(|suite| suite.name.as_str()).collect();
        println!("{:16} {}", part.name, names.join(", "));
    }
    Ok(())
}

/// Runs the parts with these names, or all if there are none. Goes on if a suite fails.
///
/// # Errors
/// If a suite fails; otherwise [`NotRun`] if one could not run.
pub(crate) fn run(root: &Path, names: &[String]) -> Result<()> {
    let (mut failed, mut incomplete) = (Vec::new(), Vec::new());
    for Part { name, stages } in choose(parts::all(root)?, names)? {
        println!("part {name}");
        let runner = Runner::new(shell::target(root).join("nightly").join(&name))?;
        stages.into_iter().for_each(|lanes| runner.run(lanes));
        match runner.finish() {
            Ok(not_run) if not_run.is_empty() => {}
            Ok(not_run) => incomplete.extend(not_run),
            Err(error) => failed.push(format!("part {name}: {error}")),
        }
    }
    ensure!(failed.is_empty(), "{}", failed.join("\n"));
    ensure!(incomplete.is_empty(), NotRun(incomplete.join(", ")));
    Ok(())
}

/// A name such as `sim` chooses `sim-1`, `sim-2` and so on.
fn choose(mut parts: Vec<Part>, names: &[String]) -> Result<Vec<Part>> {
    let is_called = |part: &Part, name: &str| {
        let rest = part.name.strip_prefix(name);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
    };
    for name in names {
        ensure!(
            parts.iter().any(|part| is_called(part, name)),
            "there is no part {name}; `cargo xtask nightly --list` shows them"
        );
    }
    parts.retain(|part| names.is_empty() || names.iter().any(|name| is_called(part, name)));
    Ok(parts)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{fuzz, users};

    fn root() -> &'static Path {
        Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
    }

    fn chosen(names: &[&str]) -> Result<Vec<Part>> {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        choose(parts::all(root())?, &names)
    }

    /// The command lines of the parts.
    fn commands(names: &[&str]) -> Vec<String> {
        let parts = chosen(names).unwrap();
        let suites = parts
            .iter()
            .flat_map(|part| &part.stages)
            .flatten()
            .flatten();
        suites
            .flat_map(|suite| &suite.commands)
            .map(shell::show)
            .collect()
    }

    #[test]
    fn parts_are_chosen_by_name() {
        assert_eq!(
            chosen(&[]).unwrap().len(),
            parts::all(root()).unwrap().len()
        );
        assert_eq!(chosen(&["sim-2", "kills"]).unwrap().len(), 2);
        assert!(chosen(&["si"]).is_err());
    }

    #[test]
    fn the_parts_of_the_simulator_have_ten_thousand_different_seeds() {
        let mut next = 0;
        for command in commands(&["sim"]) {
            let range = command.split_once("--seeds=").unwrap().1;
            let (low, high) = range.split_once("..").unwrap();
            assert_eq!(low.parse(), Ok(next));
            next = high.parse().unwrap();
        }
        assert_eq!(next, 10_000);
    }

    #[test]
    fn each_fuzz_target_and_each_software_runs_once() {
        let commands = commands(&[]);
        let targets = fuzz::targets(root()).unwrap();
        assert!(!targets.is_empty());
        let targets = targets
            .iter()
            .map(|name| format!(" fuzz {name} --minutes=10"));
        let software = users::SOFTWARE
            .iter()
            .map(|(name, _)| format!(" users {name}"));
        for wanted in targets.chain(software) {
            let found = commands.iter().filter(|command| command.ends_with(&wanted));
            assert_eq!(found.count(), 1, "{wanted}");
        }
    }
}
