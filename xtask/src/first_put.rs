//! The first thing that a user does with installed programs: start a member, put a key, and get it.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use crate::shell;

/// Everything that the script starts ends with it.
const SCRIPT: &str = r#"set -eu
ip link set lo up
unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
mount -t tmpfs tmpfs "$SCRATCH"
cd "$SCRATCH"
export TMPDIR=. ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s
server=$1 client=$2
shift 2
enter() { unshare --root="$ROOT" --wd="$START" "$@"; }
enter "$server" "$@" >log 2>&1 &
enter "$client" put greeting hello || { cat log >&2; exit 1; }
enter "$client" get greeting
"#;

/// Tries `ferrod` and `ferroctl` in a folder. With a `root`, they see only the files below it, among
/// which the folder is.
pub(crate) fn serve(folder: &Path, root: Option<&Path>) -> Result<()> {
    serve_with(&folder.join("ferrod"), &[], &folder.join("ferroctl"), root)
}

/// Tries any server that listens on port 2379, with any client, in a network of their own.
pub(crate) fn serve_with(
    server: &Path,
    args: &[&str],
    client: &Path,
    root: Option<&Path>,
) -> Result<()> {
    let scratch = tempfile::tempdir()?;
    let mut alone = Command::new("unshare");
    alone.args([
        "--map-root-user",
        "--net",
        "--mount",
        "--pid",
        "--kill-child",
    ]);
    alone
        .args(["sh", "-c", SCRIPT, "sh"])
        .args([server, client])
        .args(args);
    alone.env("SCRATCH", scratch.path());
    let top = Path::new("/");
    alone.env("ROOT", root.unwrap_or(top));
    alone.env("START", root.map_or(scratch.path(), |_| top));
    let output = shell::output(&mut alone)?;
    ensure!(
        output == "OK\ngreeting\nhello\n",
        "the client prints {output:?}"
    );
    println!("{} serves a put", server.display());
    Ok(())
}
