//! The commands of a disaster in a read-only root that has only the programs. `cargo xtask package image`
//! runs the same script on the real image.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries::workspace;
use ferrod_harness::programs::{text, tool};

use crate::{FERROCTL, FERROD};

/// Another process copies, because a child of a parallel test could inherit the open file and keep it from running.
fn install(file: &str, root: &Path, path: &str) -> Result<()> {
    let place = root.join(path.trim_start_matches('/'));
    tool(
        "install".as_ref(),
        &["-D", file, place.to_str().context("a path in UTF-8")?],
    )
    .map(drop)
}

#[test]
fn all_backup_and_undo_commands_run_with_a_read_only_root() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let root = folder.path();
    for (program, name) in [(*FERROD, "ferrod"), (*FERROCTL, "ferroctl")] {
        install(program, root, &format!("usr/local/bin/{name}"))?;
        // Unlike those of the image, these programs need the C library.
        let libraries = tool("ldd".as_ref(), &[program])?;
        for library in libraries
            .split_whitespace()
            .filter(|word| word.starts_with('/'))
        {
            install(library, root, library)?;
        }
    }
    fs::create_dir_all(root.join("var/lib/etcd"))?;
    let script = workspace().join("tests/image/commands.sh");
    let output = Command::new("bash").arg(script).arg(root).output()?;
    ensure!(output.status.success(), "{}", text(&output));
    Ok(())
}
