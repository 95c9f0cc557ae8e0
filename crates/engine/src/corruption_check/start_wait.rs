//! Decides how long a starting member waits for further summaries before it serves.

use std::time::Duration;

/// Time for which a member asks again if no other one has a summary for it.
const UNANSWERED_MAX: Duration = Duration::from_secs(5);

/// Time for which members without a summary may still decide a difference. An alarm stays until a
/// person disarms it, even if the difference heals by itself.
pub(super) const UNDECIDED_MAX: Duration = Duration::from_secs(30);

/// What one comparison has shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Evidence {
    /// No other member has answered, and there are other voters.
    NoAnswer,
    /// Those that have answered have passed the entry without a summary.
    NoSummary,
    /// This member is right among those that have answered, which are no majority.
    Partial,
    /// Members differ, and no alarm says so yet.
    Disputed,
    /// This member is right, or an alarm has stopped all writes.
    Complete,
}

/// The comparisons of one start.
#[derive(Debug)]
pub(super) struct StartWait {
    /// A member that is new to the data never serves without an answer.
    is_new: bool,
    was_disputed: bool,
    /// The last time at which the member could not have served, however long it had waited.
    held_at: Duration,
}

impl StartWait {
    pub(super) fn new(is_new: bool, now: Duration) -> StartWait {
        StartWait {
            is_new,
            was_disputed: false,
            held_at: now,
        }
    }

    /// Whether the member need not ask again.
    pub(super) fn ends_with(&mut self, evidence: Evidence, now: Duration) -> bool {
        self.was_disputed |= evidence == Evidence::Disputed;
        let is_held = evidence == Evidence::Disputed
            || (evidence == Evidence::NoAnswer && (self.is_new || self.was_disputed));
        if is_held {
            self.held_at = now;
            return false;
        }
        let patience = match evidence {
            Evidence::Complete => Duration::ZERO,
            // The member that differs may be restarting.
            _ if self.was_disputed => UNDECIDED_MAX,
            Evidence::Partial => Duration::ZERO,
            _ => UNANSWERED_MAX,
        };
        now >= self.held_at + patience
    }
}

#[cfg(test)]
mod tests {
    use super::Evidence::{Complete, Disputed, NoAnswer, NoSummary, Partial};
    use super::*;

    /// The second at which the wait ends, if the last evidence repeats for a minute.
    fn end(is_new: bool, rounds: &[Evidence]) -> Option<usize> {
        let mut wait = StartWait::new(is_new, Duration::ZERO);
        (0..60).find(|second| {
            let evidence = rounds[(rounds.len() - 1).min(*second)];
            wait.ends_with(evidence, Duration::from_secs(*second as u64))
        })
    }

    #[test]
    fn one_summary_without_a_difference_is_enough() {
        assert_eq!(end(true, &[Partial]), Some(0));
        assert_eq!(end(false, &[NoAnswer, NoSummary, Partial]), Some(2));
    }

    #[test]
    fn only_a_member_that_restarts_serves_without_an_answer() {
        assert_eq!(end(false, &[NoAnswer]), Some(5));
        assert_eq!(end(true, &[NoAnswer]), None);
        assert_eq!(end(true, &[NoSummary]), Some(5));
    }

    #[test]
    fn a_dispute_lasts_until_a_decision_or_an_alarm() {
        assert_eq!(end(false, &[Disputed]), None);
        assert_eq!(end(false, &[Disputed, NoAnswer]), None);
        assert_eq!(end(false, &[Disputed, NoSummary, Disputed]), None);
        assert_eq!(end(false, &[Disputed, Complete]), Some(1));
    }

    #[test]
    fn a_member_that_differs_and_stays_away_delays_a_start_only() {
        assert_eq!(end(false, &[Disputed, NoAnswer, Partial]), Some(31));
    }
}
