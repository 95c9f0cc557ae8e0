//! What the members of a cluster have in common.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::binaries;

/// A server with etcd's flags: ferrod or etcd, with the flags and variables that all its members
/// get.
#[derive(Debug, Clone)]
pub struct Program {
    pub(super) binary: PathBuf,
    pub(super) flags: Vec<String>,
    pub(super) variables: Vec<(String, String)>,
    pub(super) launcher: Vec<OsString>,
    pub(super) client_scheme: &'static str,
    pub(super) peer_scheme: &'static str,
    pub(super) is_behind_proxy: bool,
}

impl Program {
    /// The file that is executed.
    pub fn path(&self) -> &Path {
        &self.binary
    }

    /// Any program that takes etcd's flags.
    pub fn new(binary: impl Into<PathBuf>) -> Self {
        Self {
            binary: binary.into(),
            flags: Vec::new(),
            variables: Vec::new(),
            launcher: Vec::new(),
            client_scheme: "http",
            peer_scheme: "http",
            is_behind_proxy: false,
        }
    }

    /// Another program with the same flags.
    #[must_use]
    pub fn binary(mut self, binary: impl Into<PathBuf>) -> Self {
        self.binary = binary.into();
        self
    }

    /// Gives each member a proxy of its own, by which the others reach it. It also accepts
    /// connections while the member is down, and then resets them.
    #[must_use]
    pub fn behind_proxy(mut self) -> Self {
        self.is_behind_proxy = true;
        self
    }

    /// The server under test: see [`binaries::ferrod`].
    ///
    /// # Errors
    /// When it has not been built.
    pub fn ferrod() -> Result<Self> {
        binaries::ferrod().map(Self::new)
    }

    /// The real etcd.
    ///
    /// # Errors
    /// When `cargo xtask install etcd` has not been run.
    pub fn etcd() -> Result<Self> {
        binaries::etcd("etcd").map(Self::new)
    }

    /// Adds a flag such as `--quota-backend-bytes=1000000`. If a flag is given twice, the last one
    /// counts.
    #[must_use]
    pub fn flag(mut self, flag: impl Into<String>) -> Self {
        self.flags.push(flag.into());
        self
    }

    /// Whether it has this very flag.
    pub fn has_flag(&self, flag: &str) -> bool {
        self.flags.iter().any(|given| given == flag)
    }

    /// Sets a variable of the process's environment.
    #[must_use]
    pub fn variable(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.variables.push((name.into(), value.into()));
        self
    }

    /// Sets several variables, such as those of an S3 server.
    #[must_use]
    pub fn variables(mut self, variables: impl IntoIterator<Item = (String, String)>) -> Self {
        self.variables.extend(variables);
        self
    }

    /// Adds a launcher around the present one.
    #[must_use]
    pub fn inside(mut self, launcher: impl IntoIterator<Item = OsString>) -> Self {
        self.launcher.splice(..0, launcher);
        self
    }

    /// Makes the program believe that its container has so much memory. Nothing enforces that.
    #[must_use]
    pub fn with_memory(self, bytes: u64) -> Self {
        const SCRIPT: &str = "at=/sys/fs/cgroup && mount -t tmpfs tmpfs $at && mkdir $at/memory && \
            echo $0 >$at/memory.max && echo $0 >$at/memory/memory.limit_in_bytes && exec \"$@\"";
        let bytes = bytes.to_string();
        self.inside(
            [
                "unshare",
                "--map-root-user",
                "--mount",
                "sh",
                "-c",
                SCRIPT,
                &bytes,
            ]
            .map(Into::into),
        )
    }

    /// Starts members through another program. `launcher` contains its name and arguments, which
    /// come before those of the member.
    ///
    /// The program must replace itself by the member, as `nice` does, so that the process id stays
    /// the same.
    #[must_use]
    pub fn launcher(mut self, launcher: Vec<OsString>) -> Self {
        self.launcher = launcher;
        self
    }

    /// Members serve clients over TLS. Further flags must name the certificates.
    #[must_use]
    pub fn clients_over_tls(mut self) -> Self {
        self.client_scheme = "https";
        self
    }

    /// Members reach each other over TLS. Further flags must name the certificates, or be
    /// `--peer-auto-tls`.
    #[must_use]
    pub fn peers_over_tls(mut self) -> Self {
        self.peer_scheme = "https";
        self
    }
}

impl<P: AsRef<Path> + ?Sized> From<&P> for Program {
    fn from(binary: &P) -> Self {
        Self::new(binary.as_ref())
    }
}
