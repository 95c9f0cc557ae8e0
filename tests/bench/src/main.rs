//! The benchmark as a program; `cargo xtask bench` builds and runs it.

use std::process::ExitCode;

use clap::Parser;

/// The system's allocator maps and unmaps each page of a list, at the expense of the members.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    match ferrod_bench::Command::parse().run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error:#}");
            ExitCode::FAILURE
        }
    }
}
