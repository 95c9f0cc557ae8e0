//! Versions of etcd and of ferrod.

use std::sync::OnceLock;

/// The version of etcd that this server is compatible with. Clients choose features by it.
pub const ETCD_VERSION: &str = "3.7.4";

/// The lowest version of a cluster that this server can join.
pub const ETCD_MIN_CLUSTER_VERSION: &str = "3.0.0";

/// The version of ferrod.
pub const FERROD_VERSION: &str = env!("CARGO_PKG_VERSION");

/// The output of `--version`: four lines as in etcd, of which tools read the first, and the version
/// of ferrod.
#[must_use]
pub fn report() -> String {
    format!(
        "etcd Version: {ETCD_VERSION}\nGit SHA: {sha}\nGo Version: {runtime}\nGo OS/Arch: {os}/{arch}\n\
         ferrod Version: {FERROD_VERSION}\n",
        sha = git_sha(),
        runtime = runtime(),
        os = os(),
        arch = arch(),
    )
}

/// The commit that this program was built from: that of the checkout, unless the build has set the
/// environment variable `FERROD_GIT_SHA`.
#[must_use]
pub fn git_sha() -> &'static str {
    let checkout = CHECKOUT.get().copied();
    option_env!("FERROD_GIT_SHA")
        .or(checkout)
        .unwrap_or("unknown")
}

static CHECKOUT: OnceLock<&str> = OnceLock::new();

/// Lets the program name the commit of its checkout, before it does anything else.
#[doc(hidden)]
pub fn set_checkout(commit: &'static str) {
    CHECKOUT.get_or_init(|| commit);
}

/// The value in the place of etcd's version of Go.
#[must_use]
pub fn runtime() -> &'static str {
    "none (Rust)"
}

/// Go's name of the operating system.
#[must_use]
pub fn os() -> &'static str {
    match std::env::consts::OS {
        "macos" => "darwin",
        other => other,
    }
}

/// Go's name of the processor architecture.
#[must_use]
pub fn arch() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        "x86" => "386",
        "powerpc64" if cfg!(target_endian = "little") => "ppc64le",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_is_the_one_that_tools_read() {
        let report = report();
        let lines: Vec<&str> = report.lines().collect();
        assert_eq!(lines[0], "etcd Version: 3.7.4");
        assert!(lines[1].starts_with("Git SHA: "));
        assert!(lines[2].starts_with("Go Version: "));
        assert!(lines[3].starts_with("Go OS/Arch: "));
        assert_eq!(lines[4], format!("ferrod Version: {FERROD_VERSION}"));
        assert_eq!(lines.len(), 5);
    }
}
