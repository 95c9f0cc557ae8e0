//! What a person sees who starts a member for the first time.

use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use ferrod_client::{Client, Config};
use rustix::fs::{Mode, OFlags};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};

use super::{Member, command, free_ports, send, start};

/// Starts a member on a terminal, and returns the lines that appear there.
fn on_terminal(mut command: Command, port: u16) -> (Member, impl Iterator<Item = String>) {
    let screen = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
    grantpt(&screen).unwrap();
    unlockpt(&screen).unwrap();
    let name = ptsname(&screen, Vec::new()).unwrap();
    let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
    let terminal = rustix::fs::open(name, flags, Mode::empty()).unwrap();
    let process = command.stderr(terminal).spawn().unwrap();
    let lines = BufReader::new(File::from(screen)).lines();
    (Member { process, port }, lines.map_while(Result::ok))
}

#[test]
fn the_greeting_names_the_dashboard() {
    let dir = tempfile::tempdir().unwrap();
    let ports = free_ports::<1>();
    let mut command = command(dir.path(), &ports, 0);
    command.env("TERM", "xterm");
    let (member, mut lines) = on_terminal(command, ports[0].0);
    lines
        .find(|line| line.contains("talk to this member"))
        .unwrap();
    let pid = rustix::process::Pid::from_child(&member.process);
    rustix::process::kill_process(pid, rustix::process::Signal::TERM).unwrap();
    let rest: Vec<String> = lines.collect();
    let expected = format!("  Dashboard:  http://127.0.0.1:{}/dashboard", member.port);
    assert!(rest.contains(&expected), "{rest:#?}");
}

#[test]
fn a_fatal_error_is_plain_text_only_for_people() {
    let dir = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    let failing = |name: &str, kind: Option<&str>| {
        let mut command = command(dir.path(), &[(port, port)], 0);
        command
            .arg0(name)
            .env_remove("TERM")
            .envs(kind.map(|kind| ("TERM", kind)));
        command
    };
    for (name, kind, beginning) in [
        ("ferrod", Some("xterm"), "Error: listen"),
        ("ferrod", None, "{"),
        ("bin/etcd", Some("xterm"), "{"),
    ] {
        let (_member, lines) = on_terminal(failing(name, kind), port);
        let last = lines.filter(|line| !line.is_empty()).last().unwrap();
        assert!(
            last.starts_with(beginning) && last.contains("in use"),
            "{last}"
        );
    }
    let piped = failing("ferrod", Some("xterm")).output().unwrap();
    let log = String::from_utf8(piped.stderr).unwrap();
    assert!(log.lines().all(|line| line.starts_with('{')), "{log}");
    assert!(!log.contains("discovery failed"), "{log}");
}

#[tokio::test]
async fn a_member_shows_the_way_and_its_version() {
    let dir = tempfile::tempdir().unwrap();
    let ports = free_ports::<1>();
    let member = start(dir.path(), &ports, 0);
    member.insist("PUT", "ready", "");
    let get = |path, accept| {
        send(
            member.port,
            &format!("GET {path} HTTP/1.0\r\nAccept: {accept}\r\n\r\n"),
        )
        .unwrap()
    };
    assert!(get("/", "text/html,*/*").contains("ocation: dashboard\r\n"));
    assert!(get("/", "*/*").ends_with("404 page not found\n"));
    let build = format!("ferrod_build_info{{commit={:?}", env!("FERROD_COMMIT"));
    assert!(get("/metrics", "*/*").contains(&build));

    let peer_port = Config::new([format!("127.0.0.1:{}", ports[0].1)]);
    let client = Client::connect(peer_port).await.unwrap();
    let error = client.status().await.unwrap_err().to_string();
    assert!(error.contains("this is a peer URL"), "{error}");
}
