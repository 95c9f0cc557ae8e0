//! The allowed dependencies between crates, and the crates that may use certain third-party crates.
//!
//! A new dependency must be added to this table, in a commit of its own.

use crate::metadata::{Metadata, Package};

/// Each crate with its allowed dependencies, which must come before it.
const ARROWS: &[(&str, &[&str])] = &[
    ("commit", &[]),
    ("env", &[]),
    ("proto", &[]),
    ("gateway", &["proto"]),
    ("gotext", &[]),
    ("logging", &["env"]),
    ("metrics", &[]),
    ("wal", &["env"]),
    ("mvcc", &["env"]),
    ("watch", &[]),
    ("lease", &[]),
    ("queue", &[]),
    ("auth", &["gotext"]),
    ("raftlog", &["env", "wal"]),
    ("node", &["env", "raftlog"]),
    ("tls", &["env"]),
    ("srv", &[]),
    ("dashboard", &["gotext", "proto"]),
    ("bolt", &["env"]),
    ("checksum", &[]),
    ("snapshot", &["bolt", "checksum", "mvcc"]),
    ("store", &["mvcc", "lease", "auth", "proto"]),
    (
        "datadir",
        &["bolt", "env", "mvcc", "raftlog", "snapshot", "store", "wal"],
    ),
    // Of `datadir` it uses only the names, which need none of the crates above.
    ("config", &["datadir", "gotext", "logging", "raftlog"]),
    ("http", &["config", "env", "logging", "metrics", "tls"]),
    ("keys", &["proto"]),
    (
        "recovery",
        &["datadir", "logging", "mvcc", "proto", "raftlog", "store"],
    ),
    (
        "replica",
        &[
            "env", "auth", "gotext", "lease", "logging", "metrics", "mvcc", "node", "proto",
            "recovery", "store", "watch",
        ],
    ),
    ("requests", &["logging", "mvcc", "node", "proto"]),
    ("framing", &["logging"]),
    (
        "peer",
        &[
            "config", "datadir", "env", "framing", "gotext", "http", "logging", "metrics", "mvcc",
            "node", "proto", "recovery", "requests", "snapshot", "srv", "store", "tls", "wal",
        ],
    ),
    ("concurrency", &["proto"]),
    ("client", &["concurrency", "proto", "tls"]),
    ("undo", &["client", "proto"]),
    ("archive", &["env", "tls"]),
    (
        "replay",
        &["archive", "logging", "mvcc", "proto", "snapshot", "store"],
    ),
    ("discovery", &["client", "config", "gotext", "logging"]),
    (
        "proxy",
        &[
            "client", "config", "env", "framing", "gotext", "http", "logging", "metrics", "proto",
            "srv", "tls",
        ],
    ),
    (
        "migrate",
        &[
            "bolt", "config", "datadir", "env", "gotext", "lease", "logging", "mvcc", "proto",
            "raftlog", "recovery", "snapshot", "store",
        ],
    ),
    (
        "ctl",
        &[
            "checksum",
            "client",
            "dashboard",
            "env",
            "gateway",
            "gotext",
            "proto",
            "srv",
            "undo",
            // Only with the feature `offline`.
            "archive",
            "bolt",
            "config",
            "datadir",
            "migrate",
            "mvcc",
            "raftlog",
            "replay",
        ],
    ),
    (
        "engine",
        &[
            "auth", "config", "env", "gotext", "lease", "logging", "metrics", "mvcc", "node",
            "proto", "recovery", "replica", "requests", "store",
        ],
    ),
    (
        "backup",
        &[
            "archive", "config", "engine", "env", "gotext", "logging", "metrics", "mvcc", "node",
            "proto", "replica", "requests", "snapshot", "store",
        ],
    ),
    (
        "grpc",
        &[
            "auth",
            "backup",
            "concurrency",
            "config",
            "engine",
            "env",
            "framing",
            "gotext",
            "lease",
            "logging",
            "metrics",
            "mvcc",
            "node",
            "proto",
            "queue",
            "recovery",
            "replica",
            "requests",
            "snapshot",
            "store",
            "watch",
        ],
    ),
    (
        "server",
        &[
            "backup",
            "datadir",
            "engine",
            "framing",
            "grpc",
            "requests",
            "env",
            "proto",
            "gotext",
            "logging",
            "metrics",
            "wal",
            "mvcc",
            "watch",
            "lease",
            "auth",
            "node",
            "config",
            "http",
            "dashboard",
            "replica",
            "recovery",
            "migrate",
            "peer",
            "snapshot",
            "store",
            "tls",
            "srv",
            "gateway",
            "keys",
            "concurrency",
        ],
    ),
];

/// The two programs. They only parse arguments and call a library.
const PROGRAMS: &[(&str, &[&str])] = &[
    (
        "ferrod",
        &[
            "commit",
            "config",
            "discovery",
            "env",
            "logging",
            "proxy",
            "server",
        ],
    ),
    ("ferroctl", &["commit", "ctl", "env"]),
];

/// Third-party crates, and the only crates that may depend on them.
const FENCES: &[(&str, &[&str])] = &[
    ("raft", &["node"]),
    ("protobuf", &["node"]),
    ("heed", &["mvcc"]),
    ("object_store", &["archive"]),
    ("reqwest", &["archive"]),
    ("hickory-resolver", &["srv"]),
    (
        "tonic",
        &[
            "proto", "requests", "framing", "peer", "client", "proxy", "backup", "grpc", "server",
        ],
    ),
    (
        "hyper",
        &["http", "peer", "client", "proxy", "ctl", "grpc", "server"],
    ),
    (
        "tokio",
        &[
            // `queue`, `replica` and `recovery` use only its channels, which need no runtime.
            "env",
            "queue",
            "replica",
            "recovery",
            "requests",
            "engine",
            "backup",
            "grpc",
            "http",
            "peer",
            "client",
            "archive",
            "undo",
            "discovery",
            "proxy",
            "ctl",
            "server",
            "ferrod",
            "ferroctl",
        ],
    ),
];

/// Packages that may use anything and are never published.
pub(crate) const UNPUBLISHED: [&str; 6] = [
    "ferrod-reference",
    "xtask",
    "ferrod-harness",
    "ferrod-sim",
    "ferrod-bench",
    "ferrod-tests",
];

/// Returns each dependency that the tables do not allow.
pub(super) fn faults(metadata: &Metadata) -> Vec<String> {
    let checked = metadata
        .members()
        .filter(|p| !UNPUBLISHED.contains(&p.name.as_str()));
    checked.flat_map(faults_of).collect()
}

fn faults_of(package: &Package) -> Vec<String> {
    let name = short(&package.name);
    let libraries: Vec<&str> = ARROWS.iter().map(|(n, _)| *n).collect();
    let Some(position) = ARROWS.iter().position(|(n, _)| *n == name) else {
        return match PROGRAMS.iter().find(|(n, _)| *n == package.name) {
            Some((_, allowed)) => check(package, allowed, &libraries),
            None => vec![format!("{} is not in the table of crates", package.name)],
        };
    };
    // Tests of a crate may use any crate before it in the table, which cannot create a cycle.
    check(package, ARROWS[position].1, &libraries[..=position])
}

fn check(package: &Package, allowed: &[&str], in_tests: &[&str]) -> Vec<String> {
    let mut faults = Vec::new();
    let name = short(&package.name);
    for dependency in &package.dependencies {
        let (on, dev) = (
            short(&dependency.name),
            dependency.kind.as_deref() == Some("dev"),
        );
        let ours = dependency.name.starts_with("ferrod-");
        // Feature `mutants` asks the outermost crate which mutant a simulation has switched on; no
        // program has the feature.
        let mutants = dependency.optional && on == "env";
        // Only the server can run the member that the example of `grpc` needs.
        let example = dev && (name, on) == ("grpc", "server");
        let may = allowed.contains(&on) || (dev && in_tests.contains(&on)) || mutants || example;
        if ours && !may {
            faults.push(format!("{name} may not depend on {on}"));
        }
        let fence = FENCES.iter().find(|(n, _)| *n == dependency.name);
        if let Some((_, inside)) = fence
            && !dev
            && !inside.contains(&name)
        {
            faults.push(format!(
                "{name} may not name {}: only {inside:?} may",
                dependency.name
            ));
        }
    }
    faults
}

fn short(name: &str) -> &str {
    name.strip_prefix("ferrod-").unwrap_or(name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::Dependency;

    fn package(name: &str, on: &str, kind: Option<&str>) -> Metadata {
        let dependency = Dependency {
            name: on.to_owned(),
            kind: kind.map(str::to_owned),
            optional: false,
        };
        let package = Package {
            name: name.to_owned(),
            dependencies: vec![dependency],
            source: None,
            manifest_path: String::new(),
            targets: Vec::new(),
        };
        Metadata {
            packages: vec![package],
        }
    }

    #[test]
    fn arrows_point_upwards() {
        assert!(ARROWS.iter().enumerate().all(|(at, (_, allowed))| {
            allowed
                .iter()
                .all(|on| ARROWS[..at].iter().any(|(name, _)| name == on))
        }));
    }

    #[test]
    fn a_forbidden_arrow_is_a_fault() {
        assert_eq!(
            faults(&package("ferrod-wal", "ferrod-env", None)),
            Vec::<String>::new()
        );
        assert_eq!(
            faults(&package("ferrod-wal", "ferrod-mvcc", None)),
            ["wal may not depend on mvcc"]
        );
        assert!(faults(&package("ferrod-store", "ferrod-wal", Some("dev"))).is_empty());
        assert_eq!(faults(&package("ferrod-wal", "tokio", None)).len(), 1);
        assert_eq!(faults(&package("stranger", "rand", None)).len(), 1);
    }
}
