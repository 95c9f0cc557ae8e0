//! The data directory of a member: its layout, its lock, its owner and its formats, for the server
//! and for the tools.
//!
//! A server claims a `DataDir`. A tool locks a `StoppedMember`, or makes a `NewDataDir`. These need
//! the default feature `files`. Without it, the crate has only the names, and no dependencies.
//!
//! ```
//! use ferrod_datadir::Directories;
//!
//! let dirs = Directories { data_dir: "m1.etcd".into(), wal_dir: None };
//! assert!(dirs.wal_dir().ends_with("m1.etcd/member/wal"));
//! ```

pub mod layout;

mod directories;

pub use directories::Directories;

#[cfg(feature = "files")]
mod claim;
#[cfg(feature = "files")]
mod database;
#[cfg(feature = "files")]
mod error;
#[cfg(feature = "files")]
mod foreign;
#[cfg(feature = "files")]
#[doc(hidden)]
pub mod internal;
#[cfg(feature = "files")]
pub mod level_file;
#[cfg(feature = "files")]
mod linked;
#[cfg(feature = "files")]
mod lock;
#[cfg(feature = "files")]
mod new_data_dir;
#[cfg(feature = "files")]
mod owner;
#[cfg(feature = "files")]
mod placeholder;
#[cfg(feature = "files")]
mod restored_from;
#[cfg(feature = "files")]
mod set_aside;
#[cfg(feature = "files")]
mod state_file;
#[cfg(feature = "files")]
mod stopped;
#[cfg(feature = "files")]
mod watched;

#[cfg(feature = "files")]
pub use {
    claim::{DataDir, is_etcds, is_initialized},
    database::{finish_install, starting_point},
    error::Error,
    foreign::clear_snap_folder,
    lock::DirLock,
    new_data_dir::NewDataDir,
    state_file::{Contents, StateFile},
    stopped::{StoppedMember, meant_by, not_ours, tool_backend_options},
};
