//! Output formats. Each type of response implements all of them.
//!
//! All output is byte for byte that of etcdctl 3.7, which differs from 3.5 as follows:
//!
//! - tables have box-drawing borders; 3.5 has ASCII ones;
//! - `endpoint status` has sixteen columns, with storage version, bytes in use, quota and downgrade
//!   state; 3.5 has ten;
//! - `endpoint hashkv` shows the hash revision;
//! - `fields` leaves out a revision of 0; 3.5 prints it for member commands;
//! - `watch` in JSON has `CancelReason`, and `"Events":null` when there are none; 3.5 has `[]`;
//! - `-w json --hex` covers all member commands;
//! - `defrag` says how long it took;
//! - `alarm` lines have no trailing blank.

mod alarm;
mod auth;
#[cfg(feature = "offline")]
mod backup;
mod cluster;
mod directory;
mod downgrade;
mod endpoint;
mod fields;
mod findings;
mod format;
#[cfg(feature = "offline")]
mod full_backup;
#[cfg(feature = "offline")]
mod hashkv;
mod json;
mod key_value;
mod lease;
mod member;
mod member_change;
mod snapshot;
mod table;
mod txn;
mod usage;
mod watch;

pub(crate) use auth::{Done, RolePermissions, UserRoles, open_or_closed};
#[cfg(feature = "offline")]
pub(crate) use backup::BackupWindows;
pub(crate) use cluster::{ClusterOutcome, ClusterReport};
pub(crate) use directory::{Listed, size};
pub(crate) use downgrade::DowngradeStep;
pub(crate) use endpoint::{EndpointHash, EndpointHealth, EndpointStatus};
pub(crate) use findings::{Diagnosis, headline};
pub(crate) use format::{Format, Printable, Style, print};
pub(crate) use lease::{Revoked, TimeToLive};
pub(crate) use member_change::{Added, LeaderMoved, MemberDone};
pub(crate) use snapshot::SnapshotStatus;
pub(crate) use usage::{CallerRows, PrefixRows};
