//! What only connects this crate with the server. It is no promise.

pub use crate::sizes::{ENTRY_BYTES_MAX, MESSAGE_BYTES_MAX};
