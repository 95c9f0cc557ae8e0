//! Names that earlier releases had. Programs that use them still compile, with a warning that gives
//! the current name.

use crate::{Event, EventBatch};

#[deprecated(note = "use `Event`")]
#[doc(hidden)]
pub type Change = crate::Event;

#[deprecated(note = "use `CreateRequest`")]
#[doc(hidden)]
pub type Create = crate::CreateRequest;

#[deprecated(note = "use `EncodedEvents`")]
#[doc(hidden)]
pub type Events = crate::EncodedEvents;

#[deprecated(note = "use `EventKind`")]
#[doc(hidden)]
pub type Kind = crate::EventKind;

#[deprecated(note = "use `HubLimits`")]
#[doc(hidden)]
pub type Limits = crate::HubLimits;

#[deprecated(note = "use `WatcherOptions`")]
#[doc(hidden)]
pub type Options = crate::WatcherOptions;

#[deprecated(note = "use `HeaderFields`")]
#[doc(hidden)]
pub type Sender = crate::HeaderFields;

#[deprecated(note = "use `HubStats`")]
#[doc(hidden)]
pub type Stats = crate::HubStats;

impl EventBatch {
    #[deprecated(note = "use `events`")]
    #[doc(hidden)]
    pub fn changes(&self) -> &[Event] {
        self.events()
    }
}
