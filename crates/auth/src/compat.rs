//! A conversion that earlier releases had, so that programs which use it still compile.

use crate::NoRandomNumbers;

/// Nothing else in this crate uses ring.
#[doc(hidden)]
impl From<ring::error::Unspecified> for NoRandomNumbers {
    fn from(_: ring::error::Unspecified) -> NoRandomNumbers {
        NoRandomNumbers
    }
}
