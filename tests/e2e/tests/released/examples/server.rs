//! The front page of `ferrod-server`.

use ferrod_server::config::{Startup, Surroundings};

fn main() -> std::process::ExitCode {
    match Startup::read(&Surroundings::of_process()).begin() {
        // Was: run(&config)
        Ok((config, _log)) => match ferrod_server::run(
            &config,
            |_, _, _| Box::pin(async { Err("none".into()) }),
            || (),
        ) {
            Ok(_ended) => std::process::ExitCode::SUCCESS,
            Err(_) => std::process::ExitCode::FAILURE,
        },
        Err(code) => code,
    }
}
