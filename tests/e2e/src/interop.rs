//! ferroctl, the real etcdctl and the JavaScript client wait for the same locks, take part in the
//! same elections, and make the same mirrors.

#[path = "../../../crates/client/examples/auth.rs"]
#[expect(dead_code, reason = "`main` is for `cargo run --example auth`")]
mod auth;
mod manual;
mod prompts;
mod tool;

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries;
use ferrod_harness::clock::poll;
use ferrod_harness::{Member, Setup, block_on};
use rustix::process::Signal;

use tool::{PATIENCE, Running, Tool};

/// Runs both clients on etcd and on the server under test.
///
/// # Errors
/// When they do not take turns, or see different keys.
pub fn run() -> Result<()> {
    let subject = binaries::ferrod()?;
    let clients = [binaries::ferroctl()?, binaries::etcd("etcdctl")?];
    passwords(&clients)?;
    for server in [binaries::etcd("etcd")?, subject] {
        let folder = tempfile::tempdir()?;
        let member = Setup::new(&server, folder.path())?.start()?;
        for (first, second) in [(0, 1), (1, 0), (0, 0)] {
            let pair = [&clients[first], &clients[second]]
                .map(|client| Tool::new(client, &member.setup().endpoint()));
            let label = format!("{} {first}{second}", server.display());
            locks(&pair, &format!("lock{first}{second}")).context(label.clone())?;
            elections(&pair, &format!("election{first}{second}")).context(label)?;
        }
        for client in &clients {
            elections_with_javascript(client, &member).context("etcd3")?;
        }
        mirrors(&clients, &member).with_context(|| server.display().to_string())?;
        crate::locks::check(&member.setup().endpoint())?;
        manual::run("docs/locks.md", &clients[0], &member.setup().endpoint())?;
        block_on(async { Ok(auth::run(&member.setup().endpoint()).await?) })?;
        println!("{}: locks, elections and mirrors agree", server.display());
    }
    Ok(())
}

/// Both clients prompt in the same way, and show nothing of what is typed.
fn passwords([own, real]: &[PathBuf; 2]) -> Result<()> {
    // Under its own name, ferroctl also gives advice.
    let folder = tempfile::tempdir()?;
    let named = folder.path().join("etcdctl");
    std::os::unix::fs::symlink(std::path::absolute(own)?, &named)?;
    let clients = [&named, real];
    let twice = [
        "Password of alice: ",
        "Type password of alice again for confirmation: ",
    ];
    for (args, prompts) in [
        (&["user", "add", "alice"][..], &twice[..]),
        (&["user", "passwd", "alice"], &twice),
        (&["get", "key", "--user=alice"], &["Password: "]),
    ] {
        let [own, real] = clients.map(|client| {
            let shown = prompts::transcript(client, args, prompts);
            shown.with_context(|| format!("{} {args:?}", client.display()))
        });
        let (own, real) = (own?, real?);
        ensure!(own == real, "{args:?}: {own:?} instead of {real:?}");
    }
    Ok(())
}

/// The JavaScript client leads after a command line client, and before another one.
fn elections_with_javascript(client: &Path, member: &Member) -> Result<()> {
    let tools = binaries::target_dir().join("tools/node");
    // The program is run from beside the package, where it is found.
    let program = tools.join("election.js");
    std::fs::copy(
        binaries::workspace().join("tests/node/election.js"),
        &program,
    )
    .with_context(|| format!("{}: run `cargo xtask install node`", tools.display()))?;
    let client = Tool::new(client, &member.setup().endpoint());
    // The package adds the first part by itself.
    let election = "election/javascript";
    let mut first = client.start(&["elect", election, "one"])?;
    first.line()?;
    ensure!(first.line()? == "one", "the first does not lead");
    let mut node = Command::new("node");
    node.arg(program)
        .arg(member.setup().client_port().to_string())
        .args(["javascript", "two"])
        .stdout(Stdio::piped());
    let mut second = Running::start(node)?;
    wait_for_keys(&client, election, 2)?;
    let mut third = client.start(&["elect", election, "three"])?;
    wait_for_keys(&client, election, 3)?;
    ensure!(second.is_silent() && third.is_silent(), "two lead");
    ensure!(first.end(Signal::INT)? == Some(0), "the first has failed");
    ensure!(second.line()? == "two" && third.is_silent(), "out of turn");
    ensure!(second.end(Signal::INT)? == Some(0), "the second has failed");
    third.line()?;
    ensure!(third.line()? == "three", "the third does not lead");
    ensure!(third.end(Signal::INT)? == Some(0), "the third has failed");
    wait_for_keys(&client, election, 0)
}

/// The second waits until the first is interrupted.
fn locks([first, second]: &[Tool; 2], name: &str) -> Result<()> {
    let mut holder = first.start(&["lock", name])?;
    let held = holder.line()?;
    let mut waiter = second.start(&["lock", name])?;
    wait_for_keys(first, name, 2)?;
    ensure!(waiter.is_silent(), "two hold the lock {name}");
    ensure!(holder.end(Signal::INT)? == Some(0), "the holder has failed");
    let next = waiter.line()?;
    ensure!(
        held.starts_with(name) && next.starts_with(name) && held != next,
        "keys: {held} and {next}"
    );
    // A third that gives up does not disturb the others.
    let third = first.start(&["lock", name])?;
    wait_for_keys(first, name, 2)?;
    ensure!(third.end(Signal::TERM)? == Some(1), "the third has waited");
    ensure!(waiter.end(Signal::TERM)? == Some(0), "the next has failed");
    wait_for_keys(first, name, 0)
}

/// The second leads after the first, and both clients show who leads.
fn elections([first, second]: &[Tool; 2], name: &str) -> Result<()> {
    let mut observer = second.start(&["elect", "-l", name])?;
    let mut leader = first.start(&["elect", name, "one"])?;
    let mut led = [leader.line()?, leader.line()?];
    ensure!(led[1] == "one", "{led:?}");
    ensure!([observer.line()?, observer.line()?] == led, "{led:?}");
    let mut next = second.start(&["elect", name, "two"])?;
    wait_for_keys(first, name, 2)?;
    ensure!(next.is_silent(), "two lead {name}");
    ensure!(leader.end(Signal::INT)? == Some(0), "the leader has failed");
    led = [next.line()?, next.line()?];
    ensure!(led[1] == "two", "{led:?}");
    ensure!([observer.line()?, observer.line()?] == led, "{led:?}");
    ensure!(observer.end(Signal::INT)? == Some(0), "the observer failed");
    ensure!(next.end(Signal::INT)? == Some(0), "the next has failed");
    wait_for_keys(first, name, 0)
}

/// Waits until the probe gives a value.
fn wait<T>(mut probe: impl FnMut() -> Option<T>) -> Result<Option<T>> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    Ok(runtime.block_on(poll(PATIENCE, async || probe())))
}

/// Waits until so many sessions are in the queue.
fn wait_for_keys(client: &Tool, name: &str, wanted: usize) -> Result<()> {
    let prefix = format!("{name}/");
    let count = || {
        let keys = client
            .output(&["get", "--prefix", "--keys-only", &prefix])
            .ok()?;
        let count = keys
            .lines()
            .filter(|line| line.starts_with(&prefix))
            .count();
        (count == wanted).then_some(())
    };
    wait(count)?.with_context(|| format!("{wanted} keys for {name}"))
}

/// Each client mirrors the same keys to a prefix of its own, first the old ones and then each
/// change.
fn mirrors(clients: &[PathBuf; 2], member: &Member) -> Result<()> {
    let endpoint = member.setup().endpoint();
    let [own, real] = clients
        .each_ref()
        .map(|client| Tool::new(client, &endpoint));
    for number in 0..20 {
        own.output(&[
            "put",
            &format!("from/{number:02}"),
            &format!("old {number}"),
        ])?;
    }
    let address = endpoint.trim_start_matches("http://").to_owned();
    let copies = [(&own, "own/"), (&real, "real/")];
    let mut running = Vec::new();
    for (client, prefix) in copies {
        let to = format!("--dest-prefix={prefix}");
        running.push(client.start(&["make-mirror", "--prefix=from/", &to, &address])?);
    }
    let copied = |prefix: &str| {
        let copy = own.output(&["get", "--prefix", prefix])?;
        anyhow::Ok(copy.replace(prefix, ""))
    };
    let agree = || {
        let wanted = copied("from/").ok()?;
        let same = |prefix| copied(prefix).is_ok_and(|copy| copy == wanted);
        (same("own/") && same("real/")).then_some(())
    };
    wait(agree)?.context("the keys have not been copied")?;
    real.output(&["put", "from/new", "value"])?;
    real.output(&["del", "from/03"])?;
    let txn = "\nput from/x 1\nput from/y 2\ndel from/04\n\n\n";
    real.output_with(&["txn"], txn)?;
    wait(agree)?.context("the changes have not been copied")?;
    ensure!(copied("own/")?.contains("new\nvalue"), "nothing was copied");
    running
        .into_iter()
        .try_for_each(|mirror| mirror.end(Signal::TERM).map(drop))
}
