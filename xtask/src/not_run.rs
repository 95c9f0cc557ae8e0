//! A check that could not run has neither passed nor failed.

use std::fmt;

/// The exit code of such a check, as in automake's tests. The program `e2e` uses it too.
pub(crate) const EXIT_CODE: u8 = 77;

/// The error of such a check, with the reason.
#[derive(Debug)]
pub(crate) struct NotRun(pub(crate) String);

impl NotRun {
    pub(crate) fn because(reason: impl Into<String>) -> NotRun {
        NotRun(reason.into())
    }
}

impl fmt::Display for NotRun {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "not run: {}", self.0)
    }
}

impl std::error::Error for NotRun {}
