//! A cluster whose members run in network namespaces.

use std::path::Path;

use anyhow::{Context, Result};
use ferrod_harness::{Cluster, NetworkFaults, Program};

use super::network::Network;
use super::scenario::Scenario;

/// The members and their network, which is removed after them.
pub(super) struct Testbed {
    pub(super) cluster: Cluster,
    pub(super) network: Network,
    faults: Option<NetworkFaults>,
}

impl Testbed {
    /// Starts the members for a scenario and waits until they take writes. The seed chooses among
    /// network faults. The first members run the `etcds`.
    pub(super) async fn start(
        etcds: &[Program],
        folder: &Path,
        scenario: Scenario,
        seed: u64,
    ) -> Result<Testbed> {
        let network = Network::make(scenario.members())?;
        let mut program = Program::ferrod()?;
        for flag in scenario.flags() {
            program = program.flag(*flag);
        }
        let mut cluster = Cluster::new(program, folder, scenario.members())?;
        cluster.configure(|member, setup| {
            let (namespace, address) = (network.namespace(member), network.address(member));
            let setup = setup.in_namespace(namespace, address);
            match etcds.get(member) {
                Some(etcd) => setup.program(etcd.clone()),
                None if scenario.needs_failpoints() => setup.with_failpoints(),
                None => setup,
            }
        });
        let faults = match scenario.has_network_faults() {
            true => {
                let host = network.own_address();
                Some(NetworkFaults::between(&mut cluster, &host, seed)?)
            }
            false => None,
        };
        cluster.start_all().await?;
        if !etcds.is_empty() {
            let leader = if seed % 2 == 1 {
                0
            } else {
                scenario.members() - 1
            };
            cluster.move_leader(leader).await?;
        }
        cluster.wait_writable().await?;
        Ok(Testbed {
            cluster,
            network,
            faults,
        })
    }

    /// The connections between members, in a scenario that needs their faults.
    pub(super) fn faults(&self) -> Result<&NetworkFaults> {
        let faults = self.faults.as_ref();
        faults.context("the members are connected directly")
    }
}
