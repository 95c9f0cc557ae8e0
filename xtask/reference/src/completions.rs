//! Completion scripts for bash, zsh and fish. ferroctl makes its own.

use std::path::Path;

use anyhow::{Result, ensure};
use clap::Command;
use clap_complete::Shell;
use ferrod_ctl::{Environment, Terminal};

/// The shells, with the places where Debian expects their scripts.
const SHELLS: [(Shell, &str, &str, &str); 3] = [
    (Shell::Bash, "usr/share/bash-completion/completions", "", ""),
    (Shell::Zsh, "usr/share/zsh/vendor-completions", "_", ""),
    (
        Shell::Fish,
        "usr/share/fish/vendor_completions.d",
        "",
        ".fish",
    ),
];

/// Writes all scripts below `folder`.
pub(crate) fn write(mut server: Command, folder: &Path) -> Result<()> {
    for (shell, place, before, after) in SHELLS {
        let place = folder.join(place);
        std::fs::create_dir_all(&place)?;
        let mut script = Vec::new();
        clap_complete::generate(shell, &mut server, "ferrod", &mut script);
        std::fs::write(place.join(format!("{before}ferrod{after}")), script)?;
        let mut script = Vec::new();
        let terminal = Terminal::new(std::io::empty(), &mut script, std::io::stderr());
        let words = ["ferroctl", "completion", &shell.to_string()].map(Into::into);
        let code = ferrod_ctl::run(words, Environment::default(), terminal);
        ensure!(code == 0, "ferroctl has no completion for {shell}");
        std::fs::write(place.join(format!("{before}ferroctl{after}")), script)?;
    }
    Ok(())
}
