//! The program in `tests/java`, with the libraries of jetcd.

use std::path::Path;

use anyhow::Result;

use super::{once, system};
use crate::shell;

/// Compiles the program into `folder`, with all of the compiler's lints.
pub(super) fn install(root: &Path, folder: &Path) -> Result<()> {
    system::install("javac", "default-jdk-headless")?;
    system::install("mvn", "maven")?;
    let source = root.join("tests/java");
    once(
        folder,
        &std::fs::read_to_string(source.join("pom.xml"))?,
        |folder, pom| {
            std::fs::write(folder.join("pom.xml"), pom)?;
            let copy = [
                "--quiet",
                "dependency:copy-dependencies",
                "-DoutputDirectory=.",
            ];
            shell::run(shell::command("mvn", folder).args(copy))
        },
    )?;
    let flags = ["-Xlint:all", "-Werror", "-classpath", "*", "-d", "."];
    shell::run(
        shell::command("javac", folder)
            .args(flags)
            .arg(source.join("User.java")),
    )
}
