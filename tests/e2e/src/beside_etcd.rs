//! etcd that is started on the data of ferrod does no harm.

use anyhow::Result;
use ferrod_harness::Program;

use crate::upgrade;

/// Starts etcd on ferrod's directory, and on a log with the entry of a level.
///
/// # Errors
/// If it changes or serves anything that it should not.
pub fn run() -> Result<()> {
    let ferrod = Program::ferrod()?;
    let etcd = Program::etcd()?;
    upgrade::etcd::on_our_directory(&ferrod, &etcd)?;
    upgrade::etcd::beside_our_data(&ferrod, &etcd)?;
    println!("etcd stops at ferrod's directory");
    upgrade::etcd::applies_the_level_entry(&etcd)?;
    println!("etcd applies the entry that raises the level, to no effect");
    Ok(())
}
