//! Tells a member that a bad client has slowed down from a machine that is slow.

use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_harness::not_run::NotRun;

/// Time limit for each put.
const PUT_MAX: Duration = Duration::from_secs(1);

/// Judges the slowest put beside a neighbour by the slowest one at a member without it.
///
/// # Errors
/// If it was too slow; [`NotRun`] if the machine explains that.
pub(super) fn of(slowest: Duration, undisturbed: Duration) -> Result<()> {
    // A put can wait for the sync before its own, and so meets a slow disk twice.
    ensure!(
        slowest < PUT_MAX || slowest <= 2 * undisturbed,
        "a put took {slowest:.1?}, and {undisturbed:.1?} at a member without this neighbour"
    );
    ensure!(
        slowest < PUT_MAX,
        NotRun::because("the machine is too slow")
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_put_never_passes() {
        let ms = Duration::from_millis;
        let verdict =
            |slowest, undisturbed| of(ms(slowest), ms(undisturbed)).map_err(|it| it.is::<NotRun>());
        assert_eq!(verdict(999, 5), Ok(()));
        assert_eq!(verdict(1000, 5), Err(false));
        assert_eq!(verdict(1500, 1400), Err(true));
        assert_eq!(verdict(9000, 1400), Err(false));
    }
}
