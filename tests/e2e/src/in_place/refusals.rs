//! A start that cannot convert the directory says why, and leaves it to etcd.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::{Result, ensure};
use ferrod_harness::Setup;
use ferrod_harness::programs::{ends, refuses};

use super::{ProgramPair, ferroctl, succeeds};

pub(super) fn run(pair: &ProgramPair) -> Result<String> {
    let folder = tempfile::tempdir()?;
    let etcd = Setup::new(pair.etcd.clone(), folder.path())?;
    let ferrod = etcd.clone().program(pair.ferrod.clone());
    let member = etcd.start()?;
    let peer = TcpListener::bind("127.0.0.1:0")?;
    let url = format!("--peer-urls=http://{}", peer.local_addr()?);
    for words in [
        &["put", "key", &"value".repeat(1000)][..],
        &["user", "add", "root:secret"],
        &["member", "add", "peer", "--learner", &url],
    ] {
        succeeds(&mut ferroctl(&etcd, words)?)?;
    }
    refuses(
        &ferroctl(&etcd, &["migrate", "--check"])?.output()?,
        &["has never started"],
    )?;
    // Its ports differ, so that it gets as far as the directory.
    let second = Setup::new(pair.ferrod.clone(), folder.path())?;
    refuses(&ends(&mut second.command())?, &["is in use"])?;
    succeeds(&mut ferroctl(&etcd, &["auth", "enable"])?)?;
    member.stop()?;

    let before = listing(&etcd.data_dir())?;
    let releases = [
        ("3.5.21", "ferroctl migrate"),
        ("3.6.3", "3.6.14 or later"),
        ("3.6.10", "while authentication is enabled"),
        ("3.7.0", "3.7.1 or later"),
    ];
    for (release, advice) in releases {
        let output = answering(&peer, release, || ends(&mut ferrod.command()))?;
        refuses(&output, &[advice])?;
    }
    for (flag, advice) in [
        (
            "--max-cluster-level=3",
            "raise or remove --max-cluster-level",
        ),
        ("--auth-token=jwt", "invalid auth options"),
    ] {
        refuses(&ends(ferrod.command().arg(flag))?, &[advice])?;
    }
    ensure!(
        listing(&etcd.data_dir())? == before,
        "a refusal has touched a file"
    );
    let small = || ends(ferrod.command().arg("--quota-backend-bytes=100"));
    refuses(
        &answering(&peer, "3.7.1", small)?,
        &["raise --quota-backend-bytes"],
    )?;
    etcd.start()?.stop()?;

    // etcd has left connections that were never accepted.
    let address = peer.local_addr()?;
    drop(peer);
    let _member = answering(&TcpListener::bind(address)?, "3.6.11", || ferrod.start())?;
    ensure!(
        ferrod.log().contains("runs an old release of etcd"),
        "{}",
        ferrod.log_tail(20)
    );
    Ok("old peers, wrong flags, a small quota and a running etcd are refused".to_owned())
}

/// Answers as a member of this release at `/version`, while `work` runs.
fn answering<T: Send>(
    peer: &TcpListener,
    release: &str,
    work: impl FnOnce() -> Result<T> + Send,
) -> Result<T> {
    let body = format!(r#"{{"etcdserver":"{release}","etcdcluster":"not_decided"}}"#);
    let answer = format!(
        "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    peer.set_nonblocking(true)?;
    std::thread::scope(|scope| {
        let working = scope.spawn(work);
        while !working.is_finished() {
            let Ok((mut stream, _)) = peer.accept() else {
                std::thread::park_timeout(std::time::Duration::from_millis(2));
                continue;
            };
            let mut request = [0; 1024];
            if stream.read(&mut request).is_ok() && request.starts_with(b"GET /version ") {
                // The caller may be gone.
                let _ = stream.write_all(answer.as_bytes());
            }
        }
        working
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// All files and folders with the time of their last change.
fn listing(dir: &Path) -> Result<Vec<(PathBuf, SystemTime)>> {
    let mut found = vec![(dir.to_owned(), dir.metadata()?.modified()?)];
    if dir.is_dir() {
        for entry in dir.read_dir()? {
            found.extend(listing(&entry?.path())?);
        }
    }
    found.sort();
    Ok(found)
}
