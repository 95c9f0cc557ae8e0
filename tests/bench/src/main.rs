//! The benchmark as a program; `cargo xtask bench` builds and runs it.

use std::process::ExitCode;

use clap::Parser;

/// Measures ferrod and a peer with the same work.
#[derive(Debug, Parser)]
#[command(name = "bench")]
struct Command {
    #[command(flatten)]
    options: ferrod_bench::Options,
}

fn main() -> ExitCode {
    match ferrod_bench::run(&Command::parse().options) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error:#}");
            ExitCode::FAILURE
        }
    }
}
