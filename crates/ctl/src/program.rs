//! Runs the program: from its arguments to its exit code.

use std::ffi::OsString;
use std::io;
use std::path::Path as FilePath;
use std::pin::Pin;

use crate::cli::{self, Ctl};
use crate::environment::Environment;
use crate::names::{ETCDCTL, ETCDUTL, FERROCTL};
use crate::session::Session;
use crate::syntax::ParsedCommand;
use crate::{Error, Terminal, command, help};

/// Runs one command and returns the exit code of the process.
///
/// The first argument is the name of the program: `etcdctl`, `etcdutl` or `ferroctl`, with or
/// without a path. Any other name counts as `ferroctl`. Blocks until the command has finished, in a
/// runtime of its own.
pub fn run(
    words: impl IntoIterator<Item = OsString>,
    environment: Environment,
    mut terminal: Terminal<'_>,
) -> u8 {
    let mut words = words.into_iter();
    let program = program_name(words.next());
    let mut words: Vec<OsString> = words.collect();
    if program == FERROCTL && words == ["--version"] {
        words = vec!["version".into()];
    }
    let outcome = run_command(program, &words, environment, &mut terminal);
    let outcome = outcome.and_then(|()| Ok(terminal.flush()?));
    match outcome {
        Ok(()) => 0,
        Err(error) => {
            // If standard error is closed too, the error cannot be reported.
            let _ = report(program, &error, &mut terminal);
            error.exit_code()
        }
    }
}

fn program_name(word: Option<OsString>) -> &'static str {
    let name = word
        .as_ref()
        .and_then(|word| FilePath::new(word).file_stem()?.to_str());
    match name {
        Some(ETCDCTL) => ETCDCTL,
        Some(ETCDUTL) => ETCDUTL,
        _ => FERROCTL,
    }
}

fn report(program: &str, error: &Error, terminal: &mut Terminal<'_>) -> io::Result<()> {
    match error {
        Error::Reported => terminal.flush(),
        // etcdutl prints the error before and after the usage text.
        Error::Syntax { message, usage } if program == ETCDUTL => terminal.complain(format_args!(
            "Error: {message}\n{usage}\nError: {message}\n"
        )),
        Error::Syntax { message, usage } => {
            terminal.complain(format_args!("Error: {message}\n{usage}"))
        }
        // A closed output is not reported.
        Error::Terminal(cause) if cause.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        _ => terminal.complain(format_args!("Error: {error}\n")),
    }
}

fn run_command(
    program: &'static str,
    words: &[OsString],
    mut environment: Environment,
    terminal: &mut Terminal<'_>,
) -> Result<(), Error> {
    let tree = cli::tree(program);
    let mut line = ParsedCommand::parse(&tree, words).map_err(|message| {
        let usage = format!("Run '{program} --help' for usage.\n");
        Error::Syntax { message, usage }
    })?;
    environment.add_defaults(&mut line);
    let syntax = |message| Error::Syntax {
        message,
        usage: help::usage(&line.path),
    };
    if line.path.command().has_subcommands() && !line.help() {
        line.error()
            .map_or(Ok(()), |message| Err(syntax(message.to_owned())))?;
    }
    if line.path.command().has_subcommands() || line.help() {
        return Ok(terminal
            .output()
            .write_all(help::help(&line.path).as_bytes())?);
    }
    let ctl: Ctl = line.fill().map_err(syntax)?;
    let mut session = Session::new(program, &tree, &line, environment, ctl.globals, terminal);
    // This is boxed so that the commands are compiled once, and not for each function of the
    // runtime that polls them.
    let command: Pin<Box<dyn Future<Output = _> + '_>> =
        Box::pin(command::run(ctl.command, &mut session));
    let runtime = runtime()?;
    let outcome = runtime.block_on(command);
    let advice = match &outcome {
        Err(error) if program == FERROCTL => runtime.block_on(session.advice(error)),
        _ => None,
    };
    // Threads may still wait for input, for a name server, or for the command of a watcher. They
    // must not delay the end.
    runtime.shutdown_background();
    if let Some(advice) = advice {
        session.terminal.complain(format_args!("{advice}\n"))?;
    }
    outcome
}

/// One thread is enough for a client, and a second one would only cost wake-ups.
fn runtime() -> io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
}
