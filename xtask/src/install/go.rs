//! Tools that are written in Go, built with the module versions in each `go.sum`: the real etcd
//! (`tests/go/etcd`) and its versions 3.5 and 3.6 (`tests/go/etcd-3.5`, `tests/go/etcd-3.6`, `tests/go/etcd-peers`), small
//! test programs for the Go clients (`tests/go`, `tests/go/directories`), etcd's checker of
//! histories (`tests/go/judge`), etcd's end-to-end tests (`tests/go/processes`), and software that
//! uses etcd (`tests/go/coredns`, `tests/go/m3`).

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

use crate::shell;

/// The module of etcd's own tests.
const ETCD_TESTS: &str = "go.etcd.io/etcd/tests/v3";

/// The program that simulates nodes, with its version.
pub(super) const KWOK: &str = "sigs.k8s.io/kwok/cmd/kwok@v0.8.0";

/// The module of Rook, with its version.
pub(super) const ROOK: &str = "github.com/rook/rook@v1.18.5";

/// The module of cert-manager, with its version.
pub(super) const CERT_MANAGER: &str = "github.com/cert-manager/cert-manager@v1.19.1";

/// Builds the server of the etcd in `source` into `folder`, and these other programs.
pub(super) fn install_etcd(source: &Path, folder: &Path, others: &[&str]) -> Result<()> {
    build(source, &folder.join("etcd"), "go.etcd.io/etcd/server/v3")?;
    for program in others {
        let package = format!("go.etcd.io/etcd/{program}/v3");
        build(source, &folder.join(program), &package)?;
    }
    Ok(())
}

/// Builds the test programs into `folder`: for clientv3, and for the client of the v2 API.
pub(super) fn install_clients(root: &Path, folder: &Path) -> Result<()> {
    let source = root.join("tests/go");
    build(&source, &folder.join("client"), ".")?;
    shell::run(shell::command("go", &source).args(["vet", "-trimpath", "./user"]))?;
    build(&source, &folder.join("user"), "./user")?;
    let source = root.join("tests/go/directories");
    build(&source, &folder.join("directories"), ".")
}

/// Compiles etcd's end-to-end tests into `folder`, and copies the certificates that they need.
pub(super) fn install_processes(source: &Path, folder: &Path) -> Result<()> {
    for package in ["common", "e2e"] {
        shell::run(
            Command::new("go")
                .current_dir(source)
                .args([
                    "test",
                    "-c",
                    "-mod=readonly",
                    "-trimpath",
                    "-tags=e2e",
                    "-o",
                ])
                .arg(folder.join(package))
                .arg(format!("{ETCD_TESTS}/{package}")),
        )?;
    }
    if folder.join("fixtures").exists() {
        return Ok(());
    }
    let module = shell::output(
        Command::new("go")
            .current_dir(source)
            .args(["list", "-m", "-f", "{{.Dir}}", ETCD_TESTS]),
    )?;
    let fixtures = Path::new(module.trim()).join("fixtures");
    shell::run(Command::new("cp").arg("-R").arg(fixtures).arg(folder))
}

/// Builds a published program into `folder/bin`.
pub(super) fn install(folder: &Path, package: &str) -> Result<()> {
    shell::run(
        Command::new("go")
            .args(["install", "-trimpath", "-ldflags=-s -w", package])
            .env("GOBIN", std::path::absolute(folder.join("bin"))?),
    )
}

/// Copies Rook's manifests into `folder`. They are a part of its module.
pub(super) fn install_rook(folder: &Path, module: &str) -> Result<()> {
    let names = [
        "crds.yaml",
        "common.yaml",
        "csi-operator.yaml",
        "operator.yaml",
        "cluster.yaml",
    ];
    copy_files(module, "deploy/examples", &names, folder)
}

/// Copies the definitions of certificates and their issuers into `folder`.
pub(super) fn install_cert_manager(folder: &Path, module: &str) -> Result<()> {
    let names = [
        "cert-manager.io_certificates.yaml",
        "cert-manager.io_issuers.yaml",
    ];
    copy_files(module, "deploy/crds", &names, folder)
}

fn copy_files(module: &str, from: &str, names: &[&str], to: &Path) -> Result<()> {
    let mut download = Command::new("go");
    download.args(["mod", "download", "-json", module]);
    // Outside of our modules, none of which needs it.
    let module = shell::output(download.current_dir(to))?;
    let module: serde_json::Value = serde_json::from_str(&module)?;
    let source = module["Dir"].as_str().context("the folder of a module")?;
    for name in names {
        std::fs::write(
            to.join(name),
            std::fs::read(Path::new(source).join(from).join(name))?,
        )?;
    }
    Ok(())
}

pub(super) fn build(source: &Path, program: &Path, package: &str) -> Result<()> {
    shell::run(
        Command::new("go")
            .current_dir(source)
            // Without paths and symbols, like etcd's own releases.
            .args(["build", "-mod=readonly", "-trimpath", "-ldflags=-s -w"])
            // With the commit, each clone would link them again.
            .args(["-buildvcs=false", "-o"])
            .arg(program)
            .arg(package),
    )
}
