//! Simulated clusters as a program; `cargo xtask sim` builds and runs it.

use std::process::ExitCode;

use clap::Parser;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Clusters in one thread, each from a seed, under every trouble, judged by every promise.
#[derive(Debug, Parser)]
#[command(name = "sim")]
struct Cli {
    #[command(flatten)]
    options: ferrod_sim::Options,
}

fn main() -> ExitCode {
    ferrod_harness::not_run::exit_code(ferrod_sim::run(&Cli::parse().options))
}
