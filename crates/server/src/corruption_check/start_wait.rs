//! Decides how long a starting member waits for further summaries before it serves.

use std::time::Duration;

/// Time for which a member that restarts asks again if no other one answers.
const UNANSWERED_MAX: Duration = Duration::from_secs(5);

/// Time for which members without a summary may still decide a difference. An alarm stays until a
/// person disarms it, even if the difference heals by itself.
pub(super) const UNDECIDED_MAX: Duration = Duration::from_secs(30);

/// What one comparison has shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Evidence {
    /// No other member has answered, and there are other voters.
    None,
    /// Some members have answered, and this one is right as far as they know.
    Partial,
    /// Members differ, and those that have not answered may decide which are right.
    Disputed,
    /// Further answers cannot change the result.
    Complete,
}

/// The comparisons of one start.
#[derive(Debug)]
pub(super) struct StartWait {
    /// A member that is new to the data never serves without an answer.
    is_new: bool,
    began: Duration,
    disputed_since: Option<Duration>,
}

impl StartWait {
    pub(super) fn new(is_new: bool, now: Duration) -> StartWait {
        StartWait {
            is_new,
            began: now,
            disputed_since: None,
        }
    }

    /// Whether the member need not ask again.
    pub(super) fn ends_with(&mut self, evidence: Evidence, now: Duration) -> bool {
        if evidence == Evidence::Disputed {
            self.disputed_since.get_or_insert(now);
        }
        // A dispute does not end because the other side fails to answer once.
        let is_disputed = self
            .disputed_since
            .is_some_and(|since| now < since + UNDECIDED_MAX);
        match evidence {
            Evidence::Complete => true,
            Evidence::Partial | Evidence::Disputed => !is_disputed,
            Evidence::None => !is_disputed && !self.is_new && now >= self.began + UNANSWERED_MAX,
        }
    }
}

#[cfg(test)]
mod tests {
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
    fn one_answer_without_a_difference_is_enough() {
        assert_eq!(end(true, &[Evidence::Partial]), Some(0));
        assert_eq!(end(false, &[Evidence::None, Evidence::Partial]), Some(1));
    }

    #[test]
    fn only_a_member_that_restarts_serves_without_an_answer() {
        assert_eq!(end(false, &[Evidence::None]), Some(5));
        assert_eq!(end(true, &[Evidence::None]), None);
    }

    #[test]
    fn a_dispute_waits_for_the_other_members() {
        for later in [Evidence::None, Evidence::Partial, Evidence::Disputed] {
            assert_eq!(end(false, &[Evidence::Disputed, later]), Some(30));
        }
        let decided = [Evidence::Disputed, Evidence::Complete];
        assert_eq!(end(false, &decided), Some(1));
    }
}
