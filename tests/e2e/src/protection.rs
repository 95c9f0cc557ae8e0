//! Each flag that restricts access has its effect on every interface, or the start is refused.

mod certificates;
mod ways;

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

pub use certificates::{common_names_give_no_rights, restrictions_without_effect, tls_flags};
pub use ways::http_flags;

/// The flags for security that say what a member shows, or allow more, and restrict no client.
const NO_RESTRICTIONS: [&str; 12] = [
    "cert-file",
    "key-file",
    "client-cert-file",
    "client-key-file",
    "auto-tls",
    "peer-cert-file",
    "peer-key-file",
    "peer-client-cert-file",
    "peer-client-key-file",
    "peer-auto-tls",
    "peer-skip-client-san-verification",
    "self-signed-cert-validity",
];

/// Each flag that the help text lists under security has a case in these tests.
///
/// # Errors
/// With those that have none.
pub fn no_flag_is_forgotten(program: &Path) -> Result<()> {
    let help = Command::new(program).arg("--help").output()?;
    let help = String::from_utf8([help.stdout, help.stderr].concat())?;
    let (_, section) = help
        .split_once("\nSecurity:\n")
        .context("the section of the help text")?;
    let lines = section.lines().take_while(|line| !line.is_empty());
    let flags = lines.filter_map(|line| line.strip_prefix("  --")?.split(' ').next());
    let cases = certificates::CASES.iter().map(|case| case.flags);
    let cases = cases.chain(ways::CASES.iter().map(|case| case.flags));
    // The first flag of a case is its subject.
    let tested = cases.filter_map(|flags| flags.first()?.strip_prefix("--")?.split('=').next());
    let known: BTreeSet<&str> = tested.chain(NO_RESTRICTIONS).collect();
    let forgotten: Vec<&str> = flags.filter(|flag| !known.contains(flag)).collect();
    ensure!(forgotten.is_empty(), "no test for {forgotten:?}");
    Ok(())
}
