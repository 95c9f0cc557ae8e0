//! Names that earlier releases had. Programs that use them still compile, with a warning that gives
//! the current name.

#[deprecated(note = "use `WriteBatch`")]
#[doc(hidden)]
pub type Batch = crate::backend::WriteBatch;

#[cfg(feature = "lmdb")]
#[deprecated(note = "use `CheckDepth`")]
#[doc(hidden)]
pub type Care = crate::backend::CheckDepth;

#[cfg(feature = "lmdb")]
#[deprecated(note = "use `RecoveredState`")]
#[doc(hidden)]
pub type Recovered = crate::backend::RecoveredState;
