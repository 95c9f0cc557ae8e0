//! ferroctl changes the version of etcd's files as etcdutl does.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::{Setup, block_on};

use super::content;
use super::{Programs, content_of, output, succeed, text};

/// Changes the files of an etcd back and forth. The real etcdutl agrees, and etcd still serves
/// them.
pub(super) fn run(programs: &Programs, folder: &Path) -> Result<()> {
    let setup = Setup::new(programs.etcd.clone(), &folder.join("versions"))?;
    let member = setup.start()?;
    block_on(content::fill(&setup.endpoint(), 3))?;
    let wanted = content_of(&member)?;
    member.stop()?;
    let data_dir = setup.data_dir();
    for version in ["3.6", "3.5", "3.7", "3.6"] {
        let target = format!("--target-version={version}");
        let migrate = ["migrate", "--data-dir", text(&data_dir)?, &target];
        succeed(&programs.ferroctl, &migrate)?;
        let agreed = output(&programs.etcdutl, &migrate)?;
        let said = String::from_utf8_lossy(&agreed.stderr);
        ensure!(
            said.contains("storage version up-to-date"),
            "{version}: {said}"
        );
    }
    let member = setup.start()?;
    wanted
        .compare(&content_of(&member)?)
        .context("after a change of the version")?;
    member.stop()?;
    Ok(())
}
