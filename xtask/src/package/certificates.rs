//! The CA certificates of the image, with which a member verifies the service of its bucket.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};

/// Where the programs look for them.
pub(super) const BUNDLE: &str = "etc/ssl/certs/ca-certificates.crt";
/// Their licence, at the same place on this machine and in the image.
pub(super) const LICENCE: &str = "usr/share/doc/ca-certificates/copyright";
/// Not this machine's own bundle, which also has the CAs that its administrator added.
pub(super) const SOURCE: &str = "/usr/share/ca-certificates/mozilla";

const MISSING: &str = "install Debian's package ca-certificates";

/// Mozilla's certificates as one file.
pub(super) fn bundle() -> Result<Vec<u8>> {
    let entries = std::fs::read_dir(SOURCE).context(MISSING)?;
    let files = entries.map(|entry| Ok(entry?.path()));
    let mut files = files.collect::<Result<Vec<PathBuf>>>()?;
    files.retain(|file| file.extension().is_some_and(|end| end == "crt"));
    ensure!(!files.is_empty(), MISSING);
    files.sort();
    let mut bundle = Vec::new();
    for file in files {
        bundle.extend(std::fs::read(file)?);
    }
    Ok(bundle)
}

/// The text of their licence.
pub(super) fn licence() -> Result<Vec<u8>> {
    std::fs::read(format!("/{LICENCE}")).context(MISSING)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_dockerfile_and_the_debian_package_bring_them_too() {
        let dockerfile = include_str!("../../../deploy/Dockerfile");
        assert!(dockerfile.contains(&format!("cat {SOURCE}/*.crt >/image/{BUNDLE}")));
        assert!(dockerfile.contains(&format!("/image/{LICENCE}")));
        let control = include_str!("../../../deploy/debian/control");
        let depends = control.lines().find(|line| line.starts_with("Depends:"));
        assert!(depends.unwrap().contains("ca-certificates"));
    }
}
