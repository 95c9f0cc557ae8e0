//! One member goes from etcd to ferrod and back several times. Each program writes, and the next one
//! must have all of it.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::programs::{refuses, text};
use ferrod_harness::stored_data::StoredData;
use ferrod_harness::{Member, Setup, block_on};

use super::{ProgramPair, ferroctl, succeeds};
use crate::from_etcd::content;

const ROOT: &str = "--user=root:secret";

pub(super) fn run(pair: &ProgramPair, seed: u64) -> Result<String> {
    let folder = tempfile::tempdir()?;
    travel(pair, &folder.path().join("plain"), seed)?;
    let apart = pair.flag(&format!(
        "--wal-dir={}",
        folder.path().join("wal").display()
    ));
    travel(&apart, &folder.path().join("apart"), seed + 1).context("with --wal-dir")?;
    with_authentication(pair, &folder.path().join("users")).context("with authentication")?;
    Ok("a member went back and forth, also with --wal-dir and with authentication".to_owned())
}

fn travel(pair: &ProgramPair, folder: &Path, seed: u64) -> Result<()> {
    let etcd = Setup::new(pair.etcd.clone(), folder)?;
    let ferrod = etcd.clone().program(pair.ferrod.clone());
    let mut member = etcd.start()?;
    block_on(content::fill(&etcd.endpoint(), seed))?;
    let report = succeeds(&mut ferroctl(&etcd, &["migrate", "--check"])?)?;
    let way_back = format!(
        "--to-etcd {} --data-dir {}",
        pair.version,
        etcd.data_dir().display()
    );
    ensure!(
        report.contains("can move to ferrod")
            && report.contains("The data take")
            && report.contains(&way_back),
        "{report}"
    );
    let learner = [
        "member",
        "add",
        "learner",
        "--learner",
        "--peer-urls=http://127.0.0.1:1",
    ];
    let added = succeeds(&mut ferroctl(&etcd, &learner)?)?;
    let learner = added
        .split_whitespace()
        .nth(1)
        .context("the id of the learner")?;

    for (number, next) in [&ferrod, &etcd, &ferrod, &etcd, &ferrod]
        .into_iter()
        .enumerate()
    {
        if number == 2 {
            succeeds(&mut ferroctl(next, &["member", "remove", learner])?)?;
        }
        write(next, number)?;
        let before = seen(next)?;
        // After a kill, the last writes are only in the log.
        end(member, number < 2)?;
        if number % 2 == 1 {
            let said = succeeds(&mut pair.to_etcd(next)?)?;
            ensure!(said.contains("of etcd now"), "{said}");
            let again = succeeds(&mut pair.to_etcd(next)?)?;
            ensure!(again.contains("of etcd already"), "{again}");
        }
        member = next.start()?;
        let after = seen(next)?;
        before
            .0
            .compare(&after.0)
            .with_context(|| format!("after change {number}"))?;
        ensure!(
            before.1 == after.1,
            "other members: {} and {}",
            before.1,
            after.1
        );
    }
    let report = succeeds(&mut ferroctl(&ferrod, &["migrate", "--check"])?)?;
    ensure!(report.contains("All members run ferrod"), "{report}");
    refuses(&pair.to_etcd(&ferrod)?.output()?, &["another process"])?;
    let boots = std::fs::read_to_string(ferrod.data_dir().join("member/boots"))?;
    ensure!(
        boots.contains(r#""boot": 3"#),
        "the count of starts is lost: {boots}"
    );
    ensure!(ferrod.log().contains("converted the data directory"));
    Ok(())
}

fn end(member: Member, by_kill: bool) -> Result<()> {
    match by_kill {
        true => member.kill(),
        false => member.stop().map(drop),
    }
}

/// The data, and the list of members.
fn seen(member: &Setup) -> Result<(StoredData, String)> {
    let members = succeeds(&mut ferroctl(
        member,
        &["member", "list", "--write-out=fields"],
    )?)?;
    let members = members
        .lines()
        .filter(|line| !line.starts_with("\"RaftTerm\""));
    let content = block_on(StoredData::read_at(&member.endpoint()))?;
    Ok((content, members.collect()))
}

/// Adds a user, and a lease with a key.
fn write(member: &Setup, number: usize) -> Result<()> {
    let name = format!("name{number}");
    succeeds(&mut ferroctl(
        member,
        &["user", "add", &format!("{name}:secret")],
    )?)?;
    let granted = succeeds(&mut ferroctl(member, &["lease", "grant", "10000"])?)?;
    let lease = granted
        .split_whitespace()
        .nth(1)
        .context("the id of the lease")?;
    succeeds(&mut ferroctl(
        member,
        &["put", &name, "value", "--lease", lease],
    )?)
    .map(drop)
}

/// Each program is killed with writes and logins in its log that only it has applied.
fn with_authentication(pair: &ProgramPair, folder: &Path) -> Result<()> {
    let etcd = Setup::new(pair.etcd.clone(), folder)?;
    let ferrod = etcd.clone().program(pair.ferrod.clone());
    let ctl = |line: &str| ferroctl(&etcd, &line.split(' ').collect::<Vec<_>>());
    let mut member = etcd.start()?;
    for line in [
        "user add root:secret",
        "user add ann:secret",
        "role add shop",
        "role grant-permission shop readwrite shop/ --prefix",
        "user grant-role ann shop",
        "auth enable",
    ] {
        succeeds(&mut ctl(line)?)?;
    }
    let report = text(&ctl(&format!("{ROOT} migrate --check"))?.output()?);
    ensure!(
        report.contains("authentication enabled") && report.contains("The data take"),
        "{report}"
    );
    for (number, next) in [&ferrod, &etcd, &ferrod].into_iter().enumerate() {
        succeeds(&mut ctl(&format!(
            "--user=ann:secret put shop/{number} value"
        ))?)?;
        refuses(
            &ctl("--user=ann:secret put other value")?.output()?,
            &["permission denied"],
        )?;
        let all = || succeeds(&mut ctl(&format!("{ROOT} get a --from-key"))?);
        let before = all()?;
        member.kill()?;
        if number % 2 == 1 {
            succeeds(&mut pair.to_etcd(next)?)?;
        }
        member = next.start()?;
        ensure!(all()? == before, "other keys after change {number}");
        refuses(&ctl("get shop/0")?.output()?, &["user name is empty"])?;
    }
    Ok(())
}
