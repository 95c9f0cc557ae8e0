//! Follows `docs/disaster.md`: runs the commands of all its code blocks, once for the bucket and
//! once for a file.
//!
//! The line before a block says where its commands run. Names, addresses and paths are replaced by
//! those of the test, which also plays systemd's part.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::stored_data::StoredData;
use ferrod_harness::{binaries, clock};

use super::{Drill, bucket_url};

/// By how much the page raises the revision.
const BUMP: i64 = 1_000_000_000;

/// The beginning of the page's commands for the service.
const SERVICE: &str = "systemctl ";

/// Commands of the page.
#[derive(Debug, PartialEq)]
struct CodeBlock {
    /// Whether each machine runs them, and not only the first.
    is_for_all: bool,
    commands: String,
}

/// The heading of the steps for a file.
const FROM_FILE: &str = "\n## From a backup file\n";

/// The cluster loses its data twice, and the page tells what to do.
pub(super) async fn follow(drill: &mut Drill, tools: &Path) -> Result<()> {
    let page = std::fs::read_to_string(binaries::workspace().join("docs/disaster.md"))?;
    let (first, second) = page
        .split_once(FROM_FILE)
        .context("the page has no steps for a file")?;
    let (first, second) = (code_blocks(first)?, code_blocks(second)?);
    let ([settings, stop, list, restore, rest @ ..], [choose @ .., restore_file]) =
        (&first[..], &second[..])
    else {
        bail!("the page has too few commands");
    };
    ensure!(settings.is_for_all, "each machine needs the settings");
    let from_bucket = [stop, list, restore].into_iter().chain(rest);
    drill.wait_until_shipped(tools).await?;
    lose_and_restore(drill, tools, settings, from_bucket.collect()).await?;
    let from_file = choose.iter().chain([stop, restore_file]).chain(rest);
    drill
        .client(0)
        .await?
        .put("/after", "the first restore")
        .await?;
    lose_and_restore(drill, tools, settings, from_file.collect()).await
}

/// Two of three members lose their data.
async fn lose_and_restore(
    drill: &mut Drill,
    tools: &Path,
    settings: &CodeBlock,
    steps: Vec<&CodeBlock>,
) -> Result<()> {
    let before = StoredData::read(&drill.client(0).await?).await?;
    for member in [1, 2] {
        drill.cluster.kill(member)?;
        std::fs::remove_dir_all(drill.cluster.setup(member).data_dir().join("member"))?;
    }
    for step in steps {
        let machines = if step.is_for_all { 0..3 } else { 0..1 };
        for machine in machines.clone() {
            let settings = drill.adapt(&settings.commands, machine)?;
            run(drill, tools, machine, &settings, &step.commands).await?;
        }
        // A member serves only when others run.
        for machine in drill.cluster.running() {
            drill.cluster.wait_ready(machine).await?;
        }
    }
    before.check(&drill.clients().await?, BUMP).await
}

/// Runs the commands of a step on a machine, after its settings.
async fn run(
    drill: &mut Drill,
    tools: &Path,
    machine: usize,
    settings: &str,
    commands: &str,
) -> Result<()> {
    let mut rest = commands;
    while let Some(at) = rest.find(SERVICE) {
        let (before, service) = rest.split_at(at);
        drill.shell(tools, &format!("{settings}{before}"))?;
        let (line, after) = service.split_once('\n').unwrap_or((service, ""));
        match line {
            "systemctl stop ferrod" if !drill.cluster.running().contains(&machine) => {}
            "systemctl stop ferrod" => {
                drill.cluster.stop(machine).await?;
            }
            "systemctl start --no-block ferrod" => drill.cluster.spawn(machine)?,
            _ => bail!("the test does not know {line:?}"),
        }
        rest = after;
    }
    drill.shell(tools, &format!("{settings}{rest}")).map(drop)
}

impl Drill {
    /// Waits until the bucket has all writes.
    async fn wait_until_shipped(&self, tools: &Path) -> Result<()> {
        let written = self.client(0).await?.put("/before", "the disaster").await?;
        let end = format!(
            "to revision {} at",
            written.header.unwrap_or_default().revision
        );
        let list = format!("ferroctl backup list {}", bucket_url(&self.folder));
        let shipped = async || {
            self.shell(tools, &list)
                .ok()
                .filter(|windows| windows.contains(&end))
        };
        let windows = clock::poll(Duration::from_secs(300), shipped).await;
        windows.map(drop).context("the bucket lacks the last write")
    }

    /// The settings of the page with the names, addresses and paths of a machine in this test.
    fn adapt(&self, settings: &str, machine: usize) -> Result<String> {
        let own = format!("NAME=etcd-{machine} ADDRESS=127.0.0.{}\n", machine + 1);
        let data_dir = self.cluster.setup(machine).data_dir();
        let (data_dir, folder) = (data_dir.display(), self.folder.display());
        let mut adapted = settings.to_owned();
        for (on_page, here) in [
            ("NAME=m1 ADDRESS=10.0.0.1\n", own),
            ("m1=", "etcd-0=".to_owned()),
            ("m2=", "etcd-1=".to_owned()),
            ("m3=", "etcd-2=".to_owned()),
            ("//10.0.0.", "//127.0.0.".to_owned()),
            ("TOKEN=my-cluster\n", "TOKEN=etcd-cluster\n".to_owned()),
            ("OWNER=ferrod\n", "OWNER=$(id -un)\n".to_owned()),
            ("=/var/lib/ferrod\n", format!("={data_dir}\n")),
            (
                "=s3://backups/ferrod\n",
                format!("={}\n", bucket_url(&self.folder)),
            ),
            ("=/var/backups/", format!("={folder}/backup/")),
            ("=/etc/ferrod/", format!("={folder}/")),
        ] {
            // Else a command could change files outside of the test.
            ensure!(adapted.contains(on_page), "the page has no {on_page:?}");
            adapted = adapted.replace(on_page, &here);
        }
        Ok(adapted)
    }
}

/// The shell commands of a page. The line before each block ends with "on each machine:" or "on one
/// machine:".
fn code_blocks(page: &str) -> Result<Vec<CodeBlock>> {
    let mut blocks = Vec::new();
    let mut lines = page.lines();
    let mut place = "";
    while let Some(line) = lines.next() {
        if line != "```sh" {
            place = if line.is_empty() { place } else { line };
            continue;
        }
        let is_for_all = place.ends_with("on each machine:");
        ensure!(
            is_for_all || place.ends_with("on one machine:"),
            "after {place:?} it is not clear where to run the commands"
        );
        let commands = lines.by_ref().take_while(|line| *line != "```");
        let commands = commands.map(|line| format!("{line}\n")).collect();
        blocks.push(CodeBlock {
            is_for_all,
            commands,
        });
    }
    Ok(blocks)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_before_a_block_says_where_to_run_it() {
        let page = "# Title\n\nDo this on each machine:\n\n```sh\na \\\n  b\nc\n```\nAnd, on one machine:\n```sh\nd\n```\n";
        let block = |is_for_all, commands: &str| CodeBlock {
            is_for_all,
            commands: commands.to_owned(),
        };
        let expected = [block(true, "a \\\n  b\nc\n"), block(false, "d\n")];
        assert_eq!(code_blocks(page).unwrap(), expected);
        assert!(code_blocks("Somewhere:\n```sh\na\n```\n").is_err());
    }
}
