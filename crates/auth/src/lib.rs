//! Users, roles and permissions on ranges of keys, with passwords and tokens, as etcd has them.
//!
//! [`AuthState`] is the replicated part: it changes only by the entries of a log, and decides what
//! a user may do. The rest belongs to one member: [`Passwords`] hashes and compares passwords, and
//! a [`TokenProvider`] knows whose token a request carries.
//!
//! ```
//! use ferrod_auth::{KeyAccess, AuthInfo, AuthState, Error, Permission};
//!
//! let mut state = AuthState::default();
//! state.add_user("root", None, false)?;
//! state.grant_role("root", "root")?;
//! state.add_user("ann", None, true)?;
//! state.add_role("reader")?;
//! let [key, range_end] = ["app/", "app0"].map(Into::into);
//! state.grant_permission("reader", Permission { kind: Permission::READ, key, range_end })?;
//! state.grant_role("ann", "reader")?;
//! state.enable()?;
//!
//! let info = AuthInfo { username: "ann".into(), revision: state.revision() };
//! let ann = state.requester(&info);
//! ann.check_keys(KeyAccess::Read, b"app/a", b"app/b")?;
//! assert_eq!(ann.check_keys(KeyAccess::Write, b"app/a", b""), Err(Error::PermissionDenied));
//! assert_eq!(ann.check_keys(KeyAccess::Read, b"app/", b"\0"), Err(Error::PermissionDenied));
//! # Ok::<(), Error>(())
//! ```
//!
//! The crate has no threads and no clock: time is an argument. Only the keys of JSON web tokens are
//! read from files.

mod auth_info;
mod compat;
mod error;
mod found_token;
mod jwt;
mod key_set;
mod password;
mod permission;
mod provider;
mod recent;
mod simple_tokens;
mod state;
mod user;

pub use auth_info::AuthInfo;
pub use error::{Error, NoRandomNumbers};
pub use found_token::FoundToken;
pub use jwt::{JwtError, JwtOptions, JwtTokens, KeyError};
pub use password::{COSTS, DEFAULT_COST, PasswordHash, Passwords};
pub use permission::{KeyAccess, Permission};
pub use provider::{TokenChange, TokenOptionsError, TokenProvider};
pub use simple_tokens::{SimpleTokens, TokenSecret};
pub use state::{AuthState, Requester};
pub use user::{ROOT, User, UserRole};
