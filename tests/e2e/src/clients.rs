//! Third-party clients, each on a fresh member: the Go, Python and JavaScript programs beside this
//! crate, and the tests of the Rust crate etcd-client.
//!
//! `cargo xtask install` installs them. A missing client is an error, because a suite that is
//! silently skipped proves nothing.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::{Cases, Member, Program, Setup, block_on};

use crate::directories;

/// Options of the suite.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// Only clients whose name contains one of these
    #[arg(long, value_delimiter = ',')]
    pub only: Vec<String>,
}

type Run = fn(&Path, &Member) -> Result<()>;

const CLIENTS: &[(&str, Run)] = &[
    ("go", go),
    ("python", python),
    ("etcd3gw", etcd3gw),
    ("curl", curl),
    ("node", node),
    ("etcd-client", etcd_client),
    ("curl-kv", |_, member| examples("kv.md", member)),
    ("curl-directories", |_, member| {
        examples("directories.md", member)
    }),
];

/// Tests of etcd-client that need more than one member, or a user `root` that exists already.
const FOR_OTHER_SETUPS: &[&str] = &[
    "test_auth",
    "test_auth_refresh_token",
    "test_auth_refresh_token_once_for_concurrent_calls",
    "test_cluster",
    "test_move_leader",
];

/// Tests that their authors leave out unless the server is as new as ours claims to be.
const SINCE_3_7: &[&str] = &["test_get_stream", "test_get_stream_chunked"];

/// Runs all chosen clients.
///
/// # Errors
/// When a client is missing or finds a fault.
pub fn run(options: &Options) -> Result<()> {
    let cases = Cases::only(&options.only);
    let tools = ferrod_harness::binaries::target_dir().join("tools");
    for (name, client) in CLIENTS {
        cases.run(name, || {
            let folder = tempfile::tempdir()?;
            let member = Setup::new(Program::ferrod()?, folder.path())?.start()?;
            client(&tools.join(name), &member)
        });
    }
    cases.finish()
}

fn go(tools: &Path, member: &Member) -> Result<()> {
    call(Command::new(tools.join("client")).arg(port(member)))?;
    call(Command::new(tools.join("directories")).arg(port(member)))
}

fn python(tools: &Path, member: &Member) -> Result<()> {
    let program = ferrod_harness::binaries::workspace().join("tests/python/client.py");
    call(
        Command::new(tools.join("bin/python"))
            .arg(program)
            .arg(port(member)),
    )
}

fn etcd3gw(tools: &Path, member: &Member) -> Result<()> {
    let program = ferrod_harness::binaries::workspace().join("tests/python/etcd3gw_tests.py");
    call(
        Command::new(tools.with_file_name("python").join("bin/python"))
            .arg(program)
            .arg(port(member)),
    )
}

/// The examples in the documentation.
fn curl(_: &Path, member: &Member) -> Result<()> {
    crate::gateway::examples(&member.setup().endpoint())
}

fn node(tools: &Path, member: &Member) -> Result<()> {
    for name in ["client.js", "directories.js"] {
        // The program is run from beside the packages, where they are found.
        let program = tools.join(name);
        let source = ferrod_harness::binaries::workspace()
            .join("tests/node")
            .join(name);
        std::fs::copy(source, &program)
            .with_context(|| format!("{}: run `cargo xtask install node`", tools.display()))?;
        call(Command::new("node").arg(program).arg(port(member)))?;
    }
    Ok(())
}

/// The examples on a page of the documentation, which need the revisions of a fresh member.
fn examples(page: &str, member: &Member) -> Result<()> {
    let count = directories::run_page(page, &member.setup().endpoint())?;
    println!("{count} passed, 0 failed");
    Ok(())
}

fn etcd_client(tools: &Path, member: &Member) -> Result<()> {
    let endpoint = format!("127.0.0.1:{}", member.setup().client_port());
    let test = |filter: &[&str]| {
        let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        command
            .current_dir(tools.join("source"))
            .env("ETCD_ENDPOINT", &endpoint)
            .env("PROTOC", tools.join("protoc/bin/protoc"))
            .env("CARGO_TARGET_DIR", tools.join("target"))
            // One after the other: they share keys.
            .args(["test", "--quiet", "--tests", "--", "--test-threads=1"])
            .args(filter);
        call(&mut command)
    };
    let later: Vec<&str> = FOR_OTHER_SETUPS
        .iter()
        .flat_map(|name| ["--skip", name])
        .collect();
    test(&later)?;
    test(&[&["--ignored", "--exact"], SINCE_3_7].concat())
}

fn port(member: &Member) -> String {
    member.setup().client_port().to_string()
}

/// Runs a client to its end, or for a few minutes: building one is part of it.
fn call(command: &mut Command) -> Result<()> {
    const LIMIT: Duration = Duration::from_secs(600);
    let program = command.get_program().to_string_lossy().into_owned();
    let mut child = command.spawn().with_context(|| {
        format!("start {program}: `cargo xtask e2e clients` installs what is needed")
    })?;
    let ended = async { Ok(poll(LIMIT, async || child.try_wait().transpose()).await) };
    let ended = block_on(ended)?;
    match ended {
        Some(status) => {
            let status = status?;
            ensure!(status.success(), "{program} ended with {status}");
            Ok(())
        }
        None => {
            child.kill()?;
            bail!("{program} did not end within {LIMIT:?}")
        }
    }
}
