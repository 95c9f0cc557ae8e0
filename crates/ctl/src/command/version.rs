//! `version`.

use std::sync::OnceLock;

use crate::Error;
use crate::names::{ETCDCTL, FERROCTL};
use crate::session::Session;

/// The etcd version whose behaviour ferroctl matches. Tools parse it.
const VERSION: &str = "3.7.4";
const API_VERSION: &str = "3.7";

static COMMIT: OnceLock<&str> = OnceLock::new();

/// Lets the program name the commit that it was built from, before it runs a command.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

/// Prints the version as etcd's tools do. Under the name `ferroctl`, also prints ferrod's own
/// version and commit.
pub(super) fn run(session: &mut Session<'_, '_>) -> Result<(), Error> {
    let is_ferroctl = session.program == FERROCTL;
    let program = if is_ferroctl {
        ETCDCTL
    } else {
        session.program
    };
    let mut text = format!("{program} version: {VERSION}\nAPI version: {API_VERSION}\n");
    if is_ferroctl {
        text += concat!("ferroctl version: ", env!("CARGO_PKG_VERSION"), "\n");
        text.extend(COMMIT.get().map(|commit| format!("Git SHA: {commit}\n")));
    }
    Ok(session.terminal.output().write_all(text.as_bytes())?)
}
