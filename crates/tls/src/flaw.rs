//! Why a certificate cannot be read.

/// Why a certificate cannot be read, as the end of a sentence about it.
pub(crate) type Flaw = &'static str;
