//! `ferroctl doctor` while a cluster falls apart, whichever programs its members run.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_client::proto::alarm_request::AlarmAction;
use ferrod_client::proto::{AlarmRequest, AlarmType};
use ferrod_harness::clock::poll;
use ferrod_harness::programs::tool;
use ferrod_harness::users::{Admin, password_of};
use ferrod_harness::{Cluster, PATIENCE, Program, binaries, pages, run_test};
use serde_json::Value;

const NO_QUORUM: &str = "no-quorum, member-down, member-down";

pub(super) fn run(ferrod: &Program, released: bool) -> Result<()> {
    let (etcd, old) = (
        Program::etcd()?,
        released
            .then(|| binaries::installed("ferrod-0.1.0", "ferrod"))
            .transpose()?
            .map(Program::new),
    );
    let mut clusters = vec![
        ("ferrod", [ferrod; 3]),
        ("mixed", [ferrod, &etcd, &etcd]),
        ("etcd", [&etcd; 3]),
    ];
    clusters.extend(old.as_ref().map(|old| ("released", [old, old, ferrod])));
    for (name, programs) in clusters {
        run_test(async |folder| {
            let mut cluster = Cluster::new(ferrod.clone(), folder, 3)?;
            cluster.configure(|member, setup| {
                let limit = format!("--max-txn-ops={}", 200 + member);
                setup
                    .program(programs[member].clone())
                    .flag(limit)
                    .flag("--election-timeout=500")
            });
            cluster.start_all().await?;
            falls_apart(&mut cluster).await?;
            // A restarted etcd answers nothing.
            if name != "etcd" {
                restarted_survivor(&mut cluster, name != "released").await?;
            }
            Ok(())
        })
        .with_context(|| format!("doctor: {name}"))?;
        println!("ok: doctor: {name}");
    }
    Ok(())
}

async fn falls_apart(cluster: &mut Cluster) -> Result<()> {
    let first = format!("--endpoints={}", cluster.setup(0).endpoint());
    let all = format!(
        "{first},{},{}",
        cluster.setup(1).endpoint(),
        cluster.setup(2).endpoint()
    );
    let root = format!("--user=root:{}", password_of("root"));
    finds(&[&first], "", "200 on m1; 201 on m2; 202 on m3").await?;

    let client = cluster.client(0).await?;
    let alarm = AlarmRequest {
        action: AlarmAction::Activate.into(),
        member_id: cluster.id(1).await?,
        alarm: AlarmType::Nospace.into(),
    };
    client.maintenance().alarm(alarm).await?;
    finds(&[&first], "alarm", r#""member":"m2""#).await?;
    Admin::enable(client).await?;
    finds(&[&all], "alarm", "NOSPACE").await?;
    // The log records a commit only with the next entry. Without the put, a member that is killed
    // and finds no quorum would show the alarm again.
    for command in [&["alarm", "disarm"][..], &["put", "key", "value"]] {
        let flags = [first.as_str(), &root, "--dial-timeout=30s"];
        tool(&binaries::ferroctl()?, &[&flags, command].concat())?;
    }

    cluster.kill(2)?;
    finds(&[&first, &root], "member-down", "m3 does not answer").await?;
    cluster.kill(1)?;
    finds(
        &[&first, &root, "--dial-timeout=500ms"],
        NO_QUORUM,
        "1 of 3",
    )
    .await?;
    cluster.kill(0)?;
    finds(&[&all], "not-examined", "refused").await
}

async fn restarted_survivor(cluster: &mut Cluster, is_current: bool) -> Result<()> {
    let (url, aside) = (cluster.setup(0).endpoint(), "member.removed-1");
    let first = format!("--endpoints={url}");
    std::fs::create_dir(cluster.setup(0).data_dir().join(aside))?;
    cluster.spawn(0)?;
    finds(&[&first], NO_QUORUM, "Start m2, m3").await?;
    if is_current {
        finds(&[&first], NO_QUORUM, aside).await?;
        let page: Value =
            serde_json::from_slice(&pages::get(&url, "/dashboard/members").await?.body)?;
        ensure!(problems(&page["findings"]) == NO_QUORUM, "{page}");
        let top = tool(
            &binaries::ferroctl()?,
            &[&first, "top", "--cluster", "--no-keys"],
        )?;
        ensure!(top.starts_with("PROBLEM no-quorum"), "{top}");
    }
    Ok(())
}

/// Waits until `doctor` finds exactly these problems, with the right exit code, and prints these words.
async fn finds(flags: &[&str], expected: &str, words: &str) -> Result<()> {
    let (mut doctor, mut last) = (Command::new(binaries::ferroctl()?), String::new());
    doctor.args(["doctor", "-w", "json"]).args(flags);
    let found = poll(PATIENCE, async || {
        let output = doctor.output().ok()?;
        last = String::from_utf8(output.stdout).ok()?;
        (problems(&serde_json::from_str(&last).ok()?) == expected && last.contains(words))
            .then_some(output.status)
    });
    let status = found
        .await
        .with_context(|| format!("expected {expected:?} and {words:?}: {last}"))?;
    ensure!(
        status.code() == Some(i32::from(!expected.is_empty())),
        "{status}"
    );
    Ok(())
}

fn problems(findings: &Value) -> String {
    let all = findings.as_array().into_iter().flatten();
    let ids = all
        .filter(|it| it["severity"] == "problem")
        .filter_map(|it| it["id"].as_str());
    ids.collect::<Vec<_>>().join(", ")
}
