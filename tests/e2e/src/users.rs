//! Real software that keeps its data in etcd does its main job on a cluster of ferrod, while the
//! leader is killed.
//!
//! `cargo xtask e2e users` installs the software and starts these scenarios. Each is a file of this
//! folder, with a function `run` that fails if anything was lost.

mod chart;
mod kubernetes;
mod rook;

mod coredns;
mod documented;
mod m3;
mod openstack;
mod patroni;
mod sick_member;

use anyhow::Result;
use ferrod_harness::run_alone;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// What runs on ferrod
    pub software: Software,
    /// Simulated nodes of `kubernetes-nodes`
    #[arg(long, default_value_t = 5000)]
    pub nodes: usize,
    /// Only these states of `sick-member`
    #[arg(long, value_delimiter = ',')]
    pub only: Vec<String>,
    /// This process has a network of its own already
    #[arg(long, hide = true)]
    pub is_alone: bool,
}

/// Software with a scenario.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum Software {
    /// ferrod's own Helm chart, through the life of a cluster
    Chart,
    /// A control plane with simulated nodes
    Kubernetes,
    /// The same with a continuous backup, from which a namespace and then all members return
    KubernetesBackup,
    /// A control plane with thousands of nodes, on one member
    KubernetesNodes,
    /// Only the last step of `kubernetes`: events run away
    KubernetesRunaway,
    /// Custom resources of the storage operator Rook
    Rook,
    /// A name server whose records are keys
    Coredns,
    /// Placements and elections of a database for metrics
    M3,
    /// Locks, groups and a cache for services
    Openstack,
    /// PostgreSQL on two hosts
    Patroni,
    /// Kubernetes, Patroni and the clients for Go, Java and Rust, while one member of three cannot serve
    SickMember,
}

/// Runs the scenario of a software.
///
/// # Errors
/// If a program is missing, or something was lost.
pub fn run(options: &Options) -> Result<()> {
    match options.software {
        // The programs of Kubernetes listen on fixed ports.
        Software::Kubernetes
        | Software::KubernetesBackup
        | Software::KubernetesNodes
        | Software::KubernetesRunaway
        | Software::Rook
        | Software::SickMember
            if !options.is_alone =>
        {
            run_alone()
        }
        Software::Chart if options.is_alone => chart::serve(),
        Software::Chart => chart::run(),
        Software::Kubernetes => kubernetes::run(),
        Software::KubernetesBackup => kubernetes::run_with_backup(),
        Software::KubernetesNodes => kubernetes::run_many_nodes(options.nodes),
        Software::KubernetesRunaway => {
            kubernetes::add_addresses().and_then(|()| kubernetes::run_runaway())
        }
        Software::Rook => rook::run(),
        Software::Coredns => coredns::run(),
        Software::M3 => m3::run(),
        Software::Openstack => openstack::run(),
        Software::Patroni => patroni::run(),
        Software::SickMember => sick_member::run(&options.only),
    }
}
