//! The benchmark as a program; `cargo xtask bench` builds and runs it.

use std::process::ExitCode;

use clap::Parser;

/// The system's allocator maps and unmaps each page of a list, at the expense of the members.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Measures ferrod and a peer with the same work.
#[derive(Debug, Parser)]
#[command(name = "bench", args_conflicts_with_subcommands = true)]
struct Command {
    #[command(flatten)]
    options: ferrod_bench::Options,
    #[command(subcommand)]
    suite: Option<Suite>,
}

#[derive(Debug, clap::Subcommand)]
enum Suite {
    /// The traffic of a large Kubernetes cluster
    Kubernetes(ferrod_bench::kubernetes::Options),
    /// What a polite client sees beside a greedy one
    Neighbours(ferrod_bench::neighbours::Options),
    /// What the continuous backup loses and costs, and how fast it is replayed
    Backup(ferrod_bench::backup::Options),
}

fn main() -> ExitCode {
    let command = Command::parse();
    let ended = match &command.suite {
        Some(Suite::Kubernetes(options)) => ferrod_bench::kubernetes::run(options),
        Some(Suite::Backup(options)) => ferrod_bench::backup::run(options),
        Some(Suite::Neighbours(options)) => ferrod_bench::neighbours::run(options),
        None => ferrod_bench::run(&command.options),
    };
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error:#}");
            ExitCode::FAILURE
        }
    }
}
