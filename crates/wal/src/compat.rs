//! Names that earlier releases had. Programs that use them still compile, with a warning that gives
//! the current name.

#[deprecated(note = "use `WalOptions`")]
#[doc(hidden)]
pub type Options = crate::WalOptions;

#[deprecated(note = "use `WalRecovery`")]
#[doc(hidden)]
pub type Recovery = crate::WalRecovery;
