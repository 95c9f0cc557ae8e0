//! The end of a suite that has found no fault, but could not judge all of its cases.

use std::fmt;
use std::process::ExitCode;

/// The exit code that `cargo xtask` reports as "not run".
const EXIT_CODE: u8 = 77;

/// The error of such a suite, with the reason.
#[derive(Debug)]
pub struct NotJudged(pub String);

impl fmt::Display for NotJudged {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "not judged: {}", self.0)
    }
}

impl std::error::Error for NotJudged {}

/// The exit code of a suite that has ended with `error`.
pub fn exit_code(error: &anyhow::Error) -> ExitCode {
    if error.is::<NotJudged>() {
        ExitCode::from(EXIT_CODE)
    } else {
        ExitCode::FAILURE
    }
}
