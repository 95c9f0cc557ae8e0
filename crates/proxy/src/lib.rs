//! Two programs between clients and a cluster, with etcd's flags.
//!
//! - `gateway start` forwards TCP connections to the members. It knows nothing of what goes over
//!   them, TLS included.
//! - `grpc-proxy start` passes gRPC calls on to the members, over few connections. It can confine
//!   its clients to the keys with one prefix.
//!
//! The first argument chooses the program. With any other, the process is a member:
//!
//! ```
//! assert!(ferrod_proxy::run(["ferrod", "--name=m1"].map(Into::into)).is_none());
//! ```

mod error;
mod flags;

mod discovery;
mod listen;

mod gateway;
mod grpc_proxy;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::error::ErrorKind;
use ferrod_logging::{Level, Log, LogSettings, error_chain, fatal};
use flags::Program;

/// Runs one of the two programs until it fails, if the first argument names it.
pub fn run(args: impl IntoIterator<Item = OsString>) -> Option<ExitCode> {
    let args: Vec<OsString> = args.into_iter().collect();
    let is_here = |word: &OsString| word == "gateway" || word == "grpc-proxy";
    if !args.get(1).is_some_and(is_here) {
        return None;
    }
    Some(match flags::parse(args) {
        Ok(program) => run_program(&program),
        // As for etcd, a command without its subcommand asks for help.
        Err(help) if help.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            println!("{help}");
            ExitCode::SUCCESS
        }
        Err(message) => {
            // A reader that has closed its end does not want the text.
            let _ = message.print();
            match message.use_stderr() {
                true => ExitCode::FAILURE,
                false => ExitCode::SUCCESS,
            }
        }
    })
}

/// The commands and flags of both programs, for the man pages and the manual. Hidden, because its type
/// is that of whichever version of clap this crate uses.
#[doc(hidden)]
#[must_use]
pub fn describe_commands() -> clap::Command {
    flags::tree()
}

fn run_program(program: &Program) -> ExitCode {
    let log = match start_log(program.is_verbose()) {
        Ok(log) => log,
        Err(error) => {
            eprintln!("{}", error_chain(&error));
            return ExitCode::FAILURE;
        }
    };
    log.end_process_on_panic();
    let error = match program {
        Program::Gateway(flags) => gateway::run(flags),
        Program::GrpcProxy(flags) => grpc_proxy::run(flags),
    };
    fatal!(error = error_chain(&error), "the proxy has ended");
    log.flush();
    ExitCode::FAILURE
}

fn start_log(is_verbose: bool) -> Result<Log, ferrod_logging::Error> {
    use tracing_subscriber::layer::SubscriberExt;
    let settings = LogSettings {
        level: if is_verbose {
            Level::Debug
        } else {
            Level::Info
        },
        ..LogSettings::default()
    };
    let (layer, log) = ferrod_logging::start(&settings)?;
    let subscriber = tracing_subscriber::registry().with(layer);
    // The process has no other log.
    let _ = tracing::subscriber::set_global_default(subscriber);
    Ok(log)
}
