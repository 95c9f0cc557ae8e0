//! Creates a network bridge, and a namespace for each member, within the network of the suite.

use anyhow::{Result, ensure};
use ferrod_harness::programs::tool;

/// A network of members; dropping it takes it down.
#[derive(Debug)]
pub(super) struct Network {
    bridge: String,
    subnet: u32,
    count: usize,
}

/// Gives `ip` a place for the names of namespaces. This process must have mounts of its own.
pub(super) fn prepare() -> Result<()> {
    let users = std::fs::read_to_string("/proc/self/uid_map")?;
    ensure!(
        users.trim_end().ends_with(" 1"),
        "this is no namespace of the test"
    );
    tool("mount".as_ref(), &["-t", "tmpfs", "tmpfs", "/run"]).map(drop)
}

impl Network {
    /// Creates a bridge, and a namespace for each of `count` members. The addresses are from the
    /// range that is reserved for benchmarks and not routed.
    pub(super) fn make(count: usize) -> Result<Network> {
        let process = std::process::id();
        let network = Network {
            bridge: format!("frb{process}"),
            subnet: process % 250,
            count,
        };
        network.clean();
        network.build()?;
        Ok(network)
    }

    fn build(&self) -> Result<()> {
        let bridge = self.bridge.as_str();
        ip(&["link", "add", bridge, "type", "bridge"])?;
        ip(&[
            "addr",
            "add",
            &format!("{}/24", self.own_address()),
            "dev",
            bridge,
        ])?;
        ip(&["link", "set", bridge, "up"])?;
        for member in 0..self.count {
            let (space, outer) = (self.namespace(member), self.cable(member));
            ip(&["netns", "add", &space])?;
            ip(&[
                "link", "add", &outer, "type", "veth", "peer", "name", "eth0", "netns", &space,
            ])?;
            ip(&["link", "set", &outer, "master", bridge, "up"])?;
            let address = format!("{}/24", self.address(member));
            ip(&["-n", &space, "addr", "add", &address, "dev", "eth0"])?;
            ip(&["-n", &space, "link", "set", "eth0", "up"])?;
            ip(&["-n", &space, "link", "set", "lo", "up"])?;
        }
        Ok(())
    }

    pub(super) fn namespace(&self, member: usize) -> String {
        format!("{}-{member}", self.bridge)
    }

    pub(super) fn address(&self, member: usize) -> String {
        format!("198.18.{}.{}", self.subnet, member + 11)
    }

    /// The address of this program, which all members reach.
    pub(super) fn own_address(&self) -> String {
        format!("198.18.{}.1", self.subnet)
    }

    fn cable(&self, member: usize) -> String {
        format!("{}c{member}", self.bridge)
    }

    /// Cuts a member off from all others, in both directions.
    pub(super) fn unplug(&self, member: usize) -> Result<()> {
        ip(&["link", "set", &self.cable(member), "down"])
    }

    pub(super) fn plug(&self, member: usize) -> Result<()> {
        ip(&["link", "set", &self.cable(member), "up"])
    }

    /// Drops all packets from `from` to `to`, but not those in the other direction.
    pub(super) fn lose(&self, from: usize, to: usize) -> Result<()> {
        let (space, address) = (self.namespace(from), self.address(to));
        ip(&["-n", &space, "route", "add", "blackhole", &address])
    }

    pub(super) fn find(&self, from: usize, to: usize) -> Result<()> {
        let (space, address) = (self.namespace(from), self.address(to));
        ip(&["-n", &space, "route", "del", "blackhole", &address])
    }

    fn clean(&self) {
        // Errors are ignored, because parts may not exist.
        for member in 0..self.count {
            let _ = ip(&["link", "del", &self.cable(member)]);
            let _ = ip(&["netns", "del", &self.namespace(member)]);
        }
        let _ = ip(&["link", "del", &self.bridge]);
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        self.clean();
    }
}

fn ip(arguments: &[&str]) -> Result<()> {
    tool("ip".as_ref(), arguments).map(drop)
}
