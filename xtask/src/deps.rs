//! `cargo xtask deps`: checks the dependencies between crates and between their top modules, and the
//! licences and versions of third-party ones.

mod arrows;
mod deny;
mod modules;
mod sources;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, Result, ensure};

use crate::metadata::{Metadata, Package};
use crate::shell;
pub(crate) use arrows::UNPUBLISHED;
pub(crate) use deny::advisories;

/// Crates that are useful without the server.
const LIBRARIES: [&str; 6] = ["client", "lease", "mvcc", "node", "wal", "watch"];

/// The crates that only the feature `offline` of `ctl` may need.
const STORAGE: [&str; 11] = [
    "archive", "bolt", "datadir", "migrate", "mvcc", "raftlog", "recovery", "replay", "snapshot",
    "store", "wal",
];

/// The crates that are compiled on their own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Alone {
    /// None.
    Nothing,
    /// Those that are useful without the server.
    Libraries,
    /// All.
    Everything,
}

/// Checks the manifests, and compiles some crates on their own, if any.
pub(crate) fn run(root: &Path, alone: Alone) -> Result<()> {
    let metadata = Metadata::read(root)?;
    let mut faults = arrows::faults(&metadata);
    faults.extend(ferroctl_faults(root)?);
    faults.extend(built_twice(root)?);
    faults.extend(source_faults(&metadata)?);
    for fault in &faults {
        eprintln!("deps: {fault}");
    }
    ensure!(
        faults.is_empty(),
        "{} faults in the dependencies",
        faults.len()
    );
    deny::check(root)?;
    let is_wanted = |package: &Package| match alone {
        Alone::Nothing => false,
        Alone::Libraries => LIBRARIES.contains(&package.short_name()),
        Alone::Everything => package.manifest_path.contains("/crates/"),
    };
    metadata
        .members()
        .filter(|package| is_wanted(package))
        .try_for_each(|package| build_alone(root, package))
}

/// Circles of modules in any package, and unit tests that nothing runs.
fn source_faults(metadata: &Metadata) -> Result<Vec<String>> {
    let mut faults = Vec::new();
    for package in metadata.members() {
        let name = package.short_name();
        let src = Path::new(&package.manifest_path).with_file_name("src");
        let files = sources::read(&src)?;
        let mut targets = package.targets.iter();
        if !targets.any(|target| target.test && target.src_path.starts_with(&src))
            && files.iter().any(|file| file.text.contains("#[cfg(test)]"))
        {
            faults.push(format!("{name} has unit tests, and `test = false`"));
        }
        for circle in modules::circles(&files).with_context(|| name.to_owned())? {
            faults.push(format!(
                "{name} has a circle of modules: {}",
                circle.join(", ")
            ));
        }
    }
    Ok(faults)
}

/// ferroctl must build quickly and anywhere, so without raft-rs, whose build needs protoc. Without
/// its commands on files, it needs no storage crate either.
fn ferroctl_faults(root: &Path) -> Result<Vec<String>> {
    let whole = all_dependencies(root, &["--package=ferroctl"])?;
    let online = all_dependencies(root, &["--package=ferrod-ctl", "--no-default-features"])?;
    let raft = ["raft", "protobuf", "protobuf-build"]
        .into_iter()
        .filter(|name| whole.contains(*name));
    let storage = STORAGE
        .iter()
        .filter(|name| online.contains(&format!("ferrod-{name}")));
    let raft = raft.map(|name| format!("ferroctl may not depend on {name}, not even indirectly"));
    let storage =
        storage.map(|name| format!("without its feature offline, ctl may not depend on {name}"));
    Ok(raft.chain(storage).collect())
}

/// A crate whose features differ between the programs is compiled again for the second one, and so
/// is everything that depends on it.
fn built_twice(root: &Path) -> Result<Vec<String>> {
    let (server, client) = (features(root, "ferrod")?, features(root, "ferroctl")?);
    let faults = server.iter().filter_map(|(package, enabled)| {
        let odd: Vec<_> = enabled.symmetric_difference(client.get(package)?).collect();
        (!odd.is_empty()).then(|| format!("only one of the programs enables {odd:?} of {package}"))
    });
    Ok(faults.collect())
}

/// The features of each package of a program. `cargo tree` does not always tell the build for a macro
/// from that for the program, so both count as one.
fn features(root: &Path, program: &str) -> Result<BTreeMap<String, BTreeSet<String>>> {
    let mut features: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for line in tree(root, "{f}|{p}", &["--package", program])? {
        let (names, package) = line
            .split_once('|')
            .context("read the output of cargo tree")?;
        let names = names.split_terminator(',').map(str::to_owned);
        features
            .entry(package.to_owned())
            .or_default()
            .extend(names);
    }
    Ok(features)
}

/// The names of all packages that a build with these arguments compiles.
fn all_dependencies(root: &Path, args: &[&str]) -> Result<BTreeSet<String>> {
    let lines = tree(root, "{p}", args)?;
    let names = lines
        .iter()
        .filter_map(|line| line.split_whitespace().next());
    Ok(names.map(str::to_owned).collect())
}

/// A line in this format of `cargo tree` for each package of a build.
fn tree(root: &Path, format: &str, args: &[&str]) -> Result<BTreeSet<String>> {
    let mut tree = shell::cargo(root);
    tree.args(["tree", "--edges=normal,build", "--prefix=none"]);
    let tree = shell::output(tree.args(["--format", format]).args(args))?;
    let lines = tree
        .lines()
        .map(|line| line.trim_end_matches("(*)").trim_end());
    Ok(lines.map(str::to_owned).collect())
}

/// Compiles a crate with default features, and with none.
fn build_alone(root: &Path, package: &Package) -> Result<()> {
    for features in [&[][..], &["--no-default-features"][..]] {
        let mut check = shell::cargo(root);
        check
            .args(["check", "--quiet", "--package", &package.name])
            .args(features);
        shell::run(&mut check)?;
    }
    Ok(())
}
