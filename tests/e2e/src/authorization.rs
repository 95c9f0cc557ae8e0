//! Tests of rights: every RPC by users with different rights, rights that change while they are
//! used, tokens, and certificates.

mod audited;
mod changing_rights;
mod guessing;
mod hashing;
mod matrix;
mod requests;
mod revoked;
mod secrets;
mod tokens;
mod tunnel;
mod without_leader;

pub use audited::audited;
pub use changing_rights::{on_one_member, on_three_members};
pub use guessing::guessing;
pub use hashing::hashing;
pub use matrix::matrix;
pub use revoked::revoked;
pub use secrets::secrets;
pub use tokens::{signed, simple};
pub use without_leader::without_leader;
