//! `cargo xtask users`: real software that keeps its data in etcd does its main job on a cluster of
//! ferrod, while the leader is killed.
//!
//! The scenarios are in `tests/e2e/src/users/`, one file for each software. This module installs what
//! they need.

use std::path::Path;

use anyhow::{Result, bail};

use crate::install::{self, Tool};
use crate::{e2e, shell};

/// The software, and the tools that its scenario needs.
pub(crate) const SOFTWARE: &[(&str, &[Tool])] = &[
    (
        "chart",
        &[
            Tool::Kubernetes,
            Tool::Helm,
            Tool::CertManager,
            Tool::NewestRelease,
        ],
    ),
    ("kubernetes", &[Tool::Etcd36, Tool::Kubernetes, Tool::Kwok]),
    ("kubernetes-backup", &[Tool::Kubernetes, Tool::Kwok]),
    ("kubernetes-nodes", &[Tool::Kubernetes, Tool::Kwok]),
    ("rook", &[Tool::Kubernetes, Tool::Rook]),
    ("coredns", &[Tool::Coredns]),
    ("m3", &[Tool::M3]),
    ("openstack", &[Tool::Openstack]),
    ("patroni", &[Tool::Patroni, Tool::Postgresql]),
];

/// Installs and runs the software with these names, or all if there are none.
///
/// # Errors
/// If a name is unknown, a tool cannot be installed, or something was lost.
pub(crate) fn run(root: &Path, names: &[String]) -> Result<()> {
    let is_known = |name: &String| SOFTWARE.iter().any(|(known, _)| known == name);
    if let Some(unknown) = names.iter().find(|name| !is_known(name)) {
        let known: Vec<&str> = SOFTWARE.iter().map(|(name, _)| *name).collect();
        bail!("{unknown} is none of {}", known.join(", "));
    }
    shell::run(&mut e2e::build(root))?;
    for (name, tools) in SOFTWARE {
        if names.is_empty() || names.iter().any(|wanted| wanted == name) {
            install::run(root, tools)?;
            shell::run(e2e::program(root).args(["users", name]))?;
        }
    }
    Ok(())
}
