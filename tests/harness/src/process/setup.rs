//! The addresses, files and command line of one member.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use anyhow::{Context, Result, ensure};

use super::Program;
use crate::{NetworkFaults, free_port, without_proxy};

/// How to start one member. Everything stays the same over restarts.
#[derive(Debug, Clone)]
pub struct Setup {
    pub(super) program: Program,
    dir: PathBuf,
    name: String,
    host: String,
    client_port: u16,
    peer_port: u16,
    /// The address that the other members use, if it differs from the one on which the member
    /// listens.
    advertised_peer_url: Option<String>,
    /// The proxy at that address, if the program has one for each member.
    proxy: Option<Arc<NetworkFaults>>,
    /// The other members of the new cluster, each as `name=url`.
    others: Vec<String>,
    /// The flags by which it finds the members, instead of `others`.
    discovery: Vec<String>,
    has_members_file: bool,
    /// The network namespace it runs in, if not that of the tests.
    namespace: Option<String>,
    /// The port on which its failpoints can be set, if it has any.
    failpoint_port: u16,
    has_failpoints: bool,
}

impl Setup {
    /// A sole member called `default` on free ports, with its data in `dir/data`.
    ///
    /// # Errors
    /// When no port is free or the folder cannot be made.
    pub fn new(program: impl Into<Program>, dir: &Path) -> Result<Self> {
        Self::named("default", program, dir)
    }

    /// Like [`Setup::new`], with another name.
    ///
    /// # Errors
    /// As [`Setup::new`].
    pub fn named(name: &str, program: impl Into<Program>, dir: &Path) -> Result<Self> {
        std::fs::create_dir_all(dir).with_context(|| format!("create {}", dir.display()))?;
        let setup = Self {
            program: program.into(),
            dir: dir.to_owned(),
            name: name.to_owned(),
            host: "127.0.0.1".to_owned(),
            client_port: free_port()?,
            peer_port: free_port()?,
            advertised_peer_url: None,
            proxy: None,
            others: Vec::new(),
            discovery: Vec::new(),
            has_members_file: false,
            namespace: None,
            failpoint_port: free_port()?,
            has_failpoints: false,
        };
        if !setup.program.is_behind_proxy {
            return Ok(setup);
        }
        let (proxy, address) =
            NetworkFaults::in_front_of(SocketAddr::new(setup.host.parse()?, setup.peer_port))?;
        Ok(Self {
            proxy: Some(Arc::new(proxy)),
            ..setup.advertise(address)
        })
    }

    /// Runs another program on the same data.
    #[must_use]
    pub fn program(mut self, program: impl Into<Program>) -> Self {
        self.program = program.into();
        self
    }

    /// Adds a flag, like [`Program::flag`].
    #[must_use]
    pub fn flag(mut self, flag: impl Into<String>) -> Self {
        self.program = self.program.flag(flag);
        self
    }

    /// Sets a variable, like [`Program::variable`].
    #[must_use]
    pub fn variable(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.program = self.program.variable(name, value);
        self
    }

    /// Starts the member through another program, like [`Program::launcher`].
    #[must_use]
    pub fn launcher(mut self, launcher: Vec<OsString>) -> Self {
        self.program = self.program.launcher(launcher);
        self
    }

    /// Tells it the other members of its new cluster, each as [`Setup::name_and_url`] gives it.
    #[must_use]
    pub fn others(mut self, others: Vec<String>) -> Self {
        self.others = others;
        self
    }

    /// Lets the member find its cluster by DNS.
    #[must_use]
    pub fn discover(mut self, domain: &str) -> Self {
        self.discovery = vec![format!("--discovery-srv={domain}")];
        self
    }

    /// Lets the member find its cluster by this token at a discovery service.
    #[must_use]
    pub fn discover_by_token(mut self, token: &str, service: &str) -> Self {
        self.discovery = vec![
            format!("--discovery-token={token}"),
            format!("--discovery-endpoints={service}"),
        ];
        self
    }

    /// Lets the member take its cluster and its advertised URLs from [`Setup::members_file`].
    #[must_use]
    pub fn with_members_file(mut self) -> Self {
        self.has_members_file = true;
        self
    }

    /// Whether it starts with `--members-file`.
    pub fn has_members_file(&self) -> bool {
        self.has_members_file
    }

    /// Its own copy of the members file.
    pub fn members_file(&self) -> PathBuf {
        self.dir.join("members.yaml")
    }

    /// Gives the member another name, and a fixed address and ports for clients and members. The
    /// test must have a network of its own.
    #[must_use]
    pub fn at(mut self, name: &str, host: String, [client, peer]: [u16; 2]) -> Self {
        (self.name, self.host) = (name.to_owned(), host);
        (self.client_port, self.peer_port) = (client, peer);
        self
    }

    /// Runs the member in a network namespace, where it has this address.
    #[must_use]
    pub fn in_namespace(mut self, namespace: String, host: String) -> Self {
        (self.namespace, self.host) = (Some(namespace), host);
        self
    }

    /// Tells the other members another address for this one, such as that of a proxy.
    #[must_use]
    pub fn advertise(mut self, address: impl std::fmt::Display) -> Self {
        self.advertised_peer_url = Some(format!("{}://{address}", self.program.peer_scheme));
        self
    }

    /// Lets tests set failpoints, by running the build that has them.
    #[must_use]
    pub fn with_failpoints(mut self) -> Self {
        let binary = crate::binaries::ferrod_with_failpoints();
        self.program.binary = binary.expect("cargo builds it before the tests");
        self.has_failpoints = true;
        self
    }

    /// The member's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The address of its ports.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The port for clients.
    pub fn client_port(&self) -> u16 {
        self.client_port
    }

    /// The port for the other members.
    pub fn peer_port(&self) -> u16 {
        self.peer_port
    }

    /// Where clients connect.
    pub fn endpoint(&self) -> String {
        let scheme = self.program.client_scheme;
        format!("{scheme}://{}:{}", self.host, self.client_port)
    }

    /// Where it listens for the other members.
    pub fn peer_url(&self) -> String {
        let scheme = self.program.peer_scheme;
        format!("{scheme}://{}:{}", self.host, self.peer_port)
    }

    /// The member as `--initial-cluster` lists it.
    pub fn name_and_url(&self) -> String {
        format!("{}={}", self.name, self.advertised_url())
    }

    /// Where the other members reach it.
    pub fn advertised_url(&self) -> String {
        self.advertised_peer_url
            .clone()
            .unwrap_or_else(|| self.peer_url())
    }

    /// Resets the connections that the others have opened to it, if it is behind a proxy.
    pub fn reset_connections(&self) {
        self.proxy.iter().for_each(|proxy| proxy.break_all());
    }

    /// All members of the new cluster, as `--initial-cluster` has them.
    pub fn initial_cluster(&self) -> String {
        let mut all = self.others.clone();
        all.push(self.name_and_url());
        all.sort();
        all.join(",")
    }

    /// The data directory.
    pub fn data_dir(&self) -> PathBuf {
        self.dir.join("data")
    }

    /// Everything that the member has printed, over all starts.
    pub fn log_path(&self) -> PathBuf {
        self.dir.join("member.log")
    }

    /// The command that starts the member, for tests that expect it to fail.
    pub fn command(&self) -> Command {
        let program = &self.program;
        let mut words: Vec<OsString> = Vec::new();
        if let Some(namespace) = &self.namespace {
            words.extend(["ip", "netns", "exec", namespace].map(OsString::from));
        }
        words.extend(program.launcher.iter().cloned());
        words.push(program.binary.clone().into());
        let mut command = Command::new(&words[0]);
        let (client, peer) = (self.endpoint(), self.peer_url());
        let failpoints = format!("{}:{}", self.host, self.failpoint_port);
        let failpoints = self.has_failpoints.then_some(("GOFAIL_HTTP", failpoints));
        without_proxy(&mut command)
            .args(&words[1..])
            .arg(format!("--name={}", self.name))
            .arg(format!("--data-dir={}", self.data_dir().display()))
            .arg(format!("--listen-client-urls={client}"))
            .arg(format!("--listen-peer-urls={peer}"))
            .args(self.cluster_flags())
            .args(&program.flags)
            .envs(program.variables.iter().cloned())
            .envs(failpoints)
            .stdin(Stdio::null());
        command
    }

    /// The flags that say who belongs to its cluster, and where the others reach it.
    fn cluster_flags(&self) -> Vec<String> {
        if self.has_members_file {
            return vec![format!("--members-file={}", self.members_file().display())];
        }
        let mut flags = vec![
            format!("--advertise-client-urls={}", self.endpoint()),
            format!("--initial-advertise-peer-urls={}", self.advertised_url()),
        ];
        match self.discovery.as_slice() {
            [] => flags.push(format!("--initial-cluster={}", self.initial_cluster())),
            discovery => flags.extend_from_slice(discovery),
        }
        flags
    }

    /// Everything that the member has printed so far.
    pub fn log(&self) -> String {
        std::fs::read_to_string(self.log_path()).unwrap_or_default()
    }

    /// The last `lines` lines of the log, or as many from its last panic on.
    pub fn log_tail(&self, lines: usize) -> String {
        let log = self.log();
        let all: Vec<&str> = log.lines().collect();
        let panic = all.iter().rposition(|line| line.contains("panic"));
        let first = panic.unwrap_or(all.len().saturating_sub(lines));
        let tail = all[first..].iter().take(lines).copied();
        tail.collect::<Vec<_>>().join("\n")
    }

    /// Sets a failpoint of the running member, such as `walBeforeSync` to `sleep(1000)` or `off`.
    ///
    /// # Errors
    /// If it does not run, or does not have the failpoint.
    pub async fn set_failpoint(&self, name: &str, terms: &str) -> Result<()> {
        let url = self.failpoint_url();
        let page = crate::pages::ask(&url, "PUT", &format!("/{name}"), terms.as_bytes()).await?;
        ensure!(page.status / 100 == 2, "failpoint {name}: {}", page.status);
        Ok(())
    }

    /// The names of the member's failpoints.
    ///
    /// # Errors
    /// If it does not run, or was built without failpoints.
    pub async fn failpoints(&self) -> Result<Vec<String>> {
        let list = crate::pages::get(&self.failpoint_url(), "/").await?.text();
        let names = list.lines().filter_map(|line| line.split_once('='));
        Ok(names.map(|(name, _)| name.to_owned()).collect())
    }

    fn failpoint_url(&self) -> String {
        format!("http://{}:{}", self.host, self.failpoint_port)
    }
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;

    use super::*;

    #[test]
    fn members_do_not_inherit_a_proxy() {
        let dir = tempfile::tempdir().unwrap();
        let command = Setup::new("server", dir.path()).unwrap().command();
        let removed = (OsStr::new("HTTPS_PROXY"), None);
        assert!(command.get_envs().any(|variable| variable == removed));
    }

    #[test]
    fn members_over_tls_have_such_urls_behind_a_proxy_too() {
        let dir = tempfile::tempdir().unwrap();
        let program = Program::new("server").clients_over_tls().peers_over_tls();
        let setup = Setup::new(program, dir.path()).unwrap();
        let setup = setup
            .advertise("127.0.0.1:1")
            .others(vec!["m2=https://a:2".to_owned()]);
        let command = setup.command();
        let args: Vec<_> = command.get_args().filter_map(|arg| arg.to_str()).collect();
        assert!(setup.endpoint().starts_with("https://127.0.0.1:"));
        for wanted in [
            format!("--listen-client-urls={}", setup.endpoint()),
            "--initial-advertise-peer-urls=https://127.0.0.1:1".to_owned(),
            "--initial-cluster=default=https://127.0.0.1:1,m2=https://a:2".to_owned(),
        ] {
            assert!(args.contains(&&*wanted), "{wanted} is not in {args:?}");
        }
    }
}
