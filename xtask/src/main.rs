//! Automation of the ferrod workspace: `cargo xtask help` lists the commands.

mod bench;
mod cache;
mod check;
mod ci;
mod cluster;
mod codegen;
mod deps;
mod e2e;
mod guarantees;
mod install;
mod metadata;
mod names;
mod nightly;
mod package;
mod shell;
mod sim;
mod sizes;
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
    /// All tests at length, for hours
    Nightly,
    /// Quick checks while you work: rules, lints, and unit tests of changed crates
    Check,
    /// Checks that need no compiler: format, dependencies between crates, leftovers
    Rules,
    /// Generates Rust code from `proto/`
    Codegen,
    /// Checks dependencies between crates, licences and duplicate versions
    Deps {
        /// Also check advisories, and compile the crates that are useful without the server, each
        /// on its own
        #[arg(long)]
        libraries: bool,
        /// The same with all crates
        #[arg(long)]
        full: bool,
    },
    /// Finds leftovers, missing docs, undocumented guarantees and names with two meanings; long
    /// files and functions are only reported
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
    /// Prints the sizes of the optimised programs
    Sizes,
    /// Builds packages for users in `target/packages`, and checks them
    Package {
        /// What to build
        #[arg(required = true)]
        kinds: Vec<package::Kind>,
        /// A folder with `ferrod` and `ferroctl`, instead of building them
        #[arg(long)]
        programs: Option<std::path::PathBuf>,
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
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command) -> Result<()> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("xtask lies in the workspace");
    match command {
        Command::Ci => ci::run(root),
        Command::Nightly => nightly::run(root),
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
        Command::Sizes => sizes::run(root),
        Command::Package { kinds, programs } => package::run(root, &kinds, programs.as_deref()),
        Command::Cluster { action } => cluster::run(root, action),
        Command::Install { names } => install::run(root, &names),
    }
}
