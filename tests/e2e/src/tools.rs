//! The commands of `ferroctl` with real members and their files.

mod refusals;
mod stopped;
mod tree;
mod volumes;

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::Setup;
use ferrod_harness::programs::{ends, restore_words};

pub use refusals::tls_refusals;
pub use stopped::{of_last_survivor, of_stopped_member};
pub use tree::tree_adds_up;
pub use volumes::on_volumes;

/// How a command has ended.
struct Outcome {
    is_success: bool,
    output: String,
    errors: String,
}

/// The program. The words of its commands are separated by blanks.
struct Ferroctl<'p>(&'p Path);

impl Ferroctl<'_> {
    async fn run(&self, line: &str) -> Result<Outcome> {
        let mut command = Command::new(self.0);
        command.args(line.split_whitespace()).env_clear();
        let output = tokio::task::spawn_blocking(move || ends(&mut command)).await?;
        let output = output.with_context(|| line.to_owned())?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Ok(Outcome {
            is_success: output.status.success(),
            output: text(&output.stdout),
            errors: text(&output.stderr),
        })
    }

    /// Runs a command that must succeed, and returns its output.
    async fn succeeds(&self, line: &str) -> Result<String> {
        let outcome = self.run(line).await?;
        ensure!(outcome.is_success, "{line}: {}", outcome.errors);
        Ok(outcome.output)
    }

    /// Runs a command that must fail with these words, and returns all that it says.
    async fn fails(&self, line: &str, reason: &str) -> Result<String> {
        let outcome = self.run(line).await?;
        ensure!(!outcome.is_success, "{line} succeeds");
        ensure!(
            outcome.errors.contains(reason),
            "{line}: {}",
            outcome.errors
        );
        Ok(outcome.errors)
    }
}

/// The command that restores a member which does not run yet.
fn restore(source: &Path, member: &Setup) -> String {
    restore_words(source, member).join(" ")
}

/// The flags for a running member. The limits are long, because the machine may be busy.
fn at(member: &Setup) -> String {
    let endpoint = member.endpoint();
    format!("--endpoints={endpoint} --command-timeout=25s --dial-timeout=25s")
}
