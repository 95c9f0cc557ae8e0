//! Clients that send a server name which is no DNS name.

use std::process::Command;

use anyhow::Result;
use ferrod_harness::binaries;
use ferrod_harness::certificates::Certificates;
use ferrod_harness::go;

use super::setup;

/// Go's client is served with a port or a wildcard in the name: with TLS 1.2 and 1.3, with its own
/// certificate, after a second hello, and in a resumed session.
///
/// # Errors
/// If a handshake fails.
pub fn server_names() -> Result<()> {
    let Certificates { folder, files, .. } = Certificates::new()?;
    let mut client = Command::new(go::build(folder.path())?);
    let setup = setup(&binaries::ferrod()?, folder.path(), &files)?;
    let member = setup.start()?;
    let address = format!("127.0.0.1:{}", setup.client_port());
    client.args(["server-names", &address]);
    go::output(client.args([&files.client.cert, &files.client.key]))?;
    member.stop()?;
    println!("all server names are served");
    Ok(())
}
