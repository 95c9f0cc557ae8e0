//! `cargo xtask install`: installs the tools of the suites from package registries.
//!
//! Their versions are fixed, and they are kept in the user's cache for all clones. Only `system.rs`
//! installs anything elsewhere.

mod cargo;
mod conda;
mod etcd_client;
mod go;
mod java;
mod node;
mod python;
mod released;
mod system;

use std::fs::File;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};

use crate::released::RELEASES;
use crate::{cache, shell};

/// The programs of Kubernetes that are used, and the packages that have them.
const KUBERNETES: &str = "kube-apiserver kube-controller-manager kube-scheduler kubeadm kubectl";
const KUBERNETES_PACKAGES: &str = "kubernetes-server=1.34.3 kubernetes-client=1.34.3";

/// Installs a tool unless it is installed already, and returns its folder.
pub(crate) fn ensure(root: &Path, tool: &str) -> Result<PathBuf> {
    let folder = folder(root)?.join(tool);
    install(root, tool, &folder).with_context(|| format!("install {tool}"))?;
    Ok(folder)
}

fn install(root: &Path, tool: &str, folder: &Path) -> Result<()> {
    // Go itself detects what has changed.
    let source = root.join("tests/go").join(tool);
    let peer = tool
        .strip_prefix("etcd-3.")
        .map(|rest| root.join(format!("tests/go/etcd-peers/3.{rest}")));
    if let Some(source) = peer.filter(|source| source.exists()) {
        return go::install_etcd(&source, folder, &["etcdutl"]);
    }
    if let Some((_, commit)) = RELEASES.iter().find(|(name, _)| *name == tool) {
        return once(folder, commit, |folder, commit| {
            released::install(root, commit, folder)
        });
    }
    match tool {
        // The scenarios look in the search path first. Some systems have only a part of PostgreSQL there.
        "kwok" | "coredns" | "patroni" | "helm" | "shellcheck" if in_path(tool).is_some() => Ok(()),
        "deny" if in_path("cargo-deny").is_some() => Ok(()),
        "prometheus" if in_path("promtool").is_some() => Ok(()),
        "postgresql" if in_path("pg_rewind").is_some() => Ok(()),
        "kubernetes" if KUBERNETES.split(' ').all(|it| in_path(it).is_some()) => Ok(()),

        "etcd" => go::install_etcd(&source, folder, &["etcdctl", "etcdutl"]),
        "etcd-3.4" => once(folder, "etcd=3.4.16", conda::install),
        "etcd-3.5" => go::install_etcd(&source, folder, &["etcdctl"]),
        "etcd-3.6" => go::install_etcd(&source, folder, &["etcdutl"]),
        // etcd's checker of histories, and its tests of whole processes.
        "judge" => go::build(&source, &folder.join(tool), "."),
        "processes" => go::install_processes(&source, folder),

        // Clients.
        "go" => go::install_clients(root, folder),
        "java" => java::install(root, folder),
        "python" => once(folder, python::CLIENT, python::install),
        "node" => once(folder, node::CLIENTS, node::install),
        "etcd-client" => once(folder, etcd_client::VERSION, |folder, _| {
            etcd_client::install(root, folder)
        }),
        "browser" => {
            let program = std::env::var("CHROMIUM").unwrap_or("chromium".into());
            system::install(&program, "chromium")?;
            once(folder, node::BROWSER, node::install_manifest)
        }

        // Software that uses etcd, and stores for backups.
        "kubernetes" => once(folder, KUBERNETES_PACKAGES, conda::install),
        "kwok" => once(folder, go::KWOK, go::install),
        "rook" => once(folder, go::ROOK, go::install_rook),
        "cert-manager" => once(folder, go::CERT_MANAGER, go::install_cert_manager),
        "coredns" | "m3" => go::build(&source, &folder.join("bin").join(tool), "."),
        "openstack" => once(folder, python::OPENSTACK, python::install),
        "patroni" => once(folder, python::PATRONI, python::install),
        "postgresql" => once(folder, "postgresql=18.6", conda::install),
        "seaweedfs" => once(folder, "seaweedfs=4.18", conda::install),
        "azurite" => once(folder, node::AZURITE, node::install),

        // For builds and their checks.
        "deny" => once(folder, python::DENY, python::install),
        "shellcheck" => once(folder, python::SHELLCHECK, python::install),
        "helm" => once(folder, "kubernetes-helm=4.2.0", conda::install),
        "prometheus" => once(folder, "prometheus", system::unpack),
        "semver-checks" => once(folder, cargo::SEMVER_CHECKS, cargo::install),
        "fuzz" => once(folder, cargo::FUZZ, cargo::install),
        "musl" => system::install_musl(root),
        "debian" => system::install_debian_tools(),
        "root" => system::check_root(),
        _ => bail!("there is no such tool; xtask/suites.txt names those of each suite"),
    }
}

/// Runs `install` on an empty `folder`, unless `version` is installed there completely.
pub(crate) fn once(
    folder: &Path,
    version: &str,
    install: impl Fn(&Path, &str) -> Result<()>,
) -> Result<()> {
    // Another clone may be installing it.
    let lock = File::create(format!("{}.lock", folder.display()))?;
    lock.lock()?;
    let stamp = folder.join(".complete");
    if std::fs::read_to_string(&stamp).is_ok_and(|have| have == version) {
        return Ok(());
    }
    install(&shell::empty_folder(folder.to_owned())?, version)?;
    Ok(std::fs::write(stamp, version)?)
}

/// The folder of all tools. Tests find it by the link `target/tools`.
pub(crate) fn folder(root: &Path) -> Result<PathBuf> {
    let (kept, link) = (
        cache::folder(root).join("tools"),
        shell::target(root).join("tools"),
    );
    std::fs::create_dir_all(&kept)?;
    #[cfg(unix)]
    if !link.exists() {
        let _may_be_dangling = std::fs::remove_file(&link);
        std::os::unix::fs::symlink(&kept, &link)?;
    }
    Ok(link.canonicalize().unwrap_or(kept))
}

/// A program in the search path, or else that of a tool, which is installed if it is missing.
pub(crate) fn program(root: &Path, tool: &str, name: &str) -> Result<PathBuf> {
    let installed = ensure(root, tool)?.join("bin").join(name);
    Ok(in_path(name).unwrap_or(installed))
}

fn in_path(program: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    let mut places = std::env::split_paths(&path).map(|folder| folder.join(program));
    places.find(|place| place.is_file())
}
