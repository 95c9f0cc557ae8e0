//! A folder with a fresh Debian and what Rust's slim image adds to it: a C compiler and rustup.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::not_run::NotRun;
use crate::shell;

/// The packages of the image.
const PACKAGES: &str = "--include=ca-certificates,gcc,libc6-dev";

/// The variables of the image.
const VARIABLES: [(&str, &str); 4] = [
    ("HOME", "/root"),
    ("RUSTUP_HOME", "/usr/local/rustup"),
    ("CARGO_HOME", "/usr/local/cargo"),
    (
        "PATH",
        "/usr/local/cargo/bin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    ),
];

/// Files and variables by which this machine reaches the registries of packages.
const NETWORK_FILES: [&str; 2] = ["/etc/hosts", "/etc/ssl/certs/ca-certificates.crt"];
const NETWORK_VARIABLES: [&str; 3] = ["http_proxy", "https_proxy", "no_proxy"];

/// The folder.
pub(super) struct DebianRoot(PathBuf);

impl DebianRoot {
    /// Installs this release of Debian in `folder`, in place of what it had.
    pub(super) fn create(folder: &Path, release: &str) -> Result<DebianRoot> {
        shell::output(isolated().args(["debootstrap", "--version"])).context(NotRun::because(
            "a Debian root needs debootstrap, and the rights of root",
        ))?;
        if folder.exists() {
            std::fs::remove_dir_all(folder)?;
        }
        let mut install = isolated();
        install.args(["debootstrap", "--variant=minbase", PACKAGES, release]);
        shell::run(install.arg(folder))?;
        let root = DebianRoot(folder.to_owned());
        for file in NETWORK_FILES.into_iter().filter(|f| Path::new(f).exists()) {
            std::fs::copy(file, root.path(file))?;
        }
        root.add_rust()?;
        Ok(root)
    }

    /// Where a path within the root is on this machine.
    pub(super) fn path(&self, within: &str) -> PathBuf {
        self.0.join(within.trim_start_matches('/'))
    }

    /// Runs a line of the shell within the root.
    pub(super) fn shell(&self, working_dir: &str, line: &str) -> Command {
        let network = std::env::vars_os();
        let network = network.filter(|(name, _)| NETWORK_VARIABLES.iter().any(|n| name == n));
        let mut shell = isolated();
        shell.env_clear().envs(VARIABLES).envs(network);
        shell.args(["--mount-proc", "--root"]).arg(&self.0);
        shell.args(["--wd", working_dir, "/bin/sh", "-c", line]);
        shell
    }

    /// Copies rustup and the toolchain of this machine.
    fn add_rust(&self) -> Result<()> {
        let sysroot = shell::output(Command::new("rustc").args(["--print", "sysroot"]))?;
        let sysroot = Path::new(sysroot.trim());
        let name = sysroot.file_name().context("the toolchain has a name")?;
        let toolchain = self.path("/usr/local/rustup/toolchains").join(name);
        std::fs::create_dir_all(&toolchain)?;
        let parts = ["bin", "lib"].map(|part| sysroot.join(part));
        shell::run(
            Command::new("cp")
                .arg("--archive")
                .args(parts)
                .arg(toolchain),
        )?;
        let rustup = shell::output(Command::new("sh").args(["-c", "command -v rustup"]))
            .context(NotRun::because("the stage needs rustup"))?;
        let bin = self.path("/usr/local/cargo/bin");
        std::fs::create_dir_all(&bin)?;
        std::fs::copy(rustup.trim(), bin.join("rustup"))?;
        for program in ["cargo", "rustc"] {
            std::fs::hard_link(bin.join("rustup"), bin.join(program))?;
        }
        shell::run(&mut self.shell("/", &format!("rustup default {}", name.display())))
    }
}

/// Runs a program whose mounts and processes end with it.
fn isolated() -> Command {
    let mut unshare = Command::new("unshare");
    unshare.args(["--mount", "--pid", "--kill-child"]);
    unshare
}
