//! M3's cluster code, by the program in `tests/go/m3`.

use std::process::Command;

use anyhow::Result;
use ferrod_harness::binaries;
use ferrod_harness::{Cluster, Program, run_test};

use super::documented::configuration;
use crate::worker::work;

/// Changes a placement and values, and elects a leader.
pub(super) fn run() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::ferrod()?, folder, 3).await?;
        let cache = folder.join("m3kv").display().to_string();
        let settings = configuration("m3.md", &cluster, &[("/var/lib/m3kv", &cache)])?;
        let file = folder.join("m3.yml");
        std::fs::write(&file, settings)?;
        let program = binaries::target_dir().join("tools/m3/bin/m3");
        work(&mut cluster, Command::new(program).arg(file)).await
    })
}
