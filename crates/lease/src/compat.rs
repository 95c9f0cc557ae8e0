//! Names that earlier releases had. Programs that use them still compile, with a warning that gives
//! the current name.

#[deprecated(note = "use `ExpiryOptions`")]
#[doc(hidden)]
pub type Pace = crate::ExpiryOptions;

#[deprecated(note = "use `CheckpointId`")]
#[doc(hidden)]
pub type Recording = crate::CheckpointId;
