//! Names that earlier releases had. Programs that use them still compile, with a warning that gives
//! the current name.

use std::time::Duration;

use crate::backend::{Memory, Room};
use crate::{CompactionHasher, Flusher, View, Wake};

#[deprecated(note = "use `KeySpaceOptions`")]
#[doc(hidden)]
pub type Options = crate::KeySpaceOptions;

#[deprecated(note = "use `FlushProgress`")]
#[doc(hidden)]
pub type Progress = crate::FlushProgress;

impl View {
    #[deprecated(note = "use `applied().index`")]
    #[doc(hidden)]
    pub fn applied_index(&self) -> u64 {
        self.applied().index
    }

    #[deprecated(note = "use `applied().term`")]
    #[doc(hidden)]
    pub fn applied_term(&self) -> u64 {
        self.applied().term
    }
}

impl Flusher {
    #[deprecated(note = "use `wait_between_deletes`")]
    #[doc(hidden)]
    pub fn rest(&mut self, pause: Duration) -> Wake {
        self.wait_between_deletes(pause)
    }
}

impl CompactionHasher {
    #[deprecated(note = "use `pause`")]
    #[doc(hidden)]
    pub fn rest(&mut self, pause: Duration) {
        self.pause(pause);
    }
}

impl Memory {
    #[deprecated(note = "use `set_room`")]
    #[doc(hidden)]
    pub fn set_full(&self, full: bool) {
        self.set_room(if full { Room::None } else { Room::Enough });
    }
}
