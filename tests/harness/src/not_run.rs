//! The one way to skip a check: it ends with [`NotRun`], and has neither passed nor failed.
//!
//! xtask compiles this file too.

use std::fmt;
use std::process::{ExitCode, ExitStatus};

use anyhow::{Result, ensure};

/// The exit code of such a check, as in automake's tests.
const EXIT_CODE: u8 = 77;

/// The error of such a check, with the reason.
#[derive(Debug)]
pub struct NotRun(pub String);

impl NotRun {
    /// What precedes the reason in a log.
    pub const MARK: &str = "NOT RUN: ";

    /// The error with this reason.
    pub fn because(reason: impl Into<String>) -> NotRun {
        NotRun(reason.into())
    }
}

impl fmt::Display for NotRun {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}", NotRun::MARK, self.0)
    }
}

impl std::error::Error for NotRun {}

/// Prints the error of a check, if any, and returns the exit code of its program.
pub fn exit_code(result: Result<()>) -> ExitCode {
    match result.inspect_err(|error| eprintln!("{error:#}")) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) if error.is::<NotRun>() => ExitCode::from(EXIT_CODE),
        Err(_) => ExitCode::FAILURE,
    }
}

/// The reverse: the result of a program that has ended so.
pub fn result_of(program: &str, status: ExitStatus) -> Result<()> {
    let is_skipped = status.code() == Some(EXIT_CODE.into());
    ensure!(!is_skipped, NotRun::because(program));
    ensure!(status.success(), "{program} ended with {status}");
    Ok(())
}
