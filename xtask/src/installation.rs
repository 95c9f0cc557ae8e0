//! `cargo xtask installation`: uses the last commit as a stranger would, by a git URL.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::deps::UNPUBLISHED;
use crate::install;
use crate::{first_put, shell};

/// What is tried.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Way {
    /// `cargo install` gives programs that serve a put
    Programs,
    /// A program outside of the workspace serves etcd's API by `ferrod-grpc`, for the real etcdctl
    Library,
    /// Each crate compiles from what `cargo publish` would upload
    Crates,
}

/// Variables with which a release build shows the same faults of a recipe, much sooner.
pub(crate) const UNOPTIMISED: [(&str, &str); 2] = [
    ("CARGO_PROFILE_RELEASE_OPT_LEVEL", "0"),
    ("CARGO_PROFILE_RELEASE_LTO", "off"),
];

const MANIFEST: &str = r#"[package]
name = "tickets"
edition = "2024"

[workspace]

[dependencies]
ferrod-config = { git = "URL" }
ferrod-grpc = { git = "URL" }
ferrod-proto = { git = "URL" }
ferrod-server = { git = "URL" }
tempfile = "3"
tokio = { version = "1", features = ["macros", "rt", "signal"] }
tonic = "0.14"
tonic-prost = "0.14"
tower = { version = "0.5", features = ["util"] }

[profile.dev]
panic = "abort"
"#;

/// Cargo for packages outside of the workspace, which share what they compile.
pub(crate) fn cargo_outside(root: &Path, package: &Path) -> Command {
    let mut cargo = shell::cargo(package);
    cargo.env("CARGO_TARGET_DIR", shell::target(root).join("outside"));
    cargo.envs([
        ("CARGO_PROFILE_DEV_DEBUG", "false"),
        ("CARGO_INCREMENTAL", "0"),
    ]);
    cargo
}

/// Tries one way.
///
/// # Errors
/// If the result cannot be built, or does not serve a put.
pub(crate) fn run(root: &Path, way: Way, variables: &[(&str, &str)]) -> Result<()> {
    let url = format!("file://{}", root.display());
    let folder = tempfile::tempdir()?;
    let mut cargo = cargo_outside(root, folder.path());
    cargo.envs(variables.iter().copied());
    match way {
        Way::Crates => {
            cargo
                .current_dir(root)
                .args(["package", "--workspace", "--allow-dirty"]);
            shell::run(cargo.args(UNPUBLISHED.map(|name| format!("--exclude={name}"))))
        }
        Way::Programs => {
            // In a folder that was kept, cargo would reuse our crates from an earlier commit.
            let target = tempfile::tempdir_in(shell::target(root))?;
            cargo.args(["install", "--locked", "--git", &url, "ferrod", "ferroctl"]);
            shell::run(
                cargo
                    .env("CARGO_INSTALL_ROOT", folder.path())
                    .env("CARGO_TARGET_DIR", target.path()),
            )?;
            first_put::serve(&folder.path().join("bin"), None)
        }
        Way::Library => {
            std::fs::create_dir(folder.path().join("src"))?;
            std::fs::write(
                folder.path().join("Cargo.toml"),
                MANIFEST.replace("URL", &url),
            )?;
            let example = root.join("crates/grpc/examples/tickets.rs");
            std::fs::copy(example, folder.path().join("src/main.rs"))?;
            // Without an argument, it calls its own service.
            shell::run(cargo.arg("run"))?;
            let etcdctl = install::ensure(root, "etcd")?.join("etcdctl");
            first_put::serve_with(
                &shell::target(root).join("outside/debug/tickets"),
                &["127.0.0.1:2379"],
                &etcdctl,
                None,
            )
        }
    }
}
