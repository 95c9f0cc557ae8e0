//! A server as a process. Starts any program that takes etcd's flags, and can stop, kill and pause
//! it.
//!
//! [`Program`] is what several members have in common, [`Setup`] is all that one member needs, and
//! [`Member`] is its process.

use std::ffi::OsString;
use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};

use super::NetworkFaults;
use super::{free_port, without_proxy};
use crate::binaries;
use crate::clock::now;

/// The log message of a member that accepts clients. Other tools wait for the same text.
const READY: &str = "ready to serve client requests";

/// How long a start may take; a member that replays a long log needs some of it.
const START_LIMIT: Duration = Duration::from_secs(120);

/// How long a process may take to end. This is much longer than necessary.
const END_LIMIT: Duration = Duration::from_secs(60);

/// A server with etcd's flags: ferrod or etcd, with the flags and variables that all its members
/// get.
#[derive(Debug, Clone)]
pub struct Program {
    binary: PathBuf,
    flags: Vec<String>,
    variables: Vec<(String, String)>,
    launcher: Vec<OsString>,
    client_scheme: &'static str,
    peer_scheme: &'static str,
    is_behind_proxy: bool,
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

    /// The program that a suite was asked to test; ferrod if none was named.
    ///
    /// # Errors
    /// When ferrod has not been built.
    pub fn under_test(subject: Option<&Path>) -> Result<Self> {
        subject.map_or_else(Self::ferrod, |binary| Ok(Self::new(binary)))
    }

    /// The server that cargo built beside this program.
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

/// How to start one member. Everything stays the same over restarts.
#[derive(Debug, Clone)]
pub struct Setup {
    program: Program,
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

    /// Lets tests set failpoints, for which the program must have been built.
    #[must_use]
    pub fn with_failpoints(mut self) -> Self {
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

    /// Starts the member and waits until it serves.
    ///
    /// # Errors
    /// When it ends or stays silent instead; the message carries the end of its log.
    pub fn start(&self) -> Result<Member> {
        self.spawn()?.wait()
    }

    /// Starts the member without waiting: one of several serves only when others run, too.
    ///
    /// # Errors
    /// When the process cannot be started.
    pub fn spawn(&self) -> Result<Member> {
        let mut child = self
            .command()
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .with_context(|| format!("start {}", self.program.binary.display()))?;
        let stderr = child.stderr.take().context("stderr is piped")?;
        let log = std::fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(self.log_path())?;
        let (ready, copying) = follow(stderr, log);
        let setup = self.clone();
        Ok(Member {
            setup,
            child,
            ready: Some(ready),
            copying,
        })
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

/// The process of a member, which may not serve yet; dropping it kills the process.
#[derive(Debug)]
pub struct Member {
    setup: Setup,
    child: Child,
    /// Gets a message when the member serves. `None` after [`Member::wait`].
    ready: Option<Receiver<()>>,
    /// Is disconnected when the whole log has been copied.
    copying: Receiver<()>,
}

impl Member {
    /// The setup with which the member was started, and can be started again.
    pub fn setup(&self) -> &Setup {
        &self.setup
    }

    /// The process id, for `/proc`.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Waits until the member serves.
    ///
    /// # Errors
    /// When it ends or stays silent instead; the message carries the end of its log.
    pub fn wait(mut self) -> Result<Self> {
        let Some(ready) = self.ready.take() else {
            return Ok(self);
        };
        let binary = self.setup.program.binary.display();
        let log = || self.setup.log_tail(8);
        match ready.recv_timeout(START_LIMIT) {
            Ok(()) => Ok(self),
            Err(RecvTimeoutError::Disconnected) => {
                bail!("{binary} ended while starting\n{}", log())
            }
            Err(RecvTimeoutError::Timeout) => {
                bail!("{binary} did not serve within {START_LIMIT:?}\n{}", log())
            }
        }
    }

    /// Ends the process with SIGKILL, as a crash does.
    ///
    /// # Errors
    /// When the process cannot be waited for.
    pub fn kill(mut self) -> Result<()> {
        self.child.kill()?;
        self.child.wait()?;
        Ok(())
    }

    /// Sends SIGKILL and does not wait for the end.
    ///
    /// # Errors
    /// When the process cannot be signalled.
    pub fn signal_kill(&mut self) -> Result<()> {
        Ok(self.child.kill()?)
    }

    /// Ends the process with SIGTERM and waits for it.
    ///
    /// # Errors
    /// When the process cannot be signalled or waited for.
    pub fn stop(mut self) -> Result<ExitStatus> {
        self.ask_to_stop()?;
        Ok(self.child.wait()?)
    }

    /// Sends SIGTERM and does not wait.
    ///
    /// # Errors
    /// When the process cannot be signalled.
    pub fn ask_to_stop(&self) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), Signal::TERM)?)
    }

    /// Pauses the process, and waits until it does nothing any more.
    ///
    /// # Errors
    /// If it cannot be signalled, or continues to run.
    pub fn pause(&self) -> Result<()> {
        const LIMIT: Duration = Duration::from_secs(30);
        kill_process(Pid::from_child(&self.child), Signal::STOP)?;
        let deadline = now() + LIMIT;
        while !self.is_paused()? {
            ensure!(now() < deadline, "it does not pause");
            std::thread::park_timeout(Duration::from_millis(1));
        }
        Ok(())
    }

    fn is_paused(&self) -> Result<bool> {
        for task in std::fs::read_dir(format!("/proc/{}/task", self.pid()))? {
            let status = std::fs::read_to_string(task?.path().join("status"))?;
            if !status.contains("State:\tT") {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Lets a paused process continue.
    ///
    /// # Errors
    /// When the process cannot be signalled.
    pub fn resume(&self) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), Signal::CONT)?)
    }

    /// Waits a while for the process to end by itself.
    ///
    /// # Errors
    /// When it runs on.
    pub fn end(mut self) -> Result<ExitStatus> {
        let deadline = now() + END_LIMIT;
        while now() < deadline {
            if let Some(status) = self.child.try_wait()? {
                return Ok(status);
            }
            std::thread::park_timeout(Duration::from_millis(10));
        }
        bail!("it still runs\n{}", self.setup.log_tail(8))
    }

    /// Whether the process still runs.
    pub fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        // This only fails if the process has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
        // Tests read the last lines next. A launcher may have left a process that holds the pipe.
        let _ = self.copying.recv_timeout(Duration::from_secs(2));
    }
}

/// Copies the log to a file on another thread. The first receiver reports the line which means that
/// the server is ready, and the second is disconnected at the end of the log.
fn follow(
    stderr: impl std::io::Read + Send + 'static,
    mut log: std::fs::File,
) -> (Receiver<()>, Receiver<()>) {
    let (ready, ready_rx) = channel();
    let (copying, copying_rx) = channel();
    std::thread::spawn(move || {
        let _copying = copying;
        let mut ready = Some(ready);
        for line in BufReader::new(stderr).lines() {
            let Ok(line) = line else { return };
            let _ = writeln!(log, "{line}");
            if line.contains(READY)
                && let Some(ready) = ready.take()
            {
                let _ = ready.send(());
            }
        }
    });
    (ready_rx, copying_rx)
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
