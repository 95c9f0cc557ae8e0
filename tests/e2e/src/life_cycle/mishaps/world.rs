//! The network, the name servers, the disks and the clocks of one play.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_harness::disk::SmallDisk;
use ferrod_harness::programs::tool;
use ferrod_harness::{Program, native};

use super::script::{Kind, Members, Script};
use crate::discovery::name_server::{NameServer, Serving};

pub(super) const CLIENT_PORT: u16 = 2379;
pub(super) const PEER_PORT: u16 = 2380;
const COLD_SYNC_MS: u32 = 150;

/// Local addresses are looked up late, so that earlier rules can close ports.
const NETWORK: &str = "ip link set lo up && ip rule add pref 100 lookup local && ip rule del pref 0 \
                       && exec \"$@\"";

/// Runs the program in its next argument with a network, mounts and processes of its own.
pub(super) fn command() -> Command {
    let mut command = Command::new("unshare");
    command.args(["--user", "--map-root-user", "--net", "--mount"]);
    command.args(["--pid", "--kill-child", "--mount-proc"]);
    command.args(["sh", "-c", NETWORK, "sh"]);
    command
}

pub(super) fn address(member: usize) -> Ipv4Addr {
    Ipv4Addr::new(127, 0, 0, 11 + member as u8)
}

pub(super) fn host_name(member: usize) -> String {
    format!("m{}.test", member + 1)
}

pub(super) fn endpoint(member: usize) -> String {
    format!("http://{}:{CLIENT_PORT}", address(member))
}

/// All that members depend on.
pub(super) struct World {
    folder: PathBuf,
    name_servers: Vec<Serving>,
    disks: BTreeMap<usize, SmallDisk>,
    with_wrong_clocks: Members,
}

impl World {
    pub(super) fn new(script: &Script, folder: &Path, data_dirs: &[PathBuf]) -> Result<World> {
        // What follows must never change the machine itself.
        ensure!(
            std::process::id() == 1,
            "a play needs namespaces of its own"
        );
        let mut world = World {
            folder: folder.to_owned(),
            name_servers: serve_names(script, folder)?,
            disks: BTreeMap::new(),
            with_wrong_clocks: script.struck_by(&[Kind::ClockAhead, Kind::ClockBehind]),
        };
        let (on_small_disks, size) = match script.has(&[Kind::LongChurn]) {
            true => (script.all(), "400m"),
            false => (script.struck_by(&[Kind::FullDisk]), "300m"),
        };
        for member in on_small_disks.iter() {
            fs::create_dir_all(&data_dirs[member])?;
            let disk = SmallDisk::mount(&data_dirs[member], size)?;
            world.disks.insert(member, disk);
        }
        if world.with_wrong_clocks.count() > 0 {
            let library = folder.join("wrong_clock.so");
            native::build("wrong_clock", &library, &["-shared", "-fPIC", "-ldl"])?;
        }
        for member in world.with_wrong_clocks.iter() {
            fs::write(world.clock_file(member), 0_i64.to_ne_bytes())?;
        }
        Ok(world)
    }

    /// Sets how late each of the two name servers answers; `None` means never.
    pub(super) fn delay_names(&self, delays: [Option<Duration>; 2]) {
        for (server, delay) in self.name_servers.iter().zip(delays) {
            server.set_delay(delay);
        }
    }

    /// Drops all packets to the peer port of a member, or lets them pass again.
    pub(super) fn set_port_closed(&self, member: usize, is_closed: bool) -> Result<()> {
        let (verb, address) = (if is_closed { "add" } else { "del" }, address(member));
        let rule = format!("rule {verb} pref 10 to {address} dport {PEER_PORT} unreachable");
        tool(Path::new("ip"), &rule.split(' ').collect::<Vec<_>>()).map(drop)
    }

    pub(super) fn disk(&self, member: usize) -> &SmallDisk {
        &self.disks[&member]
    }

    /// The launcher of a member whose syncs are slow.
    pub(super) fn slow_syncs(&self) -> Result<Vec<OsString>> {
        let path = self.folder.join("slow_sync");
        native::build("slow_sync", &path, &[])?;
        Ok(vec![path.into(), COLD_SYNC_MS.to_string().into()])
    }

    /// Lets a program read the clock of its machine. Go does not ask the C library for the time, so
    /// ferrod with a wrong clock is compared to etcd with a right one.
    pub(super) fn with_clock(&self, member: usize, program: Program) -> Program {
        let library = self.folder.join("wrong_clock.so");
        match self.with_wrong_clocks.has(member) {
            true => program
                .variable("LD_PRELOAD", library.to_string_lossy())
                .variable("WRONG_CLOCK", self.clock_file(member).to_string_lossy()),
            false => program,
        }
    }

    pub(super) fn set_clock(&self, member: usize, offset_seconds: i64) -> Result<()> {
        // The file is mapped, so it must keep its length.
        let file = fs::OpenOptions::new()
            .write(true)
            .open(self.clock_file(member))?;
        Ok(file.write_all_at(&offset_seconds.to_ne_bytes(), 0)?)
    }

    fn clock_file(&self, member: usize) -> PathBuf {
        self.folder.join(format!("clock-{member}"))
    }
}

fn serve_names(script: &Script, folder: &Path) -> Result<Vec<Serving>> {
    let addresses = [53, 54].map(|last| Ipv4Addr::new(127, 0, 0, last));
    let file = folder.join("resolv.conf");
    fs::write(
        &file,
        addresses.map(|at| format!("nameserver {at}\n")).concat(),
    )?;
    let words = ["--bind", &file.to_string_lossy(), "/etc/resolv.conf"];
    tool(Path::new("mount"), &words)?;
    let serve = |at| {
        let mut server = NameServer::bind_at(at)?;
        for member in script.machines().iter() {
            server.host_at(&host_name(member), address(member));
        }
        server.serve()
    };
    addresses.into_iter().map(serve).collect()
}
