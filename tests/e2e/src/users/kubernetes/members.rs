//! Members of ferrod on machines of their own, each configured as the page says.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use ferrod_client::Client;
use ferrod_harness::PATIENCE;
use ferrod_harness::binaries;
use ferrod_harness::clock::poll;
use ferrod_harness::stored_data::StoredData;

use super::at_rest;
use super::control_plane::ControlPlane;
use super::machine::Machine;
use crate::users::Daemon;

/// The files that the page tells to copy.
const CERTIFICATES: [&str; 5] = ["ca.crt", "server.crt", "server.key", "peer.crt", "peer.key"];

/// Three members. Their certificates come from the machine with the control plane.
pub(crate) struct Members {
    machines: Vec<Machine>,
    services: Vec<Option<Daemon>>,
}

impl Members {
    /// Starts the members. `settings` are the commands of the page for each machine.
    pub(super) fn start(folder: &Path, control_plane: &Machine, settings: &str) -> Result<Members> {
        let mut members = Members {
            machines: Vec::new(),
            services: Vec::new(),
        };
        for number in 1..=3 {
            let machine = Machine::new(folder.join(format!("m{number}")))?;
            for name in CERTIFICATES {
                let made = control_plane.path("/etc/kubernetes/pki/etcd").join(name);
                std::fs::copy(made, machine.path("/etc/ferrod").join(name))?;
            }
            let (first, others) = settings.split_once('\n').context("there are settings")?;
            anyhow::ensure!(first == "NAME=m1 ADDRESS=10.0.0.1", "settings: {first}");
            machine.shell(&format!(
                "NAME=m{number} ADDRESS={}\n{others}",
                address(number - 1)
            ))?;
            members.machines.push(machine);
            members.services.push(None);
            members.restart(number - 1)?;
        }
        Ok(members)
    }

    /// Starts a member that does not run, as its service does.
    pub(crate) fn restart(&mut self, member: usize) -> Result<()> {
        let machine = &self.machines[member];
        let settings = std::fs::read_to_string(machine.path("/etc/default/ferrod"))?;
        let mut ferrod = Command::new(binaries::ferrod()?);
        ferrod
            .envs(settings.lines().filter_map(|line| line.split_once('=')))
            .env("ETCD_DATA_DIR", machine.path("/var/lib/ferrod"));
        let service = Daemon::start("ferrod", &mut ferrod, machine.root())?;
        self.services[member] = Some(service);
        Ok(())
    }

    /// Kills the leader, and returns its number.
    pub(crate) async fn kill_leader(&mut self, control_plane: &ControlPlane) -> Result<usize> {
        let machine = &control_plane.machine;
        let leader = poll(PATIENCE, async || {
            for member in 0..self.machines.len() {
                let client = machine.client(&address(member)).await.ok()?;
                let status = client.status().await.ok()?;
                if status.header.is_some_and(|h| h.member_id == status.leader) {
                    return Some(member);
                }
            }
            None
        });
        let leader = leader.await.context("no member leads")?;
        self.services[leader] = None;
        Ok(leader)
    }

    /// Kills the API server, and checks that all members have the same data when nothing changes
    /// them any more. Returns the number of keys.
    pub(crate) async fn check_same_data(&self, control_plane: &mut ControlPlane) -> Result<usize> {
        control_plane.kill("kube-apiserver");
        let machine = &control_plane.machine;
        let mut clients: Vec<Client> = Vec::new();
        for member in 0..self.machines.len() {
            let connect = poll(PATIENCE, async || {
                machine.client(&address(member)).await.ok()
            });
            clients.push(connect.await.context("a member does not serve")?);
        }
        at_rest(&clients[0]).await?;
        let data = StoredData::read(&clients[0]).await?;
        data.check(&clients, 0).await?;
        Ok(data.keys())
    }
}

fn address(member: usize) -> String {
    format!("10.0.0.{}", member + 1)
}
