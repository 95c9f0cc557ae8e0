//! The server as real processes. This file uses nothing that only some systems have.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

#[cfg(unix)]
#[path = "members/first_start.rs"]
mod first_start;

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{LazyLock, Mutex};
use std::time::Duration;

/// A cluster gets a minute to answer.
const ATTEMPTS: u32 = 600;
const PAUSE: Duration = Duration::from_millis(100);

struct Member {
    process: Child,
    port: u16,
}

impl Drop for Member {
    /// Ends the process as a crash does.
    fn drop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}

/// Ports for clients and for the other members.
type Ports = (u16, u16);

/// A port is free whenever its member is down. So no two tests get the same, and they are below those that
/// the system hands out. All are tried at first, because a child shares open sockets for a moment.
fn free_ports<const MEMBERS: usize>() -> [Ports; MEMBERS] {
    static FREE: LazyLock<Mutex<Vec<u16>>> = LazyLock::new(|| {
        let first = 10_000 + (std::process::id() % 100) as u16 * 100;
        let is_free = |port: &u16| TcpListener::bind(("127.0.0.1", *port)).is_ok();
        Mutex::new((first..first + 100).filter(is_free).collect())
    });
    let port = || FREE.lock().unwrap().remove(0);
    [(); MEMBERS].map(|()| (port(), port()))
}

fn start(dir: &Path, ports: &[Ports], number: usize) -> Member {
    let mut command = command(dir, ports, number);
    Member {
        process: command.stderr(Stdio::null()).spawn().unwrap(),
        port: ports[number].0,
    }
}

fn command(dir: &Path, ports: &[Ports], number: usize) -> Command {
    let url = |port: u16| format!("http://127.0.0.1:{port}");
    let (client, peer) = ports[number];
    let named = |(number, (_, peer)): (usize, &Ports)| format!("m{number}={}", url(*peer));
    let cluster: Vec<String> = ports.iter().enumerate().map(named).collect();
    let name = format!("m{number}");
    let file = dir.join("members.yaml");
    let mut command = Command::new(env!("CARGO_BIN_EXE_ferrod"));
    command
        .args(
            file.exists()
                .then(|| format!("--members-file={}", file.display())),
        )
        .arg(format!("--data-dir={}", dir.join(&name).display()))
        .arg(format!("--name={name}"))
        .arg(format!("--listen-client-urls={}", url(client)))
        .arg(format!("--advertise-client-urls={}", url(client)))
        .arg(format!("--listen-peer-urls={}", url(peer)))
        .arg(format!("--initial-advertise-peer-urls={}", url(peer)))
        .arg(format!("--initial-cluster={}", cluster.join(",")));
    command
}

/// The status and the body of the response, if there is one.
fn ask(port: u16, method: &str, path: &str, value: &str) -> Option<(u16, String)> {
    let length = value.len();
    let request = format!(
        "{method} {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{value}"
    );
    let response = send(port, &request)?;
    let status = response.split(' ').nth(1)?.parse().ok()?;
    let (_, body) = response.split_once("\r\n\r\n")?;
    Some((status, body.to_owned()))
}

fn send(port: u16, request: &str) -> Option<String> {
    let mut connection = TcpStream::connect(("127.0.0.1", port)).ok()?;
    connection.write_all(request.as_bytes()).ok()?;
    let mut response = String::new();
    connection.read_to_string(&mut response).ok()?;
    Some(response)
}

/// Repeats a request until it succeeds.
fn insist(port: u16, method: &str, path: &str, value: &str) -> String {
    let mut last = None;
    for _ in 0..ATTEMPTS {
        last = ask(port, method, path, value);
        match last {
            Some((200 | 201 | 204, body)) => return body,
            _ => std::thread::park_timeout(PAUSE),
        }
    }
    panic!("{method} {path}: {last:?}");
}

fn eventually(holds: impl Fn() -> bool) {
    assert!((0..ATTEMPTS).any(|_| {
        std::thread::park_timeout(PAUSE);
        holds()
    }));
}

impl Member {
    fn insist(&self, method: &str, key: &str, value: &str) -> String {
        insist(self.port, method, &format!("/kv/{key}"), value)
    }
}

/// Writes a members file. All members that start afterwards use it.
fn list(dir: &Path, ports: &[Ports], voters: usize, numbers: &[usize]) {
    let line = |number: &usize| format!("  m{number}: http://127.0.0.1:{}\n", ports[*number].1);
    let text = format!(
        "voters: {voters}\nmembers:\n{}",
        String::from_iter(numbers.iter().map(line))
    );
    std::fs::write(dir.join("members.yaml"), text).unwrap();
}

/// covers: P-01
#[test]
fn a_killed_member_remembers_what_it_has_acknowledged() {
    let dir = tempfile::tempdir().unwrap();
    let ports = free_ports::<1>();
    let keys: Vec<String> = (0..50).map(|number| format!("key-{number}")).collect();
    let member = start(dir.path(), &ports, 0);
    for key in &keys {
        member.insist("PUT", key, &format!("value of {key}"));
    }
    drop(member);
    let member = start(dir.path(), &ports, 0);
    for key in &keys {
        assert_eq!(member.insist("GET", key, ""), format!("value of {key}"));
    }
}

#[test]
fn two_members_of_three_continue_and_the_third_catches_up() {
    let dir = tempfile::tempdir().unwrap();
    let ports = free_ports::<3>();
    let [first, second, third] = [0, 1, 2].map(|number| start(dir.path(), &ports, number));
    second.insist("PUT", "before", "1");
    assert_eq!(third.insist("GET", "before", ""), "1");
    drop(first);
    third.insist("PUT", "after", "2");
    assert_eq!(second.insist("GET", "after", ""), "2");
    let first = start(dir.path(), &ports, 0);
    drop(second);
    assert_eq!(first.insist("GET", "after", ""), "2");
}

/// covers: M-14
#[test]
fn an_interrupted_recovery_raises_the_revision_once() {
    const ORDERED: &str = "ferrod forcing 2 62644bb1\n{\n  \"revision\": null\n}";
    const RAISING: &str = "ferrod forcing 2 10168f4c\n{\n  \"revision\": 1000000002\n}";
    let dir = tempfile::tempdir().unwrap();
    let (dir, ports) = (dir.path(), free_ports::<2>());
    let members = [0, 1].map(|number| start(dir, &ports, number));
    members[0].insist("PUT", "key", "kept");
    drop(members);
    let marker = dir.join("m0/member/forcing");
    std::fs::write(&marker, ORDERED).unwrap();
    assert!(!start(dir, &ports, 0).process.wait().unwrap().success());
    list(dir, &ports, 1, &[0]);
    let revisions = [ORDERED, RAISING].map(|contents| {
        std::fs::write(&marker, contents).unwrap();
        let member = start(dir, &ports, 0);
        assert_eq!(member.insist("GET", "key", ""), "kept");
        let standing = insist(ports[0].1, "POST", "/autopilot/standing", "");
        assert!(!marker.exists());
        let (_, rest) = standing.split_once(r#""revision":"#).unwrap();
        rest.split(',').next().unwrap().parse::<i64>().unwrap()
    });
    assert!(
        revisions[0] > 1_000_000_000 && revisions[0] == revisions[1],
        "{revisions:?}"
    );
}

/// covers: M-13
#[test]
fn a_damaged_member_that_cannot_recover_is_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, ports) = (dir.path(), free_ports::<2>());
    let voter = start(dir, &ports[..1], 0);
    voter.insist("PUT", "key", "kept");
    drop(voter);
    list(dir, &ports, 1, &[0, 1]);
    let [_voter, spare] = [0, 1].map(|number| start(dir, &ports, number));
    let serves = |spare: &Member| insist(spare.port, "GET", "/readyz?exclude=non_learner", "");
    serves(&spare);
    drop(spare);
    std::fs::remove_dir_all(dir.join("m1/member/db")).unwrap();
    serves(&start(dir, &ports, 1));
    assert!(dir.join("m1/member.removed-1/wal").exists());
}

/// covers: M-13
#[test]
fn a_cluster_moves_to_a_machine_whose_file_names_no_old_member() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, ports) = (dir.path(), free_ports::<2>());
    list(dir, &ports, 1, &[0]);
    let old = start(dir, &ports, 0);
    insist(old.port, "GET", "/livez", "");
    assert_eq!(ask(old.port, "GET", "/readyz", "").unwrap().0, 503);
    while insist(ports[0].1, "POST", "/autopilot/init", "").contains(r#""outcome":"waiting""#) {}
    old.insist("PUT", "key", "kept");
    list(dir, &ports, 1, &[1]);
    let new = start(dir, &ports, 1);
    insist(new.port, "GET", "/readyz", "");
    assert_eq!(new.insist("GET", "key", ""), "kept");
    eventually(|| dir.join("m0/member.removed-1/db").exists());
    insist(old.port, "GET", "/livez", "");
}

/// covers: M-13
#[test]
fn an_older_copy_of_the_founder_gives_way_to_the_majority() {
    fn copy(from: &Path, to: &Path) {
        std::fs::create_dir(to).unwrap();
        for entry in std::fs::read_dir(from).unwrap().map(Result::unwrap) {
            match (entry.path(), to.join(entry.file_name())) {
                (from, to) if from.is_dir() => copy(&from, &to),
                (from, to) => drop(std::fs::copy(from, to).unwrap()),
            }
        }
    }
    let dir = tempfile::tempdir().unwrap();
    let (dir, ports) = (dir.path(), free_ports::<3>());
    start(dir, &ports[..1], 0).insist("PUT", "key", "old");
    copy(&dir.join("m0"), &dir.join("copy"));
    list(dir, &ports, 3, &[0, 1, 2]);
    let members = [0, 1, 2].map(|number| start(dir, &ports, number));
    for member in members.iter().chain(&members) {
        member.insist("PUT", "key", "new");
    }
    drop(members);
    std::fs::remove_dir_all(dir.join("m0")).unwrap();
    std::fs::rename(dir.join("copy"), dir.join("m0")).unwrap();
    let founder = start(dir, &ports, 0);
    assert_eq!(founder.insist("GET", "key", ""), "old");
    let others = [1, 2].map(|number| start(dir, &ports, number));
    assert_eq!(others[0].insist("GET", "key", ""), "new");
    insist(founder.port, "GET", "/readyz?exclude=non_learner", "");
    assert!(dir.join("m0/member.removed-1").exists());
}

/// covers: M-13
#[test]
fn a_member_that_is_killed_at_its_removal_starts_again() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, ports) = (dir.path(), free_ports::<2>());
    let members = [0, 1].map(|number| start(dir, &ports, number));
    for member in &members {
        member.insist("PUT", "key", "kept");
    }
    drop(members);
    list(dir, &ports, 1, &[0]);
    let [_staying, leaving] = [0, 1].map(|number| start(dir, &ports, number));
    let is_set_aside = || dir.join("m1/member.removed-1").exists();
    let knows_it = || matches!(ask(ports[1].1, "GET", "/members", ""), Some((200, list)) if !list.contains("m1"));
    eventually(|| knows_it() || is_set_aside());
    drop(leaving);
    let _again = start(dir, &ports, 1);
    eventually(is_set_aside);
}

#[test]
fn the_version_names_the_commit() {
    let output = |program, args: &[&str]| {
        let output = Command::new(program).args(args).output().ok()?;
        output
            .status
            .success()
            .then(|| String::from_utf8(output.stdout).unwrap())
    };
    let is_checkout = Path::new("../../.git").exists();
    let head = output("git", &["rev-parse", "--short=8", "HEAD"]).filter(|_| is_checkout);
    let commit = option_env!("FERROD_GIT_SHA")
        .or(head.as_deref())
        .unwrap_or("unknown");
    let report = output(env!("CARGO_BIN_EXE_ferrod"), &["--version"]).unwrap();
    assert!(report.contains(&format!("Git SHA: {commit}")), "{report}");
}
