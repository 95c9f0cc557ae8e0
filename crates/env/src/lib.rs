//! The outside world as traits: a clock, a disk, randomness.
//!
//! Code that needs the time or files takes an `Arc<dyn Clock>` or an `Arc<dyn Disk>`, and never
//! calls the operating system itself. So the same code runs in production and in a simulation that
//! stops the time, cuts the power at any call, and damages unsynced data. Start reading at
//! [`Disk`].
//!
//! ```
//! use ferrod_env::{Disk, OpenMode, RealDisk};
//! # fn main() -> std::io::Result<()> {
//! # let scratch = tempfile::tempdir()?;
//! # let dir = scratch.path();
//! let disk = RealDisk;
//! let file = disk.open(&dir.join("greeting"), OpenMode::CreateNew)?;
//! file.write_all_at(b"hello", 0)?;
//! file.sync_all()?; // the bytes are durable,
//! disk.sync_dir(dir)?; // and now the name is too.
//! assert_eq!(disk.list(dir)?, ["greeting"]);
//! # Ok(())
//! # }
//! ```
//!
//! [`files`] and [`process`] hide what operating systems do differently, and do it in a plain way
//! where only Linux has a call for it.
//!
//! Feature `sim` adds the `sim` module: stepped and drifting clocks, a disk with separate volatile
//! and durable images, a network that loses, repeats and delays.

#[cfg(feature = "background")]
pub mod background;
#[cfg(feature = "background")]
#[doc(hidden)]
pub mod beat;
mod clock;
mod compat;
mod disk;
pub mod files;
mod mutants;
pub mod process;
mod random;
mod real_clock;
mod real_disk;
mod real_random;
#[cfg(feature = "sim")]
pub mod sim;
#[cfg(feature = "background")]
#[doc(hidden)]
pub mod steps;

pub use clock::Clock;
pub use compat::*;
pub use disk::{Disk, DiskFile, OpenMode, is_out_of_space};
#[cfg(feature = "mutants")]
pub use mutants::activate;
pub use mutants::{Mutant, mutated};
pub use random::Random;
pub use real_clock::RealClock;
pub use real_disk::RealDisk;
pub use real_random::RealRandom;
