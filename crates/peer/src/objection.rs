//! How far a refusal that would stop this member can be trusted. See `recognize.rs`.

use parking_lot::Mutex;

/// Whether a peer says that this member must stop.
#[derive(Debug, Default)]
pub(crate) struct Objection(Mutex<Stage>);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    #[default]
    None,
    Raised,
    /// The peer has called since, and has passed all checks.
    Credible,
}

impl Objection {
    pub(crate) fn raise(&self) -> Stage {
        let mut stage = self.0.lock();
        *stage = Stage::Raised.max(*stage);
        *stage
    }

    /// The peer has called, and continues a history that this member knows.
    pub(crate) fn note_recognised(&self) {
        let mut stage = self.0.lock();
        if *stage == Stage::Raised {
            *stage = Stage::Credible;
        }
    }

    /// The peer has accepted this member.
    pub(crate) fn withdraw(&self) {
        *self.0.lock() = Stage::None;
    }

    pub(crate) fn stands(&self) -> bool {
        *self.0.lock() != Stage::None
    }
}
