//! A package for Debian and Ubuntu.
//!
//! `dpkg-deb` builds it from a folder with all files. Then the unit is verified there, the
//! programs serve a put, and the package is installed in a new Debian system and removed again.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Error, Result, ensure};
use flate2::Compression;
use flate2::write::GzEncoder;

use super::programs::{LINKS, Programs, architecture};
use super::{VERSION, empty_folder, licences, monitoring, source_time};
use crate::{e2e, first_put, install, shell};

/// Files of the tree, and their places in the package.
const FILES: [(&str, &str); 7] = [
    ("deploy/debian/default", "etc/default/ferrod"),
    ("deploy/debian/copyright", "usr/share/doc/ferrod/copyright"),
    (
        "deploy/ferrod.service",
        "usr/lib/systemd/system/ferrod.service",
    ),
    (
        "deploy/ferrod-verify.service",
        "usr/lib/systemd/system/ferrod-verify.service",
    ),
    (
        "deploy/ferrod-verify.timer",
        "usr/lib/systemd/system/ferrod-verify.timer",
    ),
    (
        "deploy/grafana/ferrod.json",
        "usr/share/ferrod/grafana-dashboard.json",
    ),
    (
        "deploy/prometheus/alerts.yaml",
        "usr/share/ferrod/prometheus-alerts.yaml",
    ),
];

/// Scripts that dpkg runs.
const SCRIPTS: [&str; 3] = ["postinst", "prerm", "postrm"];

/// The Debian system in which the package is installed.
const RELEASE: &str = "bookworm";

/// Builds the package and tries it.
pub(super) fn build(root: &Path, programs: &Programs, folder: &Path) -> Result<PathBuf> {
    install::ensure(root, "debian")?;
    monitoring::check(root)?;
    let files = empty_folder(folder.join("deb"))?;
    fill(root, programs, &files)?;
    describe(root, &files)?;
    verify_units(&files)?;
    verify_manuals(&files)?;
    let package = folder.join(format!("ferrod_{VERSION}_{}.deb", architecture()));
    let mut pack = Command::new("dpkg-deb");
    pack.env("SOURCE_DATE_EPOCH", source_time(root).to_string());
    // All versions of dpkg can read gzip.
    pack.args(["-Zgzip", "--root-owner-group", "--build"]);
    shell::run(pack.arg(&files).arg(&package)).context("install the package dpkg")?;
    let unpacked = empty_folder(folder.join("unpacked"))?;
    shell::run(
        Command::new("dpkg-deb")
            .arg("--extract")
            .arg(&package)
            .arg(&unpacked),
    )?;
    first_put::serve(&unpacked.join("usr/bin"), None)?;
    std::fs::remove_dir_all(unpacked)?;
    if programs.are_static {
        install_and_remove(&package)?;
    }
    Ok(package)
}

/// Writes all files that are installed.
fn fill(root: &Path, programs: &Programs, files: &Path) -> Result<()> {
    for (from, to) in FILES {
        write(&files.join(to), &std::fs::read(root.join(from))?)?;
    }
    let bin = files.join("usr/bin");
    std::fs::create_dir_all(&bin)?;
    std::fs::copy(&programs.ferrod, bin.join("ferrod"))?;
    std::fs::copy(&programs.ferroctl, bin.join("ferroctl"))?;
    // Debian's packages of etcd have programs of these names in /usr/bin.
    let links = files.join("usr/lib/ferrod");
    std::fs::create_dir_all(&links)?;
    #[cfg(unix)]
    for (name, program) in LINKS {
        std::os::unix::fs::symlink(format!("../../bin/{program}"), links.join(name))?;
    }
    // Man pages and completion scripts.
    shell::run(e2e::program(root, "reference")?.arg(files))?;
    let docs = files.join("usr/share/doc/ferrod");
    write_compressed(&docs.join("licences"), licences::collect(root)?.as_bytes())?;
    let changes = std::fs::read(root.join("CHANGELOG.md"))?;
    write_compressed(&docs.join("changelog"), &changes)
}

/// Writes what dpkg needs to know.
fn describe(root: &Path, files: &Path) -> Result<()> {
    let source = root.join("deploy/debian");
    let mut size = Command::new("du");
    let size = shell::output(size.args(["--summarize", "--apparent-size"]).arg(files))?;
    let size = size.split_whitespace().next().unwrap_or_default();
    let control = std::fs::read_to_string(source.join("control"))?
        .replace("@VERSION@", VERSION)
        .replace("@ARCHITECTURE@", architecture())
        .replace("@SIZE@", size);
    let folder = files.join("DEBIAN");
    write(&folder.join("control"), control.as_bytes())?;
    // dpkg keeps what people have changed in this file.
    write(&folder.join("conffiles"), b"/etc/default/ferrod\n")?;
    for script in SCRIPTS {
        let to = folder.join(script);
        std::fs::copy(source.join(script), &to)?;
        shell::run(Command::new("chmod").arg("0755").arg(&to))?;
    }
    Ok(())
}

fn write(path: &Path, bytes: &[u8]) -> Result<()> {
    let folder = path.parent().context("a file is in a folder")?;
    std::fs::create_dir_all(folder)?;
    std::fs::write(path, bytes).with_context(|| format!("write {}", path.display()))
}

/// Writes a file with `.gz` after its name, as Debian wants texts.
fn write_compressed(path: &Path, text: &[u8]) -> Result<()> {
    let mut compressed = GzEncoder::new(Vec::new(), Compression::best());
    compressed.write_all(text)?;
    let name = path.file_name().unwrap_or_default().display();
    write(
        &path.with_file_name(format!("{name}.gz")),
        &compressed.finish()?,
    )
}

/// Lets systemd read the units, and say how well they protect the system.
fn verify_units(files: &Path) -> Result<()> {
    let mut verify = Command::new("systemd-analyze");
    verify.args(["verify", "--man=no"]);
    for name in [
        "ferrod.service",
        "ferrod-verify.service",
        "ferrod-verify.timer",
    ] {
        let unit = files.join("usr/lib/systemd/system").join(name);
        if name.ends_with(".service") {
            let mut security = Command::new("systemd-analyze");
            // In tenths of the points that systemd shows. A unit without any protection has 96.
            security.args(["security", "--offline=true", "--threshold=20"]);
            let report = shell::output(security.arg(&unit))?;
            println!("{}", report.lines().last().unwrap_or_default());
        }
        // The programs are not installed here.
        let programs = files.join("usr/bin").display().to_string();
        let text = std::fs::read_to_string(&unit)?.replace("/usr/bin", &programs);
        let copy = files.with_file_name(name);
        std::fs::write(&copy, text)?;
        verify.arg(copy);
    }
    shell::run(&mut verify)
}

/// Lets man format the pages, and fails if it warns.
fn verify_manuals(files: &Path) -> Result<()> {
    for section in std::fs::read_dir(files.join("usr/share/man"))? {
        let pages = std::fs::read_dir(section?.path())?;
        let pages: Result<Vec<_>, _> = pages.map(|page| Ok::<_, Error>(page?.path())).collect();
        let mut man = Command::new("man");
        man.args(["--warnings", "--encoding=UTF-8", "--local-file"]);
        let output = man.args(pages?).output()?;
        let warnings = String::from_utf8_lossy(&output.stderr);
        ensure!(warnings.is_empty(), "{warnings}");
    }
    Ok(())
}

/// Installs the package in a new Debian system, starts the programs, removes the package, and
/// checks that only data are left.
fn install_and_remove(package: &Path) -> Result<()> {
    let name = package.file_name().unwrap_or_default().to_string_lossy();
    let within = |script: &str| format!("--customize-hook=chroot \"$1\" sh -euxc '{script}'");
    let mut debian = Command::new("mmdebstrap");
    debian
        .args(["--variant=apt", "--include=adduser,ca-certificates"])
        .arg(format!("--customize-hook=copy-in {} /", package.display()))
        .arg(within(&format!(
            "apt install --yes /{name}; ferrod --version; /usr/lib/ferrod/etcdctl version; \
             su --shell /bin/sh ferrod --command \"touch /var/lib/ferrod/data\""
        )))
        .arg(within(
            "apt purge --yes ferrod; test -e /var/lib/ferrod/data; \
             left=$(find /etc /usr /var/lib/dpkg -name \"*ferrod*\"); test -z \"$left\"",
        ))
        .args([RELEASE, "/dev/null"]);
    shell::run(&mut debian)
}
