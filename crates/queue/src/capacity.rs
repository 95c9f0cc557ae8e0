//! How much room the turns of a queue may take.

/// How much room the turns of a queue may take at a time, in any unit. A request that is larger than
/// a limit waits until it has that limit to itself.
#[derive(Debug, Clone, Copy)]
pub struct Capacity {
    pub(crate) total: u64,
    pub(crate) per_flow: u64,
    pub(crate) reserve: u64,
    pub(crate) may_overshoot: bool,
}

impl Capacity {
    /// So much room, all of which one flow may take.
    pub fn of(total: u64) -> Capacity {
        Capacity {
            total,
            per_flow: u64::MAX,
            reserve: 0,
            may_overshoot: false,
        }
    }

    /// Lets one flow take only so much, even if the rest is unused.
    #[must_use]
    pub fn per_flow(self, per_flow: u64) -> Capacity {
        Capacity { per_flow, ..self }
    }

    /// Admits a request of any size while some room is left, so that a large one need not wait for an
    /// empty queue.
    #[doc(hidden)]
    #[must_use]
    pub fn overshooting(self) -> Capacity {
        Capacity {
            may_overshoot: true,
            ..self
        }
    }

    /// Keeps a part of the room for flows that ask for little, so that they need not wait until a turn
    /// ends. A flow may use it while it has nothing waiting, and its turns take at most an eighth of that
    /// part. One caller gets half of it at most.
    #[must_use]
    pub fn with_reserve(self, reserve: u64) -> Capacity {
        let reserve = reserve.min(self.total);
        Capacity { reserve, ..self }
    }
}
