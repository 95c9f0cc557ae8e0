//! Runs seeds and reports the results.

use std::ops::Range;
use std::panic::{AssertUnwindSafe, UnwindSafe, catch_unwind};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_env::Mutant;
use ferrod_harness::check::history::Summary;
use ferrod_harness::clock::now;
use ferrod_node::internal::ReadMutant;
use ferrod_replica::internal::autopilot::AutopilotMutant;
use ferrod_replica::internal::referee::RefereeMutant;
use parking_lot::Mutex;

use super::membership::{self, Events, MandateMutant};
use super::plan::Plan;
use super::trace::Trace;
use super::verdicts::{self, TABLE_MUTANTS, TableMutant};
use super::world::{Counts, World};

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Only this seed
    #[arg(long)]
    pub seed: Option<u64>,
    /// These seeds, as FIRST..END
    #[arg(long, value_parser = parse_range, conflicts_with = "seed")]
    pub seeds: Option<Range<u64>>,
    /// Begins with the seeds that failed once
    #[arg(long)]
    pub failed_before: bool,
    /// As many seeds as so many minutes of real time allow
    #[arg(long, conflicts_with = "mutants", value_parser = clap::value_parser!(u64).range(1..))]
    pub minutes: Option<u64>,
    /// Prints everything that happens; for one seed
    #[arg(long)]
    pub trace: bool,
    /// Seeds or mutants that run in parallel; all processors by default
    #[arg(long)]
    pub jobs: Option<usize>,
    /// Runs each seed twice and compares, not only one in fifty
    #[arg(long)]
    pub twice: bool,
    /// Runs only the simulation of the members file, or only its mutants
    #[arg(long)]
    pub membership: bool,
    /// Switches a mutant on, a bug that some seed must find: its name, or `all`; only in builds
    /// with feature `mutants`
    #[arg(long)]
    pub mutants: Option<String>,
}

/// One of the seeds below this must find a mutant: those that the release check runs.
const MUTANT_SEEDS: u64 = 10_000;

/// Seeds that failed once: a number at the start of each line, then the fault.
const FAILED_SEEDS: &str = include_str!("failed_seeds.txt");

fn failed_seeds() -> impl Iterator<Item = u64> {
    let lines = FAILED_SEEDS.lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| {
        let number = line.split(' ').next().unwrap_or_default();
        number
            .parse()
            .expect("a line of failed_seeds.txt begins with a seed")
    })
}

fn parse_range(text: &str) -> Result<Range<u64>, String> {
    let (low, high) = text.split_once("..").ok_or("expected FIRST..END")?;
    let number = |text: &str| text.parse().map_err(|_| format!("{text} is not a number"));
    let range = Some(number(low)?..number(high)?).filter(|range| !range.is_empty());
    range.ok_or(format!("{text} has no seed"))
}

/// One run of a seed.
struct Finished {
    hash: u64,
    steps: u64,
    time: Duration,
    counts: Counts,
    elections: usize,
    verdict: Result<Summary, String>,
    lines: Vec<String>,
}

/// Runs seeds until they or the time are used up; a failure ends it.
///
/// covers: C-11
///
/// # Errors
/// The first broken promise, with the command that repeats the run.
pub fn run(options: &Options) -> Result<()> {
    if let Some(name) = &options.mutants {
        return find_mutants(name, options);
    }
    let seeds = match (options.seed, &options.seeds) {
        (Some(seed), _) => seed..seed + 1,
        (None, Some(seeds)) => seeds.clone(),
        (None, None) => 0..u64::MAX,
    };
    let failed = options.failed_before.then(failed_seeds);
    let seeds = failed.into_iter().flatten().chain(seeds);
    let began = now();
    let limit = options
        .minutes
        .map(|minutes| Duration::from_secs(60 * minutes));
    let limit = limit
        .or((options.seed.is_none() && options.seeds.is_none()).then_some(Duration::from_secs(60)));
    let total = Mutex::new(Total::default());
    let failure = Mutex::new(None);
    in_parallel(options.jobs, seeds, |seed| {
        if failure.lock().is_some() || limit.is_some_and(|limit| now() - began >= limit) {
            return false;
        }
        if let Err(error) = check_all(seed, options, &total) {
            *failure.lock() = Some(error);
        }
        true
    });
    if let Some(error) = failure.into_inner() {
        return Err(error);
    }
    total.into_inner().print(now() - began);
    Ok(())
}

/// Calls `work` with each item, on several threads, until it returns `false`.
fn in_parallel<T: Send>(
    jobs: Option<usize>,
    items: impl Iterator<Item = T> + Send,
    work: impl Fn(T) -> bool + Sync,
) {
    let jobs = jobs.or_else(|| std::thread::available_parallelism().ok().map(Into::into));
    let items = Mutex::new(items);
    let next = || items.lock().next();
    std::thread::scope(|scope| {
        for _ in 0..jobs.unwrap_or(1) {
            scope.spawn(|| while next().is_some_and(&work) {});
        }
    });
}

/// Runs a seed in each simulation that is wanted.
fn check_all(seed: u64, options: &Options, total: &Mutex<Total>) -> Result<()> {
    let events = follow_file(seed, None, options.trace && options.seed.is_some())
        .with_context(|| format!("the members file breaks a promise; to repeat: cargo xtask sim --membership --seed {seed} --trace"))?;
    for (event, count) in events {
        *total.lock().events.entry(event).or_default() += count;
    }
    if !options.membership {
        let finished = check(seed, options)?;
        total.lock().add(&finished);
    }
    Ok(())
}

/// Runs a seed once or twice.
///
/// # Errors
/// The broken promise.
fn check(seed: u64, options: &Options) -> Result<Finished> {
    let single = options.seed.is_some();
    compare_members(seed, None, options.trace && single)
        .with_context(|| format!("the comparison of members breaks a promise; to repeat: cargo xtask sim --seed {seed} --trace"))?;
    let finished = once(seed, false, options.trace && single);
    if let Err(violation) = &finished.verdict {
        report(seed, &finished, violation);
        anyhow::bail!("seed {seed} breaks a promise");
    }
    if options.twice || seed.is_multiple_of(50) {
        let again = once(seed, false, false);
        ensure!(
            (again.hash, again.steps) == (finished.hash, finished.steps),
            "C-11: seed {seed} ran differently the second time: {:x} after {} steps, then {:x} after {}",
            finished.hash,
            finished.steps,
            again.hash,
            again.steps
        );
    }
    if single {
        println!(
            "seed {seed}: trace {:016x}, {} steps",
            finished.hash, finished.steps
        );
    }
    Ok(finished)
}

/// Switches each mutant on and runs seeds until one finds it.
///
/// covers: C-12, P-L-02
fn find_mutants(name: &str, options: &Options) -> Result<()> {
    ensure!(
        cfg!(feature = "mutants"),
        "this build has no mutants; use `cargo xtask sim --mutants`"
    );
    let is_chosen = |mutant: &AnyMutant| {
        let is_of_membership = matches!(mutant, AnyMutant::Autopilot(_) | AnyMutant::Mandate(_));
        (name == "all" && (is_of_membership || !options.membership)) || mutant.name() == name
    };
    let chosen: Vec<AnyMutant> = AnyMutant::all().filter(is_chosen).collect();
    ensure!(
        !chosen.is_empty(),
        "no mutant has this name; there are: {:?}",
        AnyMutant::all().map(AnyMutant::name).collect::<Vec<_>>()
    );
    // Some are found by a panic, whose message is reported here.
    std::panic::set_hook(Box::new(|_| {}));
    let missed = Mutex::new(Vec::new());
    in_parallel(options.jobs, chosen.iter(), |mutant| {
        // The switch is one of this thread.
        activate(*mutant);
        let name = mutant.name();
        let began = now();
        let found = options
            .seeds
            .clone()
            .unwrap_or(0..MUTANT_SEEDS)
            .find_map(|seed| Some((seed, mutant.violation(seed)?)));
        let took = (now() - began).as_secs_f64();
        match found {
            Some((seed, _)) if mutant.fails_without_it(seed) => {
                println!("mutant {name}: NOT FOUND, because seed {seed} fails without it");
                missed.lock().push(name);
            }
            Some((seed, violation)) => {
                let short: String = violation.chars().take(150).collect();
                println!("mutant {name}: found by seed {seed} after {took:.1} s: {short}");
            }
            None => {
                println!("mutant {name}: NOT FOUND in {took:.0} s");
                missed.lock().push(name);
            }
        }
        true
    });
    let missed = missed.into_inner();
    println!(
        "{} of {} mutants found",
        chosen.len() - missed.len(),
        chosen.len()
    );
    ensure!(missed.is_empty(), "not found: {missed:?}");
    Ok(())
}

/// A mutant of any simulation.
#[derive(Clone, Copy)]
enum AnyMutant {
    Cluster(Mutant),
    Read(ReadMutant),
    Referee(RefereeMutant),
    Table(TableMutant),
    Autopilot(AutopilotMutant),
    Mandate(MandateMutant),
}

impl AnyMutant {
    fn all() -> impl Iterator<Item = AnyMutant> {
        let of_cluster = Mutant::ALL.into_iter().map(AnyMutant::Cluster);
        of_cluster
            .chain(ReadMutant::ALL.map(AnyMutant::Read))
            .chain(RefereeMutant::ALL.map(AnyMutant::Referee))
            .chain(TABLE_MUTANTS.map(AnyMutant::Table))
            .chain(AutopilotMutant::ALL.map(AnyMutant::Autopilot))
            .chain(MandateMutant::ALL.map(AnyMutant::Mandate))
    }

    fn name(self) -> String {
        match self {
            AnyMutant::Cluster(mutant) => format!("{mutant:?}"),
            AnyMutant::Read(mutant) => format!("{mutant:?}"),
            AnyMutant::Referee(mutant) => format!("{mutant:?}"),
            AnyMutant::Autopilot(mutant) => format!("{mutant:?}"),
            AnyMutant::Mandate(mutant) => format!("{mutant:?}"),
            AnyMutant::Table((doubt, purpose)) => format!("{doubt:?}May{purpose:?}"),
        }
    }

    fn violation(self, seed: u64) -> Option<String> {
        let error = match self {
            AnyMutant::Cluster(_) | AnyMutant::Read(_) => {
                return once(seed, false, false).verdict.err();
            }
            AnyMutant::Referee(_) => compare_members(seed, None, false).err(),
            AnyMutant::Table(mutant) => compare_members(seed, Some(mutant), false).err(),
            AnyMutant::Autopilot(_) => follow_file(seed, None, false).err(),
            AnyMutant::Mandate(mutant) => follow_file(seed, Some(mutant), false).err(),
        };
        Some(error?.to_string())
    }

    /// Runs the same simulation on a new thread, where no mutant is switched on.
    fn fails_without_it(self, seed: u64) -> bool {
        let control = std::thread::spawn(move || match self {
            AnyMutant::Cluster(_) | AnyMutant::Read(_) => once(seed, false, false).verdict.is_err(),
            AnyMutant::Referee(_) | AnyMutant::Table(_) => {
                compare_members(seed, None, false).is_err()
            }
            AnyMutant::Autopilot(_) | AnyMutant::Mandate(_) => {
                follow_file(seed, None, false).is_err()
            }
        });
        control.join().unwrap_or(true)
    }
}

fn compare_members(seed: u64, mutant: Option<TableMutant>, aloud: bool) -> Result<()> {
    without_panic(|| verdicts::run(seed, mutant, aloud))
}

fn follow_file(seed: u64, mutant: Option<MandateMutant>, aloud: bool) -> Result<Events> {
    without_panic(|| membership::run(seed, mutant, aloud))
}

fn without_panic<T>(run: impl FnOnce() -> Result<T> + UnwindSafe) -> Result<T> {
    catch_unwind(run).unwrap_or_else(|panic| anyhow::bail!("a panic: {}", message(&*panic)))
}

#[cfg(feature = "mutants")]
fn activate(mutant: AnyMutant) {
    ferrod_env::activate(None);
    ReadMutant::activate(None);
    RefereeMutant::activate(None);
    AutopilotMutant::activate(None);
    match mutant {
        AnyMutant::Cluster(mutant) => ferrod_env::activate(Some(mutant)),
        AnyMutant::Read(mutant) => ReadMutant::activate(Some(mutant)),
        AnyMutant::Referee(mutant) => RefereeMutant::activate(Some(mutant)),
        AnyMutant::Autopilot(mutant) => AutopilotMutant::activate(Some(mutant)),
        AnyMutant::Table(_) | AnyMutant::Mandate(_) => {}
    }
}

/// Without feature `mutants` there is nothing to switch.
#[cfg(not(feature = "mutants"))]
fn activate(_mutant: AnyMutant) {}

fn once(seed: u64, lines: bool, aloud: bool) -> Finished {
    let mut world = World::new(Plan::new(seed), Trace::new(lines, aloud));
    let verdict = catch_unwind(AssertUnwindSafe(|| world.run()));
    let verdict = match verdict {
        Ok(Ok(summary)) => Ok(summary),
        Ok(Err(violation)) => Err(violation.to_string()),
        Err(panic) => Err(format!("a panic: {}", message(&*panic))),
    };
    Finished {
        hash: world.trace.hash(),
        steps: world.trace.steps(),
        time: world.time(),
        counts: world.counts,
        elections: world.invariants.elections(),
        verdict,
        lines: world.trace.lines().map(str::to_owned).collect(),
    }
}

fn message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
    text.unwrap_or_else(|| "of an unknown kind".to_owned())
}

/// Repeats a failed run with lines, and says how anybody can.
fn report(seed: u64, finished: &Finished, violation: &str) {
    let again = once(seed, true, false);
    println!("-- the last steps of seed {seed}");
    again.lines.iter().for_each(|line| println!("{line}"));
    println!(
        "-- seed {seed}, step {}, {:?} of its time: {violation}",
        finished.steps, finished.time
    );
    if again.hash != finished.hash {
        println!(
            "-- C-11: the second run was another: {:x}, not {:x}",
            again.hash, finished.hash
        );
    }
    println!("-- to repeat: cargo xtask sim --seed {seed} --trace");
}

/// Sums over all seeds.
#[derive(Default)]
struct Total {
    seeds: u64,
    steps: u64,
    time: Duration,
    elections: usize,
    counts: Counts,
    summary: Summary,
    /// Those of the simulation of the members file.
    events: Events,
}

impl Total {
    fn add(&mut self, finished: &Finished) {
        self.seeds += 1;
        self.steps += finished.steps;
        self.time += finished.time;
        self.elections += finished.elections;
        let (sum, one) = (&mut self.counts, &finished.counts);
        sum.crashes += one.crashes;
        sum.troubles += one.troubles;
        sum.renewals += one.renewals;
        sum.expired += one.expired;
        sum.watch_events += one.watch_events;
        sum.flushes += one.flushes;
        sum.shrinks += one.shrinks;
        sum.states += one.states;
        sum.hashes += one.hashes;
        sum.damages += one.damages;
        sum.healed += one.healed;
        sum.healed_together += one.healed_together;
        sum.changes += one.changes;
        sum.offered_again += one.offered_again;
        sum.decisions += one.decisions;
        sum.denials += one.denials;
        if let Ok(summary) = &finished.verdict {
            self.summary.answered += summary.answered;
            self.summary.refused += summary.refused;
            self.summary.unknown += summary.unknown;
            self.summary.found += summary.found;
        }
    }

    fn print(&self, took: Duration) {
        println!("with a members file: {:?}", self.events);
        if self.seeds == 0 {
            return;
        }
        let speed = self.time.as_secs_f64() / took.as_secs_f64().max(1e-9);
        println!(
            "{} seeds, {} steps, {:.1} cluster-hours in {:.1} s ({speed:.0} to 1): {} troubles, {} crashes, {} elections, \
             {} answers, {} refusals, {} unknown ({} took place), {} renewals, {} leases ran out, {} watch events, {} flushes, {} shrinks, {} copies of a state, \
             {} hashes of compactions, {} disks damaged, {} members healed, {} of them while others waited too, {} changes of members, \
             {} requests offered again after their leader was lost, {} requests of users, {} of them denied",
            self.seeds,
            self.steps,
            self.time.as_secs_f64() / 3600.0,
            took.as_secs_f64(),
            self.counts.troubles,
            self.counts.crashes,
            self.elections,
            self.summary.answered,
            self.summary.refused,
            self.summary.unknown,
            self.summary.found,
            self.counts.renewals,
            self.counts.expired,
            self.counts.watch_events,
            self.counts.flushes,
            self.counts.shrinks,
            self.counts.states,
            self.counts.hashes,
            self.counts.damages,
            self.counts.healed,
            self.counts.healed_together,
            self.counts.changes,
            self.counts.offered_again,
            self.counts.decisions,
            self.counts.denials,
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn databases_shrink_in_some_runs() {
        assert!((0..20).any(|seed| once(seed, false, false).counts.shrinks > 0));
    }

    /// covers: C-11
    #[test]
    fn a_seed_is_one_run() {
        let run = |seed| {
            let finished = once(seed, false, false);
            finished.verdict.unwrap();
            (finished.hash, finished.steps)
        };
        let seeds = 3..6;
        let first: Vec<_> = seeds.clone().map(run).collect();
        let second: Vec<_> = seeds.map(run).collect();
        assert_eq!(first, second);
        assert!(first[0] != first[1] && first[1] != first[2]);
    }
}
