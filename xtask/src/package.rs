//! `cargo xtask package`: builds the packages for users in `target/packages`, and checks them as
//! far as this machine can.
//!
//! All packages have the same programs. They are static, so they run on each Linux of their
//! architecture, in an empty container too.

mod certificates;
mod chart;
mod deb;
mod image;
mod licences;
mod monitoring;
mod profile;
mod programs;

use std::path::Path;

use anyhow::{Result, ensure};

use crate::not_run::NotRun;
use crate::shell::{self, empty_folder};
use programs::Programs;

/// What can be built.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Kind {
    /// A container image, as a file for `docker load`, `podman load` and `skopeo copy oci-archive:`
    Image,
    /// A package for Debian and Ubuntu
    Deb,
    /// The Helm chart, and the manifests in `deploy/kubernetes` as it renders them
    Chart,
}

/// The version of all packages.
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Builds the packages. `ready` is a folder with programs that were built before.
///
/// # Errors
/// If a package cannot be built, or fails a check.
pub(crate) fn run(root: &Path, kinds: &[Kind], ready: Option<&Path>, dynamic: bool) -> Result<()> {
    let folder = shell::target(root).join("packages");
    std::fs::create_dir_all(&folder)?;
    // Each preparation trains and builds the server anew.
    let needs_programs = kinds.iter().any(|kind| *kind != Kind::Chart);
    let prepared = needs_programs.then(|| Programs::prepare(root, &folder.join("programs"), ready));
    let prepared = prepared.transpose()?;
    let programs = || prepared.as_ref().expect("only the chart needs none");
    for kind in kinds {
        let package = match kind {
            Kind::Image => image::build(root, programs(), &folder)?,
            Kind::Deb => deb::build(root, programs(), &folder)?,
            Kind::Chart => chart::build(root, &folder)?,
        };
        let kilobytes = package.metadata()?.len().div_ceil(1000);
        println!("{} has {kilobytes} kB", package.display());
    }
    ensure!(
        dynamic || prepared.is_none_or(|programs| programs.are_static),
        NotRun::because("the packages were not installed: these programs are not static")
    );
    Ok(())
}

/// Builds only the programs of the packages, in `folder`.
pub(crate) fn build_programs(root: &Path, folder: &Path) -> Result<()> {
    Programs::prepare(root, folder, None).map(drop)
}

/// The time of the last commit in seconds, so that the same source gives the same files. Zero
/// outside of a repository.
fn source_time(root: &Path) -> u64 {
    let mut git = std::process::Command::new("git");
    git.current_dir(root).args(["log", "-1", "--format=%ct"]);
    let time = shell::output(&mut git).ok();
    time.and_then(|time| time.trim().parse().ok()).unwrap_or(0)
}
