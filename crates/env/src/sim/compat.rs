//! Names that earlier releases had. Programs that use them still compile, with a warning that gives
//! the current name.

#[deprecated(note = "use `FaultEffect`")]
#[doc(hidden)]
pub type Effect = crate::sim::FaultEffect;

#[deprecated(note = "use `DiskFault`")]
#[doc(hidden)]
pub type Fault = crate::sim::DiskFault;

#[deprecated(note = "use `DiskCall`")]
#[doc(hidden)]
pub type Op = crate::sim::DiskCall;
