//! Damaged backups and a full disk: a clear error, and no data directory.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::disk::SmallDisk;

use super::{Programs, output, text};

/// Refuses each of them.
///
/// covers: D-20
///
/// # Errors
/// If one is restored, or leaves something behind.
pub(super) fn run(programs: &Programs, folder: &Path, backup: &Path) -> Result<()> {
    let whole = std::fs::read(backup)?;
    let middle = whole.len() / 2;
    let mut flipped = whole.clone();
    flipped[middle] ^= 1;
    // With the reason, and whether it is refused without a check of the checksum, too.
    let cases: [(&str, &[u8], &str, bool); 6] = [
        ("an empty file", b"", "missing hash", true),
        ("another file", b"apiVersion: v1\n", "missing hash", true),
        ("half a file", &whole[..middle], "missing hash", true),
        (
            "no checksum",
            &whole[..whole.len() - 32],
            "missing hash",
            false,
        ),
        ("a flipped bit", &flipped, "expected sha256", false),
        (
            "a missing first page",
            &whole[4096..],
            "expected sha256",
            true,
        ),
    ];
    let damaged = folder.join("damaged.db");
    for (name, bytes, expected, always) in cases {
        std::fs::write(&damaged, bytes)?;
        refused(programs, folder, &damaged, &[], expected).context(name)?;
        if always {
            let flags = ["--skip-hash-check"];
            refused(programs, folder, &damaged, &flags, "").context(name)?;
        }
    }
    full_disk(programs, folder, backup)
}

fn refused(
    programs: &Programs,
    folder: &Path,
    backup: &Path,
    flags: &[&str],
    expected: &str,
) -> Result<()> {
    let data_dir = folder.join("refused");
    let mut words = vec![
        "snapshot",
        "restore",
        text(backup)?,
        "--data-dir",
        text(&data_dir)?,
    ];
    words.extend(flags);
    let output = output(&programs.ferroctl, &words)?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.code() == Some(1),
        "{}\n{errors}",
        output.status
    );
    ensure!(
        errors.contains("Error: ") && errors.contains(expected),
        "{errors}"
    );
    ensure!(!data_dir.exists(), "a data directory is left");
    Ok(())
}

/// covers: D-11
fn full_disk(programs: &Programs, folder: &Path, backup: &Path) -> Result<()> {
    let folder = folder.join("small");
    std::fs::create_dir_all(&folder)?;
    let disk = SmallDisk::mount(&folder, "2m")?;
    refused(programs, &folder, backup, &[], "").context("a full disk")?;
    let left = std::fs::read_dir(&folder)?.count();
    ensure!(left == 0, "{left} files are left on a full disk");
    drop(disk);
    Ok(())
}
