//! `cargo xtask fuzz`: gives the targets of `fuzz/` their committed inputs, or looks for new ones.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::not_run::NotRun;
use crate::{install, installation, shell};

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Targets in `fuzz/fuzz_targets`; all if none is given
    targets: Vec<String>,
    /// Look for new inputs for so long with each target; needs a nightly compiler
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    seconds: Option<u32>,
    /// Chooses the new inputs; 0 is a random one
    #[arg(long, default_value_t = 0)]
    seed: u32,
    /// Replace `fuzz/corpus` by the fewest inputs that reach the same code as all known ones
    #[arg(long, requires = "seconds")]
    keep: bool,
}

/// # Errors
/// If a target finds a fault, or has no inputs; [`NotRun`] without a nightly compiler.
pub(crate) fn run(root: &Path, options: &Options) -> Result<()> {
    let mut targets = options.targets.clone();
    if targets.is_empty() {
        for file in std::fs::read_dir(root.join("fuzz/fuzz_targets"))? {
            let name = file?.file_name().to_string_lossy().into_owned();
            targets.extend(name.strip_suffix(".rs").map(str::to_owned));
        }
    }
    for target in &targets {
        match options.seconds {
            Some(seconds) => search(root, target, seconds, options)?,
            None => replay(root, target)?,
        }
    }
    println!("fuzz: {} targets have found no fault", targets.len());
    Ok(())
}

fn replay(root: &Path, target: &str) -> Result<()> {
    let folder = tempfile::tempdir()?;
    shell::run(tar(root, target, folder.path()).arg("--extract"))?;
    let inputs = std::fs::read_dir(&folder)?.map(|input| Ok(input?.path()));
    let inputs: Vec<_> = inputs.collect::<Result<_>>()?;
    ensure!(!inputs.is_empty(), "{target} has no inputs");
    println!("{target}: {} inputs", inputs.len());
    let mut cargo = installation::cargo_outside(root, &root.join("fuzz"));
    let status = cargo
        .args(["run", "--locked", "--bin", target, "--"])
        .args(inputs)
        .status()?;
    // libFuzzer's exit code for a fault is that of a check which was not run.
    ensure!(status.success(), "{target} ended with {status}");
    Ok(())
}

/// The inputs that it finds stay in `target/fuzz` for the next search.
fn search(root: &Path, target: &str, seconds: u32, options: &Options) -> Result<()> {
    shell::output(Command::new("rustup").args(["run", "nightly", "rustc", "--version"])).context(
        NotRun::because("fuzzing needs `rustup toolchain install nightly`"),
    )?;
    let program = install::ensure(root, "fuzz")?.join("bin/cargo-fuzz");
    let folder = shell::target(root).join("fuzz").join(target);
    let fuzz = |corpora: &[&Path], flags: &str| {
        let mut fuzz = shell::command("rustup", root);
        fuzz.args(["run", "nightly"]).arg(&program);
        fuzz.args(["run", target])
            .args(corpora)
            .arg("--")
            .args(flags.split(' '));
        shell::run(fuzz.arg(format!("-artifact_prefix={}/", folder.display())))
    };
    let corpus = folder.join("corpus");
    std::fs::create_dir_all(&corpus)?;
    if root.join(archive(target)).exists() {
        shell::run(tar(root, target, &corpus).arg("--extract"))?;
    }
    fuzz(
        &[&corpus],
        &format!("-max_total_time={seconds} -seed={}", options.seed),
    )?;
    if options.keep {
        let fewest = tempfile::tempdir()?;
        fuzz(&[fewest.path(), &corpus], "-merge=1 -use_counters=0")?;
        let create = "--create --sort=name --mtime=@0 --numeric-owner --owner=0 --group=0 .";
        shell::run(tar(root, target, fewest.path()).args(create.split(' ')))?;
    }
    Ok(())
}

fn archive(target: &str) -> String {
    format!("fuzz/corpus/{target}.tar.gz")
}

fn tar(root: &Path, target: &str, folder: &Path) -> Command {
    let mut tar = shell::command("tar", folder);
    tar.args(["--gzip", "--file"])
        .arg(root.join(archive(target)));
    tar
}
