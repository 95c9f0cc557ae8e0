//! Copies a directory after each step of both conversions, which is what a kill would leave.
//!
//! etcd must serve all data from such a copy, or stop. ferrod must serve them in any case.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_datadir::Directories;
use ferrod_harness::stored_data::StoredData;
use ferrod_harness::{Setup, block_on};
use ferrod_migrate::{ConversionStep, EtcdMember};

use super::{ProgramPair, succeeds};
use crate::from_etcd::content;

pub(super) fn run(pair: &ProgramPair, seed: u64) -> Result<String> {
    let folder = tempfile::tempdir()?;
    let home = folder.path().join("member");
    let dirs = Directories {
        data_dir: home.join("data"),
        wal_dir: Some(home.join("wal")),
    };
    let pair = pair.flag(&format!("--wal-dir={}", dirs.wal_dir().display()));
    let etcd = Setup::new(pair.etcd.clone(), &home)?;
    let ferrod = etcd.clone().program(pair.ferrod.clone());
    let member = etcd.start()?;
    block_on(content::fill(&etcd.endpoint(), seed))?;
    let wanted = block_on(StoredData::read_at(&etcd.endpoint()))?;
    member.kill()?;

    let mut copies: Vec<Result<PathBuf>> = Vec::new();
    let mut copy = |step| {
        if step == ConversionStep::Changed {
            let to = folder.path().join(copies.len().to_string());
            copies.push(copy_tree(&home, &to).map(|()| to));
        }
    };
    EtcdMember::read(&dirs)?.convert(None, &mut copy)?;
    ferrod_migrate::to_etcd(&dirs, &pair.version, &mut copy)?;

    let (steps, mut served) = (copies.len(), 0);
    for (step, copy) in copies.into_iter().enumerate() {
        std::fs::remove_dir_all(&home)?;
        std::fs::rename(copy?, &home)?;
        let mut check = || {
            match etcd.start() {
                Ok(_member) => {
                    served += 1;
                    has(&etcd, &wanted).context("etcd")?;
                }
                Err(error) => ensure!(
                    error.to_string().contains("ended while starting"),
                    "{error}"
                ),
            }
            let _member = ferrod.start()?;
            has(&ferrod, &wanted).context("ferrod")
        };
        check().with_context(|| format!("after step {step} of {steps}"))?;
    }
    ensure!(
        0 < served && served < steps,
        "etcd served after {served} of {steps} steps"
    );
    Ok(format!(
        "ferrod started after each of {steps} steps; etcd served after {served}, and stopped after the others"
    ))
}

fn has(member: &Setup, wanted: &StoredData) -> Result<()> {
    wanted.compare(&block_on(StoredData::read_at(&member.endpoint()))?)
}

fn copy_tree(from: &Path, to: &Path) -> Result<()> {
    succeeds(
        Command::new("cp")
            .args(["-R", "--sparse=always"])
            .args([from, to]),
    )
    .map(drop)
}
