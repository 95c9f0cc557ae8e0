//! Checks the alert rules with Prometheus' own tool. A test of ferrod's metrics checks that what
//! rules and dashboard read exists.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::install;
use crate::shell;

/// Checks the syntax of the rules, and runs their tests.
pub(super) fn check(root: &Path) -> Result<()> {
    let promtool = install::program(root, "prometheus", "promtool")?;
    let folder = root.join("deploy/prometheus");
    for args in [
        ["check", "rules", "alerts.yaml"],
        ["test", "rules", "tests.yaml"],
        ["test", "rules", "outages.yaml"],
    ] {
        let mut check = Command::new(&promtool);
        shell::run(check.current_dir(&folder).args(args))?;
    }
    Ok(())
}
