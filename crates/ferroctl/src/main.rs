//! The command line client.

use std::io::{self, IsTerminal as _};
use std::process::ExitCode;

use ferrod_ctl::{CLOSED_PIPE, Environment, Terminal, run};
use ferrod_env::process::end_by_signal;

const SIGPIPE: i32 = 13;

fn main() -> ExitCode {
    ferrod_ctl::internal::set_commit(option_env!("FERROD_COMMIT").unwrap_or("unknown"));
    let terminal = Terminal::new(io::stdin(), io::stdout(), io::stderr())
        .with_progress(io::stderr().is_terminal());
    let code = run(
        std::env::args_os(),
        Environment::new(std::env::vars_os()),
        terminal,
    );
    if code == CLOSED_PIPE {
        end_by_signal(SIGPIPE);
    }
    ExitCode::from(code)
}
