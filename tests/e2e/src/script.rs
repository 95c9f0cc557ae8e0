//! Runs a script of client commands against two servers, or with two clients, and compares the
//! results.
//!
//! The commands are in `tests/scripts/etcdctl.txt`. Values that must differ (ids, ports, sizes,
//! durations, versions) are replaced first. Everything else must be equal: output, errors, exit
//! code.

mod line;
mod normal;

use std::io::{BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::channel;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use ferrod_harness::proxy::Proxy;
use ferrod_harness::{Member, Setup};

use line::{Line, Names};

/// The script, as part of the program.
const SCRIPT: &str = include_str!("../../scripts/etcdctl.txt");
/// How long a command may take.
const LIMIT: Duration = Duration::from_secs(20);

/// Options of the suite.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// Shows what each command does
    #[arg(long)]
    pub verbose: bool,
    /// Does not try ferroctl on etcd
    #[arg(long)]
    pub only_on_ferrod: bool,
}

/// One client on one server.
#[derive(Debug)]
struct Stage {
    client: PathBuf,
    member: Member,
    /// Stands between the client and the member.
    proxy: Option<Proxy>,
    /// The prefix that the proxy adds to keys.
    namespace: &'static str,
    names: Names,
    _folder: tempfile::TempDir,
}

/// The result of a command.
#[derive(Debug, PartialEq, Eq)]
struct Outcome {
    stdout: String,
    stderr: String,
    code: Option<i32>,
}

/// The real etcdctl on ferrod and on etcd.
///
/// # Errors
/// When a program is missing or an outcome differs.
pub fn etcdctl_on_ferrod(options: &Options) -> Result<()> {
    let etcdctl = ferrod_harness::binaries::etcd("etcdctl")?;
    let subject = ferrod_harness::binaries::ferrod()?;
    let wanted = Stage::start(&etcdctl, &ferrod_harness::binaries::etcd("etcd")?)?;
    let got = Stage::start(&etcdctl, &subject)?;
    let chosen = |_: &Line| true;
    compare("etcdctl on ferrod", wanted, got, chosen, options.verbose)
}

/// `ferroctl` on etcd and on ferrod, and the real etcdctl on etcd.
///
/// # Errors
/// When a program is missing or an outcome differs.
pub fn ferroctl_on_both(options: &Options) -> Result<()> {
    let (etcd, etcdctl) = (
        ferrod_harness::binaries::etcd("etcd")?,
        ferrod_harness::binaries::etcd("etcdctl")?,
    );
    let subject = ferrod_harness::binaries::ferroctl()?;
    // Under this name it says what etcdctl says of itself.
    let folder = tempfile::tempdir()?;
    let named = folder.path().join("etcdctl");
    std::os::unix::fs::symlink(std::path::absolute(subject)?, &named)?;
    let ferrod = ferrod_harness::binaries::ferrod()?;
    let on_etcd = (!options.only_on_ferrod).then_some(("ferroctl on etcd", &etcd));
    for (what, server) in on_etcd.into_iter().chain([("ferroctl on ferrod", &ferrod)]) {
        let wanted = Stage::start(&etcdctl, &etcd)?;
        let got = Stage::start(&named, server)?;
        let chosen = |line: &Line| !line.only_etcdctl;
        compare(what, wanted, got, chosen, options.verbose)?;
    }
    Ok(())
}

/// Commands about members or the whole key space, which a proxy with a namespace answers otherwise.
const NOT_CONFINED: [&str; 8] = [
    "alarm",
    "check",
    "defrag",
    "endpoint",
    "make-mirror",
    "member",
    "move-leader",
    "snapshot",
];

/// The real etcdctl on etcd, once directly and once through ferrod's gRPC proxy with a namespace.
///
/// # Errors
/// When a program is missing or an outcome differs.
pub fn etcdctl_through_proxy(ferrod: &Path) -> Result<()> {
    let (etcd, etcdctl) = (
        ferrod_harness::binaries::etcd("etcd")?,
        ferrod_harness::binaries::etcd("etcdctl")?,
    );
    let wanted = Stage::start(&etcdctl, &etcd)?;
    let mut got = Stage::start(&etcdctl, &etcd)?;
    let members = [got.member.setup().endpoint()];
    got.namespace = "confined/";
    let flag = format!("--namespace={}", got.namespace);
    got.proxy = Some(Proxy::start(ferrod, "grpc-proxy", &members, &[&flag])?);
    let is_confined = |line: &Line| {
        let command = line.args.iter().find(|word| !word.starts_with('-'));
        command.is_some_and(|command| !NOT_CONFINED.contains(&command.as_str()))
    };
    compare("etcdctl through a proxy", wanted, got, is_confined, false)
}

fn compare(
    what: &str,
    mut wanted: Stage,
    mut got: Stage,
    chosen: impl Fn(&Line) -> bool,
    verbose: bool,
) -> Result<()> {
    let lines = line::parse(SCRIPT)?;
    let (mut passed, mut failed) = (0, 0);
    for line in lines.iter().filter(|line| chosen(line)) {
        let (wanted, got) = (wanted.run(line)?, got.run(line)?);
        if verbose {
            println!("{}: $ {}\n{got}\n", line.number, line.text);
        }
        if wanted == got {
            passed += 1;
        } else {
            failed += 1;
            println!(
                "{what}: line {}: $ {}\nwanted {wanted}\n   got {got}\n",
                line.number, line.text
            );
        }
    }
    println!("{what}: {passed} passed, {failed} failed");
    if failed > 0 {
        bail!("{what}: {failed} commands of scripts/etcdctl.txt differ");
    }
    Ok(())
}

impl Stage {
    fn start(client: &Path, server: &Path) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        // A login must fit into the default dial timeout, also on a busy machine.
        let setup = Setup::new(server, folder.path())?.flag("--bcrypt-cost=4");
        let member = setup.start()?;
        let client = client.to_owned();
        Ok(Self {
            client,
            member,
            proxy: None,
            namespace: "",
            names: Names::default(),
            _folder: folder,
        })
    }

    fn endpoint(&self) -> String {
        let proxy = self.proxy.as_ref().map(Proxy::endpoint);
        proxy.unwrap_or_else(|| self.member.setup().endpoint())
    }

    fn run(&mut self, line: &Line) -> Result<Outcome> {
        let args = self.names.fill(&line.args).into_iter();
        let mut child = Command::new(&self.client)
            .args(args.map(|arg| arg.replace("{namespace}", self.namespace)))
            .arg(format!("--endpoints={}", self.endpoint()))
            .env("ETCDCTL_API", "3")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .with_context(|| format!("start {}", self.client.display()))?;
        let mut stdin = child.stdin.take().context("stdin is piped")?;
        // A command that does not read may be gone already.
        let _ = stdin.write_all(line.stdin.as_bytes());
        drop(stdin);
        let (stdout, stderr, code) = collect(child, line.lines_max)?;
        if let Some(name) = line.catches {
            self.names.catch(name, &stdout);
        }
        Ok(Outcome {
            stdout: self.names.hide(&normal::normal(&stdout)),
            stderr: normal::normal(&without_logs(&stderr)),
            code,
        })
    }
}

/// Reads what a command prints until it ends, has printed enough, or takes too long.
fn collect(mut child: Child, lines_max: Option<usize>) -> Result<(String, String, Option<i32>)> {
    let stdout = child.stdout.take().context("stdout is piped")?;
    let mut stderr = child.stderr.take().context("stderr is piped")?;
    let errors = std::thread::spawn(move || {
        let mut text = String::new();
        let _ = stderr.read_to_string(&mut text);
        text
    });
    let (lines, lines_rx) = channel();
    std::thread::spawn(move || {
        for line in BufReader::new(stdout).lines().map_while(Result::ok) {
            if lines.send(line).is_err() {
                return;
            }
        }
    });
    let (mut text, mut count, mut cut) = (String::new(), 0, false);
    while let Ok(line) = lines_rx.recv_timeout(LIMIT) {
        text.push_str(&line);
        text.push('\n');
        count += 1;
        if lines_max == Some(count) {
            cut = true;
            break;
        }
    }
    if cut || (lines_max.is_some() && child.try_wait()?.is_none()) {
        child.kill()?;
    }
    let code = child.wait()?.code();
    let errors = errors.join().unwrap_or_default();
    Ok((text, errors, code))
}

/// Etcd's client logs its retries beside the message for people, and calls `stty` even if there is
/// no terminal.
fn without_logs(stderr: &str) -> String {
    let kept = stderr
        .lines()
        .filter(|line| !line.starts_with("{\"level\"") && !line.starts_with("stty: "));
    kept.map(|line| format!("{line}\n")).collect()
}

impl std::fmt::Display for Outcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "exit code {:?}", self.code)?;
        for (mark, text) in [("  > ", &self.stdout), ("  ! ", &self.stderr)] {
            for line in text.lines() {
                write!(f, "\n{mark}{line}")?;
            }
        }
        Ok(())
    }
}
