//! `cargo xtask install`: installs the tools for the end-to-end suites from package registries into
//! `target/tools`.
//!
//! All versions are fixed, nothing is installed outside of `target/`, and installed tools are kept.

mod browser;
mod cargo;
mod conda;
mod etcd_client;
mod go;
mod node;
mod prometheus;
mod python;
mod released;

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::not_run::NotRun;
use crate::shell;
pub(crate) use go::ETCD_PEERS;

/// A tool for the end-to-end suites.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Tool {
    /// The real etcd, etcdctl and etcdutl, built from their published Go modules
    Etcd,
    /// etcd 3.4, with which `/v2` is compared
    #[value(name = "etcd-3.4")]
    Etcd34,
    /// etcd 3.5, whose data ferrod takes over
    #[value(name = "etcd-3.5")]
    Etcd35,
    /// etcd 3.6, to which data return
    #[value(name = "etcd-3.6")]
    Etcd36,
    /// The oldest and the newest releases of etcd 3.6 and 3.7 that can be peers of ferrod
    EtcdPeers,
    /// The Python clients etcd3 and etcd3gw
    Python,
    /// The JavaScript clients etcd3 and node-etcd
    Node,
    /// The Go clients, as test programs
    Go,
    /// etcd's own judge of histories, from its robustness tests
    Judge,
    /// Etcd's own tests of whole processes
    Processes,
    /// The source of the Rust client etcd-client with its tests
    EtcdClient,
    /// Chromium, and what drives it in tests
    Browser,
    /// cargo-deny, which checks licences and advisories
    Deny,
    /// ShellCheck, the linter of shell scripts
    Shellcheck,
    /// Kubernetes: the API server, its controllers and the scheduler
    Kubernetes,
    /// Simulated nodes for Kubernetes
    Kwok,
    /// The manifests of Rook
    Rook,
    /// The name server CoreDNS
    Coredns,
    /// M3's cluster code, as a test program
    M3,
    /// The libraries of OpenStack that use etcd
    Openstack,
    /// Patroni, which runs PostgreSQL on several hosts
    Patroni,
    /// PostgreSQL with all its programs
    Postgresql,
    /// Helm, which renders and packs charts
    Helm,
    /// The definitions of cert-manager's objects
    CertManager,
    /// The tool of Prometheus that checks alert rules
    Prometheus,
    /// SeaweedFS, a real S3 server
    Seaweedfs,
    /// Azurite, the emulator of Azure Blob Storage
    Azurite,
    /// ferrod and ferroctl of the last release without levels, built from the history
    Released,
    /// The same of the newest release
    NewestRelease,
    /// cargo-semver-checks, which compares public interfaces
    SemverChecks,
    /// cargo-fuzz
    Fuzz,
}

/// What `cargo xtask e2e` needs. The others are for commands that install them themselves.
const ALL: [Tool; 10] = [
    Tool::Etcd,
    Tool::Etcd35,
    Tool::Python,
    Tool::Node,
    Tool::Go,
    Tool::Judge,
    Tool::Processes,
    Tool::EtcdClient,
    Tool::Browser,
    Tool::Deny,
];

const ETCD_3_4_PACKAGE: &str = "etcd=3.4.16";

/// The programs of Kubernetes that are used, and the packages that have them.
const KUBERNETES: [&str; 5] = [
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "kubeadm",
    "kubectl",
];
const KUBERNETES_PACKAGES: &str = "kubernetes-server=1.34.3 kubernetes-client=1.34.3";

/// PostgreSQL for Patroni.
const POSTGRESQL_PACKAGE: &str = "postgresql=18.6";
const HELM: &str = "kubernetes-helm=4.2.0";
const SEAWEEDFS: &str = "seaweedfs=4.18";

/// Installs `names`, or what `cargo xtask e2e` needs if there are none. If one fails, the others
/// are installed nevertheless.
///
/// # Errors
/// The last error. One that says "not run" hides no other.
pub(crate) fn run(root: &Path, names: &[Tool]) -> Result<()> {
    let names = if names.is_empty() { &ALL[..] } else { names };
    let mut result = Ok(());
    for tool in names {
        if let Err(error) = ensure(root, *tool) {
            eprintln!("{error:#}");
            if result.is_ok() || !error.is::<NotRun>() {
                result = Err(error);
            }
        }
    }
    result
}

/// Installs a tool unless it is installed already.
pub(crate) fn ensure(root: &Path, tool: Tool) -> Result<()> {
    let folder = folder(root, tool);
    match tool {
        // Go itself detects what has changed.
        Tool::Etcd => go::install_etcd(root, &folder),
        Tool::Etcd34 => once(&folder, ETCD_3_4_PACKAGE, |folder| {
            conda::install(folder, ETCD_3_4_PACKAGE)
        }),
        Tool::Etcd35 => go::install_etcd_3_5(root, &folder),
        Tool::Etcd36 => go::install_etcd_3_6(root, &folder),
        Tool::EtcdPeers => go::install_etcd_peers(root, &folder),
        Tool::Go => go::install(root, &folder),
        Tool::Judge => go::install_judge(root, &folder),
        Tool::Processes => go::install_processes(root, &folder),
        Tool::Python => once(&folder, python::CLIENT, |folder| {
            python::install(folder, python::CLIENT)
        }),
        Tool::Deny => once(&folder, python::DENY, |folder| {
            python::install(folder, python::DENY)
        }),
        Tool::Shellcheck => once(&folder, python::SHELLCHECK, |folder| {
            python::install(folder, python::SHELLCHECK)
        }),
        Tool::Node => once(&folder, node::CLIENTS, |folder| {
            node::install(folder, node::CLIENTS)
        }),
        Tool::Azurite => once(&folder, node::AZURITE, |folder| {
            node::install(folder, node::AZURITE)
        }),
        Tool::Browser => once(&folder, browser::PACKAGES, browser::install),
        Tool::EtcdClient => once(&folder, etcd_client::VERSION, |folder| {
            etcd_client::install(root, folder)
        }),
        Tool::Kubernetes => unless_in_path(&KUBERNETES, || {
            once(&folder, KUBERNETES_PACKAGES, |folder| {
                conda::install(folder, KUBERNETES_PACKAGES)
            })
        }),
        Tool::Kwok => unless_in_path(&["kwok"], || go::install_kwok(&folder)),
        Tool::Rook => once(&folder, go::ROOK, go::install_rook),
        Tool::Coredns => {
            unless_in_path(&["coredns"], || go::install_user(root, "coredns", &folder))
        }
        Tool::M3 => go::install_user(root, "m3", &folder),
        Tool::Openstack => once(&folder, python::OPENSTACK, |folder| {
            python::install(folder, python::OPENSTACK)
        }),
        Tool::Patroni => unless_in_path(&["patroni"], || {
            once(&folder, python::PATRONI, |folder| {
                python::install(folder, python::PATRONI)
            })
        }),
        // Some systems have only a few of its programs in the search path.
        Tool::Postgresql => unless_in_path(&["pg_rewind"], || {
            once(&folder, POSTGRESQL_PACKAGE, |folder| {
                conda::install(folder, POSTGRESQL_PACKAGE)
            })
        }),
        Tool::CertManager => once(&folder, go::CERT_MANAGER, go::install_cert_manager),
        Tool::Helm => once(&folder, HELM, |folder| conda::install(folder, HELM)),
        Tool::Seaweedfs => once(&folder, SEAWEEDFS, |folder| {
            conda::install_if_possible(folder, SEAWEEDFS)
        }),
        // Any version checks the rules.
        Tool::Prometheus => once(&folder, "any", prometheus::install),
        Tool::Released => once(&folder, crate::released::COMMIT, |folder| {
            released::install(root, crate::released::COMMIT, folder)
        }),
        Tool::NewestRelease => once(&folder, crate::released::NEWEST, |folder| {
            released::install(root, crate::released::NEWEST, folder)
        }),
        Tool::SemverChecks => once(&folder, cargo::SEMVER_CHECKS, |folder| {
            cargo::install(folder, cargo::SEMVER_CHECKS)
        }),
        Tool::Fuzz => once(&folder, cargo::FUZZ, |folder| {
            cargo::install(folder, cargo::FUZZ)
        }),
    }
    .with_context(|| format!("install {tool:?}"))
}

/// Runs `install` on an empty `folder`, unless `version` is installed there completely.
fn once(folder: &Path, version: &str, install: impl Fn(&Path) -> Result<()>) -> Result<()> {
    let stamp = folder.join(".complete");
    if std::fs::read_to_string(&stamp).is_ok_and(|have| have == version) {
        return Ok(());
    }
    if folder.exists() {
        std::fs::remove_dir_all(folder)?;
    }
    std::fs::create_dir_all(folder)?;
    install(folder)?;
    Ok(std::fs::write(stamp, version)?)
}

/// Runs `install` if one of these programs is not in the search path. The scenarios look there
/// first.
fn unless_in_path(programs: &[&str], install: impl FnOnce() -> Result<()>) -> Result<()> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let is_there =
        |program: &&str| std::env::split_paths(&path).any(|folder| folder.join(program).is_file());
    if programs.iter().all(is_there) {
        return Ok(());
    }
    install()
}

/// The folder of a tool.
pub(crate) fn folder(root: &Path, tool: Tool) -> PathBuf {
    shell::target(root).join("tools").join(match tool {
        Tool::Etcd => "etcd",
        Tool::Etcd34 => "etcd-3.4",
        Tool::Etcd35 => "etcd-3.5",
        Tool::Etcd36 => "etcd-3.6",
        Tool::EtcdPeers => "etcd-peers",
        Tool::Python => "python",
        Tool::Node => "node",
        Tool::Go => "go",
        Tool::Judge => "judge",
        Tool::Processes => "processes",
        Tool::EtcdClient => "etcd-client",
        Tool::Browser => "browser",
        Tool::Deny => "deny",
        Tool::Shellcheck => "shellcheck",
        Tool::Kubernetes => "kubernetes",
        Tool::Kwok => "kwok",
        Tool::Rook => "rook",
        Tool::Coredns => "coredns",
        Tool::M3 => "m3",
        Tool::Openstack => "openstack",
        Tool::Patroni => "patroni",
        Tool::Postgresql => "postgresql",
        Tool::Helm => "helm",
        Tool::CertManager => "cert-manager",
        Tool::Prometheus => "prometheus",
        Tool::Seaweedfs => "seaweedfs",
        Tool::Azurite => "azurite",
        Tool::Released => "released",
        Tool::NewestRelease => "newest-release",
        Tool::SemverChecks => "semver-checks",
        Tool::Fuzz => "fuzz",
    })
}

/// A program in the search path, or else that of a tool, which is installed if it is missing.
pub(crate) fn program(root: &Path, tool: Tool, name: &str) -> Result<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path).map(|folder| folder.join(name));
    if let Some(program) = { found }.find(|program| program.is_file()) {
        return Ok(program);
    }
    ensure(root, tool)?;
    Ok(folder(root, tool).join("bin").join(name))
}

/// The cargo-deny in the search path. If there is none, installs it.
pub(crate) fn cargo_deny(root: &Path) -> Result<PathBuf> {
    let program = PathBuf::from("cargo-deny");
    let mut version = Command::new(&program);
    if shell::output(version.arg("--version")).is_ok() {
        return Ok(program);
    }
    ensure(root, Tool::Deny).context("cargo-deny is missing, and cannot be installed")?;
    Ok(folder(root, Tool::Deny).join("bin").join(program))
}
