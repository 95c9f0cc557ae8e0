//! Ids of proposals. They are unique among the members of a cluster and the runs of a member.

use std::sync::atomic::{AtomicU64, Ordering};

use ferrod_node::MemberId;

use crate::engine_state::EngineState;
use crate::quotas::Quotas;

/// Generates request ids.
///
/// Bits 63 to 48 are the low bits of the member id. Below are 40 bits of the start time in
/// milliseconds and an 8-bit counter, which carries into the time. A later run could only repeat an
/// id if this one had generated more than 256 ids for each millisecond of its life.
#[derive(Debug)]
pub struct RequestIds {
    prefix: u64,
    suffix: AtomicU64,
    /// It is kept here because each engine has its own ids, whose fields are private.
    pub(crate) state: EngineState,
}

impl RequestIds {
    /// Creates the ids for a run of `member` that has started at `unix_millis`.
    #[must_use]
    pub fn new(member: MemberId, unix_millis: u64) -> RequestIds {
        RequestIds {
            prefix: member.0 << 48,
            suffix: AtomicU64::new((unix_millis & ((1 << 40) - 1)) << 8),
            state: EngineState::default(),
        }
    }

    /// Gives these quotas to the engine that gets the ids.
    #[doc(hidden)]
    #[must_use]
    pub fn with_quotas(mut self, quotas: Quotas) -> RequestIds {
        self.state.quotas = quotas;
        self
    }

    /// Returns the next id. Any thread may call this.
    pub(crate) fn next(&self) -> u64 {
        let suffix = self.suffix.fetch_add(1, Ordering::Relaxed).wrapping_add(1);
        self.prefix | (suffix & ((1 << 48) - 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_ids_count_up_and_carry_into_the_time() {
        let ids = RequestIds::new(MemberId(0xffff_0000_1234_abcd), (1 << 40) | 0x12_3456);
        assert_eq!(ids.next(), 0xabcd_0000_1234_5601);
        for _ in 0..254 {
            ids.next();
        }
        assert_eq!(ids.next(), 0xabcd_0000_1234_5700);
    }

    #[test]
    fn request_ids_never_touch_the_member_bits() {
        let ids = RequestIds::new(MemberId(1), (1 << 40) - 1);
        for _ in 0..256 {
            ids.next();
        }
        assert_eq!(ids.next() >> 48, 1);
    }
}
