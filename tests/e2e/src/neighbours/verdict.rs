//! Tells a member that a bad client has slowed down from a machine that is slow.

use std::fmt;
use std::time::Duration;

use anyhow::{Result, ensure};

/// Time limit for each put.
const PUT_MAX: Duration = Duration::from_secs(1);

/// What the times say about a neighbour, unless it was noticed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Passed,
    /// A put was slow, but so was the machine.
    NotJudged,
}

impl Verdict {
    /// Judges the slowest put beside a neighbour by the slowest one at a member without it.
    ///
    /// # Errors
    /// If it was too slow, and the machine does not explain that.
    pub(super) fn of(slowest: Duration, undisturbed: Duration) -> Result<Verdict> {
        if slowest < PUT_MAX {
            return Ok(Verdict::Passed);
        }
        // A put can wait for the sync before its own, and so meets a slow disk twice.
        ensure!(
            slowest <= 2 * undisturbed,
            "a put took {slowest:.1?}, and {undisturbed:.1?} at a member without this neighbour"
        );
        Ok(Verdict::NotJudged)
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Verdict::Passed => "ok",
            Verdict::NotJudged => "NOT JUDGED",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_put_never_passes() {
        let ms = Duration::from_millis;
        let verdict = |slowest, undisturbed| Verdict::of(ms(slowest), ms(undisturbed)).ok();
        assert_eq!(verdict(999, 5), Some(Verdict::Passed));
        assert_eq!(verdict(1000, 5), None);
        assert_eq!(verdict(1500, 1400), Some(Verdict::NotJudged));
        assert_eq!(verdict(9000, 1400), None);
    }
}
