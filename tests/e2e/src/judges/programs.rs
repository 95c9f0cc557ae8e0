//! The folder in which etcd's tests find the programs that they start.

use std::fs::Permissions;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, absolute};
use std::process::Command;

use anyhow::{Context, Result, bail};
use ferrod_harness::binaries;

/// Starts the etcd `$0.real` as an operator does on the way back: after converting its directory.
const CONVERT_AND_START: &str = r#"#!/bin/sh
for argument; do
    case $argument in --data-dir=*) data=${argument#*=} ;; esac
done
if [ -n "$data" ] && [ -d "$data/member" ]; then
    "${0%/*}/etcdutl" migrate --to-etcd VERSION --data-dir "$data" || exit
fi
exec "$0.real" "$@"
"#;

/// The role of ferrod in the tests of mixed versions, which know a current and a last release.
#[derive(Debug, Clone, Copy)]
pub(super) enum Side {
    /// The last release is etcd 3.6.
    Current,
    /// The current release is etcd 3.7.
    LastRelease,
}

impl Side {
    /// The role that `etcd` leaves to ferrod.
    pub(super) fn opposite(etcd: &Path) -> Result<Side> {
        let output = Command::new(etcd).arg("--version").output();
        let output = output.with_context(|| format!("run {}", etcd.display()))?;
        for side in [Side::Current, Side::LastRelease] {
            let line = format!("etcd Version: {}.", side.etcd_version());
            if output.stdout.starts_with(line.as_bytes()) {
                return Ok(side);
            }
        }
        bail!("{} is neither etcd 3.6 nor 3.7", etcd.display())
    }

    /// The minor version of the etcd on the other side.
    pub(super) fn etcd_version(self) -> &'static str {
        match self {
            Side::Current => "3.6",
            Side::LastRelease => "3.7",
        }
    }
}

/// Fills `folder` with etcd's own programs.
pub(super) fn of_etcd(folder: &Path) -> Result<()> {
    for program in ["etcd", "etcdctl", "etcdutl"] {
        link(&binaries::etcd(program)?, &folder.join(program))?;
    }
    Ok(())
}

/// Fills `folder` with ferrod and ferroctl.
pub(super) fn of_ferrod(folder: &Path) -> Result<()> {
    ferrod_as("etcd", folder)
}

/// Fills `folder` with ferrod on its `side`, `etcd` on the other, and ferroctl.
pub(super) fn mixed(folder: &Path, side: Side, etcd: &Path) -> Result<()> {
    let (ours, theirs) = match side {
        Side::Current => ("etcd", "etcd-last-release"),
        Side::LastRelease => ("etcd-last-release", "etcd"),
    };
    ferrod_as(ours, folder)?;
    link(etcd, &folder.join(format!("{theirs}.real")))?;
    let script = folder.join(theirs);
    let text = CONVERT_AND_START.replace("VERSION", side.etcd_version());
    std::fs::write(&script, text)?;
    std::fs::set_permissions(script, Permissions::from_mode(0o755))?;
    Ok(())
}

fn ferrod_as(name: &str, folder: &Path) -> Result<()> {
    link(&binaries::ferrod()?, &folder.join(name))?;
    link(&binaries::ferroctl()?, &folder.join("etcdctl"))?;
    link(&binaries::ferroctl()?, &folder.join("etcdutl"))
}

fn link(target: &Path, name: &Path) -> Result<()> {
    Ok(symlink(absolute(target)?, name)?)
}
