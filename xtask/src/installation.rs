//! `cargo xtask installation`: uses the last commit as a stranger would, by a git URL.

use std::path::Path;

use anyhow::Result;

use crate::install::{self, Tool};
use crate::{first_put, shell};

/// What is tried.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Way {
    /// `cargo install` gives programs that serve a put
    Programs,
    /// A program outside of the workspace serves etcd's API by `ferrod-grpc`, for the real etcdctl
    Library,
}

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
debug = false
panic = "abort"
"#;

/// Tries one way.
///
/// # Errors
/// If the result cannot be built, or does not serve a put.
pub(crate) fn run(root: &Path, way: Way) -> Result<()> {
    let url = format!("file://{}", root.display());
    let folder = tempfile::tempdir()?;
    let mut cargo = shell::cargo(folder.path());
    match way {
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
            let target = shell::target(root).join("outside");
            shell::run(cargo.arg("run").env("CARGO_TARGET_DIR", &target))?;
            install::ensure(root, Tool::Etcd)?;
            let etcdctl = install::folder(root, Tool::Etcd).join("etcdctl");
            first_put::serve_with(
                &target.join("debug/tickets"),
                &["127.0.0.1:2379"],
                &etcdctl,
                None,
            )
        }
    }
}
