//! The server and the command line client of one version.

use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

/// The programs of a release, or those of this build.
#[derive(Debug, Clone)]
pub struct Programs {
    pub(super) ferrod: PathBuf,
    /// `None` for the library of this build, because cargo may not have built the program.
    pub(super) ferroctl: Option<PathBuf>,
}

impl Programs {
    /// The programs of this build, with the server at `ferrod`.
    pub fn current(ferrod: &Path) -> Programs {
        Programs {
            ferrod: ferrod.to_owned(),
            ferroctl: None,
        }
    }

    pub(super) fn in_folder(folder: &Path) -> Result<Programs> {
        let folder = std::path::absolute(folder)?;
        Ok(Programs {
            ferrod: folder.join("ferrod"),
            ferroctl: Some(folder.join("ferroctl")),
        })
    }

    /// Runs the program that the first word names: `ferrod`, or the client under one of its names.
    /// Returns whether it succeeded, and all that it printed.
    pub(super) fn output(&self, words: &[&str]) -> Result<(bool, String)> {
        let (name, args) = words.split_first().context("a program has a name")?;
        let program = match (*name, &self.ferroctl) {
            ("ferrod", _) => &self.ferrod,
            (_, Some(ferroctl)) => ferroctl,
            (_, None) => return run_library(words),
        };
        let output = Command::new(program).arg0(name).args(args).output();
        let output = output.with_context(|| format!("start {}", program.display()))?;
        let text = String::from_utf8([output.stdout, output.stderr].concat())?;
        Ok((output.status.success(), text))
    }

    /// Like [`Programs::output`], for a command that must succeed.
    pub(super) fn run(&self, words: &[&str]) -> Result<String> {
        let (succeeded, text) = self.output(words)?;
        ensure!(succeeded, "{}: {text}", words.join(" "));
        Ok(text)
    }
}

fn run_library(words: &[&str]) -> Result<(bool, String)> {
    let (mut output, mut errors) = (Vec::new(), Vec::new());
    // A command has a runtime of its own, which cannot run within that of the caller.
    let code = std::thread::scope(|scope| {
        let command = scope.spawn(|| {
            let terminal = ferrod_ctl::Terminal::new(std::io::empty(), &mut output, &mut errors);
            let words = words.iter().map(Into::into);
            ferrod_ctl::run(words, ferrod_ctl::Environment::default(), terminal)
        });
        command.join().ok().context("the command panicked")
    })?;
    Ok((code == 0, String::from_utf8([output, errors].concat())?))
}
