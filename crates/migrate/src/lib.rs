//! Data directories that are made from other data: a backup, a stopped etcd, or a stopped member.
//!
//! - [`Restore`] makes the first members of a new cluster from a backup of ferrod or etcd.
//! - [`migrate`] turns the directory of a stopped etcd into one of ferrod, with the same ids and log.
//! - [`EtcdMember`] does so for one member of a cluster that goes on, and [`to_etcd`] turns it back.
//! - [`CopiedMember`] makes a backup from the files of a stopped member.
//! - [`set_storage_version`] prepares etcd's files for another version of etcd.
//!
//! ```no_run
//! use ferrod_config::InitialCluster;
//! use ferrod_datadir::Directories;
//! use ferrod_migrate::Restore;
//!
//! let cluster = InitialCluster::parse("m1=http://10.0.0.1:2380", "token", "m1")?;
//! let dirs = Directories { data_dir: "m1.etcd".into(), wal_dir: None };
//! let restored = Restore::begin(&dirs)?.finish("backup.db", &cluster, &mut |_copied, _total| {})?;
//! println!("restored revision {}", restored.imported.revision);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod checksum;
mod error;
mod etcd_directory;
mod etcd_quota;
mod exchange;
mod ferrod_member;
mod import;
#[doc(hidden)]
pub mod internal;
mod restore;
mod scratch;
mod stopped;

pub use checksum::verify_if_present;
pub use error::Error;
pub use etcd_directory::in_place::EtcdMember;
pub use etcd_directory::storage_version::{VersionChange, set_storage_version};
pub use etcd_directory::to_etcd::{ToEtcd, to_etcd};
pub use etcd_directory::{Migrated, migrate};
pub use exchange::{ConversionProgress, ConversionStep, check_space, resume, space_needed};
pub use import::{CopyProgress, open_database, try_conversion};
pub use restore::{Restore, Restored};
pub use stopped::{CopiedMember, CopyReport};
