//! Names that earlier releases had. Programs that use them still compile, with a warning that gives
//! the current name.

use bytes::Bytes;

use crate::{ApiError, ApplyResult, Error, MemberChange, Store};

#[deprecated(note = "use `ApplyResult`")]
#[doc(hidden)]
pub type Applied = crate::ApplyResult;

#[deprecated(note = "use `StoredConfState`")]
#[doc(hidden)]
pub type ConfState = crate::StoredConfState;

impl Store {
    #[deprecated(note = "use `Store::decode` and `apply`")]
    #[doc(hidden)]
    pub fn apply_payload(&mut self, payload: Bytes) -> Result<(u64, ApplyResult), Error> {
        let entry = Store::decode(payload)?;
        Ok((entry.id, self.apply(entry)?))
    }

    #[deprecated(note = "use `check_member_change`")]
    #[doc(hidden)]
    pub fn judge_member_change(&self, change: &MemberChange) -> Result<(), ApiError> {
        self.check_member_change(change)
    }
}
