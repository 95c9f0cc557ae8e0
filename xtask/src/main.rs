//! Automation of the ferrod workspace: `cargo xtask help` lists the commands.

mod bench;
mod cache;
mod check;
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
#[path = "../../tests/harness/src/not_run.rs"]
#[expect(unreachable_pub, reason = "the harness exports it")]
mod not_run;
mod package;
mod released;
mod shell;
mod sim;
mod suites;
mod tidy;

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
    /// The suites that each change must pass
    Ci(suites::Options),
    /// Every kind of test on this commit and its packaged programs; goes on where it was interrupted
    ReleaseCheck(suites::Options),
    /// The long suites, again and again with new seeds
    Nightly {
        #[command(flatten)]
        options: suites::Options,
        /// When it ends
        #[arg(long, default_value_t = 720)]
        minutes: u32,
    },
    /// Compiles all tests, and puts the programs of the suites into `target/suites`
    Compile,
    /// Lints the workspace, with the suites
    Clippy,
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
        #[arg(long, default_values = released::RELEASES.map(|(_, commit)| commit))]
        against: Vec<String>,
    },
    /// Runs the fuzz targets on their committed inputs, or looks for new ones
    Fuzz(fuzz::Options),
    /// Executes the commands of the Dockerfile in a fresh Debian root; needs root and debootstrap
    Dockerfile {
        /// The file, from the root of the repository
        #[arg(default_value = "deploy/Dockerfile")]
        file: std::path::PathBuf,
        /// Compile without optimisations
        #[arg(long)]
        unoptimised: bool,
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
    /// Builds only the programs of the packages
    Programs {
        /// Where to write them
        folder: std::path::PathBuf,
    },
    /// Builds packages for users in `target/packages`, and checks them
    Package {
        /// What to build
        #[arg(required = true)]
        kinds: Vec<package::Kind>,
        /// A folder with `ferrod` and `ferroctl`, instead of building them
        #[arg(long)]
        programs: Option<std::path::PathBuf>,
        /// Accept programs that are not static, whose packages cannot be installed for a test
        #[arg(long)]
        dynamic: bool,
    },
    /// Uses the last commit by its git URL, as a stranger would
    Installation {
        /// What to try
        way: installation::Way,
        /// Compile without optimisations
        #[arg(long)]
        unoptimised: bool,
    },
    /// Starts or stops a cluster of three members on this machine
    Cluster {
        /// What to do
        #[command(subcommand)]
        action: cluster::Action,
    },
    /// Installs tools; the suites do that themselves
    Install {
        /// The tools, as `xtask/suites.txt` names them
        #[arg(required = true)]
        names: Vec<String>,
    },
}

fn main() -> ExitCode {
    not_run::exit_code(run(Cli::parse().command))
}

fn run(command: Command) -> Result<()> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("xtask lies in the workspace");
    let profile = |unoptimised| match unoptimised {
        true => &installation::UNOPTIMISED[..],
        false => &[],
    };
    match command {
        Command::Ci(options) => suites::ci(root, &options),
        Command::ReleaseCheck(options) => suites::release_check(root, &options),
        Command::Nightly { options, minutes } => suites::nightly(root, &options, minutes),
        Command::Compile => e2e::compile(root),
        Command::Clippy => shell::run(&mut check::clippy(root)),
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
        Command::Fuzz(options) => fuzz::run(root, &options),
        Command::Dockerfile { file, unoptimised } => {
            dockerfile::run(root, &file, profile(unoptimised))
        }
        Command::Records => released::check_records(root),
        Command::Tidy => tidy::run(root),
        Command::E2e { args } => e2e::run(root, &args, &suites::tools_for(&args)?),
        Command::Certs { folder } => shell::run(
            e2e::program(root, "e2e")?
                .args(["tls", "--write"])
                .arg(folder),
        ),
        Command::Fill { args } => shell::run(e2e::program(root, "e2e")?.arg("fill").args(args)),
        Command::Bench { args } => bench::run(root, &args),
        Command::Sim { args } => sim::run(root, &args),
        Command::Programs { folder } => package::build_programs(root, &folder),
        Command::Package {
            kinds,
            programs,
            dynamic,
        } => package::run(root, &kinds, programs.as_deref(), dynamic),
        Command::Installation { way, unoptimised } => {
            installation::run(root, way, profile(unoptimised))
        }
        Command::Cluster { action } => cluster::run(root, action),
        Command::Install { names } => names
            .iter()
            .try_for_each(|tool| install::ensure(root, tool).map(drop)),
    }
}
