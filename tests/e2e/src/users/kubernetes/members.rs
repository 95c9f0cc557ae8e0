//! Members of ferrod on machines of their own, each configured as the page says.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use ferrod_client::{Client, KeyRange};
use ferrod_harness::PATIENCE;
use ferrod_harness::binaries;
use ferrod_harness::clock::poll;
use ferrod_harness::stored_data::StoredData;

use super::at_rest;
use super::control_plane::ControlPlane;
use super::machine::Machine;
use crate::daemon::Daemon;

/// The files that the page tells to copy.
const CERTIFICATES: [&str; 5] = ["ca.crt", "server.crt", "server.key", "peer.crt", "peer.key"];

/// What a member runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Server {
    Ferrod,
    /// ferrod, which keeps the way back to etcd 3.6 open.
    FerrodOnTrial,
    Etcd36,
}

/// Three members. Their certificates come from the machine with the control plane.
pub(crate) struct Members {
    machines: Vec<Machine>,
    servers: [Server; 3],
    services: Vec<Option<Daemon>>,
}

impl Members {
    /// Starts the members. `settings` are the commands of the page for each machine.
    pub(super) fn start(
        folder: &Path,
        control_plane: &Machine,
        settings: &str,
        server: Server,
    ) -> Result<Members> {
        let mut members = Members {
            machines: Vec::new(),
            servers: [server; 3],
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
        let mut server = Command::new(match self.servers[member] {
            Server::Ferrod | Server::FerrodOnTrial => binaries::ferrod()?,
            Server::Etcd36 => binaries::installed("etcd-3.6", "etcd")?,
        });
        if self.servers[member] == Server::FerrodOnTrial {
            server.arg("--max-cluster-version=3.6");
        }
        server
            .envs(settings.lines().filter_map(|line| line.split_once('=')))
            .env("ETCD_DATA_DIR", machine.path("/var/lib/ferrod"));
        let service = Daemon::start("ferrod", &mut server, machine.root())?;
        self.services[member] = Some(service);
        Ok(())
    }

    /// Kills a member, starts another program on its directory, and waits until that serves.
    pub(super) async fn change(
        &mut self,
        member: usize,
        server: Server,
        control_plane: &ControlPlane,
    ) -> Result<()> {
        self.services[member] = None;
        if server == Server::Etcd36 {
            let mut back = Command::new(binaries::ferroctl()?);
            back.args(["migrate", "--to-etcd=3.6", "--data-dir"]);
            crate::program_pair::succeeds(back.arg(self.machines[member].path("/var/lib/ferrod")))?;
        }
        self.servers[member] = server;
        self.restart(member)?;
        let read = poll(PATIENCE, async || {
            let client = control_plane.machine.client(&address(member)).await.ok()?;
            client.get(KeyRange::single("any")).await.ok()
        });
        let log = || {
            self.services[member]
                .as_ref()
                .map(|service| service.log_tail(8))
        };
        read.await.with_context(|| {
            format!(
                "member {member} does not serve: {}",
                log().unwrap_or_default()
            )
        })?;
        Ok(())
    }

    /// Kills all members, and removes their data.
    pub(super) fn lose_all(&mut self) -> Result<()> {
        self.services.fill_with(|| None);
        for machine in &self.machines {
            std::fs::remove_dir_all(machine.path("/var/lib/ferrod"))?;
        }
        Ok(())
    }

    /// Runs `ferroctl backup restore` with these words on each machine, and then starts the members.
    pub(super) fn restore_all(&mut self, words: &str) -> Result<()> {
        for machine in &self.machines {
            machine.shell(&format!(
                ". /etc/default/ferrod
                ferroctl backup restore {words} --data-dir /var/lib/ferrod --name $ETCD_NAME \
                --initial-cluster $ETCD_INITIAL_CLUSTER --initial-advertise-peer-urls $ETCD_INITIAL_ADVERTISE_PEER_URLS"
            ))?;
        }
        (0..self.machines.len()).try_for_each(|member| self.restart(member))
    }

    /// A client for each member.
    pub(super) async fn clients(&self, control_plane: &ControlPlane) -> Result<Vec<Client>> {
        let mut clients = Vec::new();
        for member in 0..self.machines.len() {
            let connect = poll(PATIENCE, async || {
                control_plane.machine.client(&address(member)).await.ok()
            });
            clients.push(connect.await.context("a member does not serve")?);
        }
        Ok(clients)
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
        let clients = self.clients(control_plane).await?;
        at_rest(&clients[0]).await?;
        let data = StoredData::read(&clients[0]).await?;
        data.check(&clients, 0).await?;
        Ok(data.keys())
    }
}

fn address(member: usize) -> String {
    format!("10.0.0.{}", member + 1)
}
