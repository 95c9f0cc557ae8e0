//! The ferrod server.

mod allocator;

use std::process::ExitCode;

use ferrod_config::{ProcessInput, Startup};
use ferrod_env::process::{disable_huge_pages, end_by_signal};
use ferrod_logging::internal::tell_person;
use ferrod_logging::{error_chain, fatal};
use ferrod_server::{Ended, Error, JoinByDiscovery};

/// The server is no client of other clusters, so the way to a discovery service is handed in.
const JOIN: JoinByDiscovery = |service, member, urls| {
    Box::pin(async move {
        let joined = ferrod_discovery::join(service, &member.to_string(), &urls).await;
        joined.map_err(Into::into)
    })
};

fn main() -> ExitCode {
    ferrod_config::version::set_checkout(option_env!("FERROD_COMMIT").unwrap_or("unknown"));
    if let Some(code) = ferrod_proxy::run(std::env::args_os()) {
        return code;
    }
    // With huge pages, the system clears 2 MiB for a buffer that begins to grow, and delays all
    // work of that thread. Beside writers that keep all cores busy this doubled the p99 of reads.
    disable_huge_pages();
    let (config, log) = match Startup::read(&ProcessInput::of_process()).start_log() {
        Ok(started) => started,
        Err(code) => return code,
    };
    log.end_process_on_panic();
    match ferrod_server::run(&config, JOIN, allocator::release_memory) {
        Ok(ended) => {
            log.flush();
            if let Ended::Signal(signal) = ended {
                end_by_signal(signal.number());
            }
            ExitCode::SUCCESS
        }
        Err(error) => {
            report(&error);
            log.flush();
            ExitCode::FAILURE
        }
    }
}

fn report(error: &Error) {
    let cause = error_chain(error);
    match error {
        Error::Discovery(_) => fatal!(error = %cause, "discovery failed"),
        Error::Start(_) => fatal!(error = %cause, "failed to start the member"),
        Error::System { .. } | Error::Fatal(_) => {
            fatal!(error = %cause, "stopping after a fatal error")
        }
    }
    tell_person(&format!("Error: {cause}"));
}
