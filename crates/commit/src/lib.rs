//! Finds the Git commit for the build scripts of the programs. No library depends on the result, so a
//! new commit compiles only the programs again.

use std::env;
use std::path::Path;
use std::process::Command;

/// Sets `FERROD_COMMIT` for the package that is being built: to the value of `FERROD_GIT_SHA`, or else
/// the commit of the checkout, or `unknown`.
pub fn embed() {
    println!("cargo::rerun-if-env-changed=FERROD_GIT_SHA");
    let commit = env::var("FERROD_GIT_SHA").ok().or_else(checkout);
    let commit = commit.as_deref().unwrap_or("unknown");
    println!("cargo::rustc-env=FERROD_COMMIT={commit}");
}

fn checkout() -> Option<String> {
    // An unpacked copy of the source may lie within some other repository.
    let expected = format!("crates/{}/build.rs", env::var("CARGO_PKG_NAME").ok()?);
    if git(&["ls-files", "--full-name", "build.rs"])? != expected {
        return None;
    }
    for name in ["HEAD", "logs/HEAD"] {
        let path = git(&["rev-parse", "--git-path", name]);
        if let Some(path) = path.filter(|path| Path::new(path).exists()) {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "--short=8", "HEAD"])
}

fn git(args: &[&str]) -> Option<String> {
    let output = Command::new("git").args(args).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
