//! Automation of the ferrod workspace: `cargo xtask help` lists the commands.

mod bench;
mod cache;
mod check;
mod ci;
mod cluster;
mod codegen;
mod deps;
mod dockerfile;
mod e2e;
mod first_put;
mod fuzz;
mod guarantees;
mod install;
mod installation;
mod interfaces;
mod links;
mod metadata;
mod nightly;
mod not_run;
mod package;
mod released;
mod shell;
mod sim;
mod suites;
mod tidy;
mod users;

use std::path::Path;
use std::process::ExitCode;

use anyhow::Result;
use clap::{Parser, Subcommand};

/// Automation of the ferrod workspace.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask")]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// The tests that each change must pass, within 35 minutes
    Ci,
    /// All tests at length, in parts of up to an hour
    Nightly {
        /// The parts to run; all if none is given
        parts: Vec<String>,
        /// Only print the parts and their suites
        #[arg(long, conflicts_with = "parts")]
        list: bool,
    },
    /// Quick checks while you work: rules, lints, and unit tests of changed crates
    Check,
    /// Checks that need no compiler: format, dependencies between crates, links
    Rules,
    /// Generates Rust code from `proto/`
    Codegen,
    /// Checks dependencies between crates and modules, licences and duplicate versions
    Deps {
        /// Also compile the crates that are useful without the server, each on its own
        #[arg(long)]
        libraries: bool,
        /// The same with all crates
        #[arg(long)]
        full: bool,
    },
    /// Checks that no dependency has a known vulnerability; needs a connection to GitHub
    Advisories,
    /// Compares the public interfaces of the crates with those of the releases
    Interfaces {
        /// The crates, such as `wal`; all if none is given
        names: Vec<String>,
        /// The commits of the releases
        #[arg(long, default_values = [released::NEWEST, released::COMMIT])]
        against: Vec<String>,
    },
    /// Runs a fuzz target; needs a nightly compiler
    Fuzz {
        /// A target in `fuzz/fuzz_targets`; without one, all are only compiled
        target: Option<String>,
        /// How long it runs
        #[arg(long, default_value_t = 10)]
        minutes: u64,
    },
    /// Executes the commands of the Dockerfile in a fresh Debian root; needs root and debootstrap
    Dockerfile {
        /// The file, from the root of the repository
        #[arg(default_value = "deploy/Dockerfile")]
        file: std::path::PathBuf,
    },
    /// Checks that no fixture of a release and no line of its list was changed or removed
    Records,
    /// Finds undocumented guarantees and broken links
    Tidy,
    /// End-to-end tests with real processes, real etcd and other clients
    E2e {
        /// A suite and its options; `cargo xtask e2e help` lists them
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Makes certificates as cfssl, kubeadm, easy-rsa, openssl and cert-manager do, each set in a
    /// folder of its own
    Certs {
        /// Where to write them
        folder: std::path::PathBuf,
    },
    /// Fills a cluster with objects as Kubernetes stores them; `cargo xtask fill --help` lists the
    /// options
    #[command(disable_help_flag = true)]
    Fill {
        /// Options of the program
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Compares the speed of ferrod and etcd; `cargo xtask bench --help` lists the options
    #[command(disable_help_flag = true)]
    Bench {
        /// Options of the benchmark
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Simulates clusters with random faults, repeatable by seed; `cargo xtask sim --help` lists
    /// the options
    #[command(disable_help_flag = true)]
    Sim {
        /// Options of the simulator
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Installs real software that keeps its data in etcd, and runs it on a cluster of ferrod while
    /// the leader is killed
    Users {
        /// The software, such as `kubernetes`; all if none is given
        names: Vec<String>,
    },
    /// Builds packages for users in `target/packages`, and checks them
    Package {
        /// What to build
        #[arg(required = true)]
        kinds: Vec<package::Kind>,
        /// A folder with `ferrod` and `ferroctl`, instead of building them
        #[arg(long)]
        programs: Option<std::path::PathBuf>,
    },
    /// Uses the last commit by its git URL, as a stranger would
    Installation {
        /// What to try
        way: installation::Way,
    },
    /// Starts or stops a cluster of three members on this machine
    Cluster {
        /// What to do
        #[command(subcommand)]
        action: cluster::Action,
    },
    /// Installs the tools for the end-to-end tests into `target/tools`
    Install {
        /// The tools to install; all if none is given
        names: Vec<install::Tool>,
    },
}

fn main() -> ExitCode {
    match run(Cli::parse().command) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("xtask: {error:#}");
            if error.is::<not_run::NotRun>() {
                ExitCode::from(not_run::EXIT_CODE)
            } else {
                ExitCode::FAILURE
            }
        }
    }
}

fn run(command: Command) -> Result<()> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("xtask lies in the workspace");
    match command {
        Command::Ci => ci::run(root),
        Command::Nightly { list: true, .. } => nightly::list(root),
        Command::Nightly { parts, .. } => nightly::run(root, &parts),
        Command::Check => check::run(root),
        Command::Rules => check::rules(root),
        Command::Codegen => codegen::run(root),
        Command::Deps { full, libraries } => {
            let alone = match (full, libraries) {
                (true, _) => deps::Alone::Everything,
                (false, true) => deps::Alone::Libraries,
                (false, false) => deps::Alone::Nothing,
            };
            deps::run(root, alone)
        }
        Command::Advisories => deps::advisories(root),
        Command::Interfaces { names, against } => against
            .iter()
            .try_for_each(|commit| interfaces::run(root, commit, &names)),
        Command::Fuzz { target, minutes } => fuzz::run(root, target.as_deref(), minutes),
        Command::Dockerfile { file } => dockerfile::run(root, &file),
        Command::Records => released::check_records(root),
        Command::Tidy => tidy::run(root),
        Command::E2e { args } => e2e::run(root, &args),
        Command::Certs { folder } => {
            shell::run(&mut e2e::build(root))?;
            shell::run(e2e::program(root).args(["tls", "--write"]).arg(folder))
        }
        Command::Fill { args } => {
            shell::run(&mut e2e::build(root))?;
            shell::run(e2e::program(root).arg("fill").args(args))
        }
        Command::Bench { args } => bench::run(root, &args),
        Command::Sim { args } => sim::run(root, &args),
        Command::Users { names } => users::run(root, &names),
        Command::Package { kinds, programs } => package::run(root, &kinds, programs.as_deref()),
        Command::Installation { way } => installation::run(root, way),
        Command::Cluster { action } => cluster::run(root, action),
        Command::Install { names } => install::run(root, &names),
    }
}
