//! Clients that connect, say nothing, and keep the connection.

use std::io::{BufRead as _, BufReader, Read as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries;
use ferrod_harness::block_on;
use ferrod_harness::certificates::Certificates;
use socket2::{Domain, Socket, Type};

use super::{setup, start_load, stop_load, write_once};

/// Connections of one process, which may have only so many open files, from one address, which has
/// only so many ports.
const CONNECTIONS_EACH: usize = 10_000;

/// What a process prints when all its connections are open.
const CONNECTED: &str = "connected\n";

/// Far more clients than the member may have open files connect and say nothing. Others connect and
/// write all the same.
///
/// # Errors
/// When they cannot.
pub fn silent_clients(ferrod: &Path) -> Result<()> {
    const FILES_MAX: usize = 300;
    const SILENT: usize = 400;
    let certificates = Certificates::new()?;
    let (folder, files) = (certificates.folder.path(), &certificates.files);
    let script = format!("ulimit -n {FILES_MAX}; exec \"$0\" \"$@\"");
    let launcher = ["sh", "-c", &script].map(Into::into).to_vec();
    let setup = setup(ferrod, folder, files)?.launcher(launcher);
    let member = setup.start()?;
    let place = ("127.0.0.1", setup.client_port());
    let mut silent = Vec::new();
    for number in 1..=SILENT {
        silent.push(TcpStream::connect(place)?);
        if number % 100 == 0 {
            write_once(&setup, files).with_context(|| format!("beside {number} silent clients"))?;
        }
    }
    drop(silent);
    write_once(&setup, files)?;
    member.stop()?;
    Ok(())
}

/// The same with so many connections that several processes must open them. Others write all the
/// while, and no request fails.
pub(super) fn crowd(connections: usize) -> Result<()> {
    let certificates = Certificates::new()?;
    let (folder, files) = (certificates.folder.path(), &certificates.files);
    let setup = setup(&binaries::ferrod()?, folder, files)?;
    let member = setup.start()?;
    let server = SocketAddr::from((Ipv4Addr::LOCALHOST, setup.client_port()));
    block_on(async {
        let load = start_load(&setup.endpoint(), &files.ca, &files.client).await?;
        load.progress(50).await?;
        let mut silent = Vec::new();
        for first in (0..connections).step_by(CONNECTIONS_EACH) {
            let count = CONNECTIONS_EACH.min(connections - first);
            let process = SilentClients::start(server, silent.len(), count)?;
            silent.push(tokio::task::spawn_blocking(|| process.wait()).await??);
            let written = load.progress(50).await;
            written.with_context(|| format!("beside {} silent clients", first + count))?;
        }
        stop_load(load).await
    })
    .with_context(|| setup.log_tail(5))?;
    member.stop()?;
    Ok(())
}

/// A process that opens silent connections, and keeps them until it is dropped.
struct SilentClients(Child);

impl SilentClients {
    fn start(server: SocketAddr, number: usize, connections: usize) -> Result<SilentClients> {
        let address = Ipv4Addr::new(127, 0, 1, u8::try_from(number + 1)?);
        let process = Command::new(std::env::current_exe()?)
            .arg("tls")
            .arg(format!("--silent={connections}"))
            .arg(format!("--silent-to={server}"))
            .arg(format!("--silent-from={address}"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        Ok(SilentClients(process))
    }

    /// Waits until all connections are open.
    fn wait(mut self) -> Result<SilentClients> {
        let output = self.0.stdout.take().context("its output is piped")?;
        let mut line = String::new();
        BufReader::new(output).read_line(&mut line)?;
        ensure!(line == CONNECTED, "not all silent clients could connect");
        Ok(self)
    }
}

impl Drop for SilentClients {
    fn drop(&mut self) {
        // Fails only when the process is gone already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// What such a process does: it opens connections from an address, and keeps them until its input
/// ends.
pub(super) fn stay_silent(server: SocketAddr, from: IpAddr, connections: usize) -> Result<()> {
    let mut open = Vec::new();
    for _ in 0..connections {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.bind(&SocketAddr::from((from, 0)).into())?;
        socket.connect(&server.into())?;
        open.push(socket);
    }
    print!("{CONNECTED}");
    std::io::stdin().read_to_end(&mut Vec::new())?;
    Ok(())
}
