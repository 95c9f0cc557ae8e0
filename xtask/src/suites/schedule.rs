//! Decides which suite starts next.

use super::table::{Load, Suite};

/// The position of the pending suite that may start beside those that run, on so many cores.
pub(super) fn next(pending: &[Suite], running: &[Suite], cores: usize) -> Option<usize> {
    let count = |load| running.iter().filter(|suite| suite.load == load).count();
    let may_start = |suite: &Suite| {
        let places = match suite.load {
            _ if count(Load::Timed) > 0 => 0,
            Load::Timed => usize::from(running.is_empty()),
            Load::Computes | Load::Installs => 1,
            Load::Works => cores.div_ceil(2),
            Load::Waits => cores + 1 - count(Load::Works),
        };
        let mut unfinished = pending.iter().chain(running);
        count(suite.load) < places && !unfinished.any(|other| suite.needs.contains(&other.name))
    };
    // Nothing overtakes a timed suite, or the machine would never be free for it.
    let timed = pending.iter().position(|suite| suite.load == Load::Timed);
    let candidates = timed.map_or(pending, |position| &pending[..=position]);
    candidates.iter().position(may_start)
}
