//! Names that earlier releases had. Programs that use them still compile, with a warning that gives
//! the current name.

#[deprecated(note = "use `SnapshotRow`")]
#[doc(hidden)]
pub type Row = crate::SnapshotRow;
