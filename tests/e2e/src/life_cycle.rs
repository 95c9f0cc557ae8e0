//! The life of a cluster: real processes go through a random sequence of what an operator does.
//! Clients write and watch meanwhile, and after each step each member by itself is compared with a
//! model. The members reach each other with TLS, through proxies.
//!
//! Features that work alone fail in pairs, such as a member that is added after a restore. So the
//! sequences prefer pairs of operations that have not followed each other yet. A new operation needs
//! a variant in `operation.rs`, and a function in `operator.rs`.

mod bystanders;
pub(crate) mod certificates;
mod contents;
pub mod mishaps;
mod operation;
mod operator;
mod unconfirmed;
mod wrong_states;

use std::collections::BTreeSet;

use anyhow::{Context, Result, bail};
use ferrod_harness::{Program, run_test};

pub(crate) use operation::Mode;
use operation::Shape;
pub use operation::{Operation, Step};
use operator::Operator;
pub(crate) use unconfirmed::behind_an_older_member;
pub use unconfirmed::{
    an_interrupted_joiner_stays_unconfirmed, an_unconfirmed_member_sends_no_backup,
    unconfirmed_members_do_not_confirm_each_other,
};
pub use wrong_states::{
    a_lost_database_is_not_rebuilt_from_the_log, a_restored_database_does_not_overrule_the_cluster,
    differing_roles_are_found, members_without_the_backup_recover,
};

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The first seed
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// How many seeds, each with a new cluster; without it, until all pairs are covered
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    pub seeds: Option<u64>,
    /// Operations for each seed
    #[arg(long, default_value_t = 20)]
    pub steps: usize,
    /// Operations to leave out: `upgrade` needs the last release, `migrate` and `etcd-…` etcd,
    /// `full-disk` the right to mount
    #[arg(long, value_delimiter = ',')]
    pub without: Vec<Operation>,
    /// Changes members through `--members-file`, and kills leaders between their steps
    #[arg(long)]
    pub members_file: bool,
    /// Runs these steps in place of random ones, as a failure has printed them
    #[arg(long, value_delimiter = ',')]
    pub replay: Vec<Step>,
}

/// Runs random sequences, and prints which pairs of operations they have covered.
///
/// # Errors
/// If a member differs from the model, or an operation fails. The sequence is shrunk first.
pub fn run(options: &Options) -> Result<()> {
    let program = Program::ferrod()?;
    let (mode, flag) = match options.members_file {
        true => (Mode::MembersFile, " --members-file"),
        false => (Mode::Commands, ""),
    };
    if !options.replay.is_empty() {
        return live(&program, mode, &options.replay);
    }
    let operations = Operation::all().filter(|operation| !options.without.contains(operation));
    let operations: Vec<_> = operations.filter(|it| mode.allows(*it)).collect();
    let possible = operation::possible_pairs(&operations);
    let mut covered = BTreeSet::new();
    for seed in options.seed
        ..options
            .seed
            .saturating_add(options.seeds.unwrap_or(SEEDS_MAX))
    {
        if options.seeds.is_none() && covered == possible {
            break;
        }
        let steps = operation::plan(&operations, seed, options.steps, &mut covered);
        println!("seed {seed}: {}", list(&steps));
        if let Err(error) = live(&program, mode, &steps) {
            println!("FAILED: {error:#}\nlooking for a shorter sequence");
            let fails = |steps: &[Step]| live(&program, mode, steps).is_err();
            let shrunk = list(&shrink(steps, fails));
            return Err(error.context(format!(
                "repeat with: cargo xtask e2e life-cycle{flag} --replay {shrunk}"
            )));
        }
    }
    for first in operations {
        let next = covered.iter().filter(|(of, _)| *of == first);
        let next: Vec<String> = next.map(|(_, next)| next.to_string()).collect();
        println!("after {first}: {}", next.join(" "));
    }
    println!(
        "{} of {} possible pairs are covered",
        covered.len(),
        possible.len()
    );
    if options.seeds.is_none() && covered != possible {
        bail!("{SEEDS_MAX} seeds have not covered all pairs");
    }
    Ok(())
}

/// Limit of the seeds that may be needed to cover all pairs.
const SEEDS_MAX: u64 = 200;

/// Runs steps, such as `restore-on-one:0,add-voter:0`, on a new cluster of three.
///
/// # Errors
/// As [`run`].
pub fn replay(program: &Program, steps: &str) -> Result<()> {
    replay_in(program, Mode::Commands, steps)
}

pub(crate) fn replay_in(program: &Program, mode: Mode, steps: &str) -> Result<()> {
    let steps: Result<Vec<Step>, _> = steps.split(',').map(str::parse).collect();
    live(program, mode, &steps.map_err(anyhow::Error::msg)?)
}

fn live(program: &Program, mode: Mode, steps: &[Step]) -> Result<()> {
    // With a small quota, little free space is worth a copy. Other sequences have the default.
    let program = match steps.iter().any(|step| step.operation == Operation::Shrink) {
        true => program.clone().flag("--quota-backend-bytes=16777216"),
        false => program.clone(),
    };
    run_test(async |folder| {
        let mut operator = Operator::begin_in(mode, &program, folder, Shape::FIRST.members).await?;
        for (number, step) in steps.iter().enumerate() {
            let done = operator.take(*step).await;
            done.with_context(|| format!("step {number}, {step}"))?;
        }
        Ok(())
    })
}

/// Leaves out each step without which the sequence is still possible, and still fails.
fn shrink(mut steps: Vec<Step>, fails: impl Fn(&[Step]) -> bool) -> Vec<Step> {
    loop {
        let before = steps.len();
        for left_out in (0..before).rev() {
            let mut shorter = steps.clone();
            shorter.remove(left_out);
            if operation::is_possible(&shorter) && fails(&shorter) {
                steps = shorter;
            }
        }
        if steps.len() == before {
            return steps;
        }
    }
}

fn list(steps: &[Step]) -> String {
    let steps: Vec<String> = steps.iter().map(Step::to_string).collect();
    steps.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_plans_cover_all_possible_pairs() {
        let mut covered = BTreeSet::new();
        let operations: Vec<_> = Operation::all().collect();
        let possible = operation::possible_pairs(&operations);
        for seed in 1..=80 {
            // Without a pair to look for, each step searches all states.
            if covered == possible {
                break;
            }
            assert!(operation::is_possible(&operation::plan(
                &operations,
                seed,
                20,
                &mut covered
            )));
        }
        assert_eq!(covered, possible);
    }

    #[test]
    fn a_failure_shrinks_to_the_steps_that_cause_it() {
        let steps = "compact:1,restore-on-one:2,auth-on:3,kill:4,add-voter:5,auth-off:6,backup:7";
        let steps = steps.split(',').map(|step| step.parse().unwrap()).collect();
        let fails = |steps: &[Step]| {
            let restored = steps
                .iter()
                .skip_while(|step| step.operation != Operation::RestoreOnOne);
            { restored }.any(|step| step.operation == Operation::AddVoter)
        };
        assert_eq!(list(&shrink(steps, fails)), "restore-on-one:2,add-voter:5");
    }
}
