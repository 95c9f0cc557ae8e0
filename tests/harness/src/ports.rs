//! Reserves ports for members that are about to start.
//!
//! If the kernel chose the port, any connection or test could take it before the member binds it.
//! So ports come from below the range that the kernel uses for connections, and a locked file
//! reserves each for the test program until it ends.

use std::fs::File;
use std::net::TcpListener;

use anyhow::{Context, Result};

/// Below 32768, where Linux begins to number connections.
const FIRST: u32 = 11_000;
const COUNT: u32 = 20_000;

/// A port on which nothing listens, and which no other test program is given while this one runs.
///
/// # Errors
/// When the folder for temporary files cannot be written, or no port is free.
pub fn free_port() -> Result<u16> {
    let folder = std::env::temp_dir().join("ferrod-test-ports");
    std::fs::create_dir_all(&folder).with_context(|| format!("create {}", folder.display()))?;
    // Programs that run at the same time look in different places first.
    let start = std::process::id().wrapping_mul(131);
    for offset in 0..COUNT {
        let port = FIRST + start.wrapping_add(offset) % COUNT;
        let Ok(file) = File::create(folder.join(port.to_string())) else {
            continue;
        };
        let is_free =
            file.try_lock().is_ok() && TcpListener::bind(("127.0.0.1", port as u16)).is_ok();
        if is_free {
            // The lock lasts as long as this program.
            std::mem::forget(file);
            return Ok(port as u16);
        }
    }
    anyhow::bail!("no port between {FIRST} and {} is free", FIRST + COUNT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_is_given_once() {
        let ports: std::collections::HashSet<_> = (0..20).map(|_| free_port().unwrap()).collect();
        assert_eq!(ports.len(), 20);
    }
}
