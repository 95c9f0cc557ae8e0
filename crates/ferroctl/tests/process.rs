//! The client as a real process.
#![cfg(unix)]

use std::os::unix::process::ExitStatusExt;
use std::process::Command;

const SIGPIPE: i32 = 13;

/// `ferroctl ... | head -1` under `set -o pipefail`: scripts tell a filter that was ended by
/// SIGPIPE from one that failed.
#[test]
fn a_reader_that_goes_away_ends_the_process_by_the_signal() {
    for words in [&["version"][..], &["help"], &["get", "--help"]] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let status = Command::new(env!("CARGO_BIN_EXE_ferroctl"))
            .args(words)
            .stdout(writer)
            .status()
            .unwrap();
        assert_eq!(status.signal(), Some(SIGPIPE), "{words:?}: {status}");
    }
}

#[test]
fn the_version_names_the_commit() {
    let (version, commit) = (env!("CARGO_PKG_VERSION"), env!("FERROD_COMMIT"));
    let end = format!("ferroctl version: {version}\nGit SHA: {commit}\n");
    for word in ["version", "--version"] {
        let done = Command::new(env!("CARGO_BIN_EXE_ferroctl"))
            .arg(word)
            .output()
            .unwrap();
        assert!(done.stdout.ends_with(end.as_bytes()), "{done:?}");
    }
}
