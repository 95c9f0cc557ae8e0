//! Reads and writes whole bbolt database files, the format of etcd's `db` files and backups.
//!
//! [`Database`] reads a file: its buckets, and the entries of each in the order of their keys. It
//! can also check the whole file as bbolt does. Files may be damaged in any way: that gives an
//! error, or [`Database::check`] reports it. The crate knows nothing of what the buckets contain.
//!
//! ```no_run
//! use std::path::Path;
//!
//! use ferrod_bolt::Database;
//!
//! # fn main() -> Result<(), ferrod_bolt::Error> {
//! let database = Database::open(Path::new("backup.db"))?;
//! assert_eq!(database.check()?, Vec::<String>::new());
//! if let Some(bucket) = database.bucket(b"key")? {
//!     for entry in bucket.entries() {
//!         let (key, value) = entry?;
//!         println!("{} bytes at {}", value.len(), key.escape_ascii());
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! [`writer`] writes a file, and [`page`] describes the format to the byte.

mod bucket;
mod check;
mod database;
mod elements;
mod error;
mod file_bytes;
pub mod page;
mod page_numbers;
#[cfg(test)]
mod tests;
pub mod writer;

pub use bucket::{Bucket, Buckets, Entries};
pub use database::Database;
pub use error::{Error, Fault};
pub use ferrod_env::files::DropBehind;

/// Compiles the example in the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
