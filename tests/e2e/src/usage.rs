//! Who fills the store and who calls it: `ferroctl usage`, `top`, `/usage`, and the warning.

use std::path::Path;

use anyhow::{Result, ensure};
use ferrod_harness::programs::tool;
use ferrod_harness::users::{Admin, password_of};
use ferrod_harness::{Cluster, Program, pages, run_test};
use serde_json::{Value, json};

/// The counts are right, also after a restart, and only root sees them.
///
/// # Errors
/// If not.
pub fn is_counted_for_administrators(ferrod: &Path, ferroctl: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::new(ferrod), folder, 1).await?;
        let stopped = Cluster::new(Program::new(ferrod), &folder.join("stopped"), 1)?;
        let url = cluster.setup(0).endpoint();
        let endpoint = format!("--endpoints={url}");
        let ctl = |args: &[&str]| tool(ferroctl, &[&[&endpoint[..]], args].concat());
        let report = |args: &[&str]| {
            anyhow::Ok(serde_json::from_str::<Value>(&ctl(&[
                &["usage", "-w=json"],
                args,
            ]
            .concat())?)?)
        };
        for number in 0..10 {
            let key = format!("/registry/pods/a/{}", number % 4);
            cluster.put(0, &key, vec![0; 10_000]).await?;
        }
        cluster.put(0, "/registry/\x1b[2J/a", "value").await?;
        let pods = &report(&["--callers", "/registry/pods"])?[0];
        ensure!(
            [&pods["caller"], &pods["writes"]] == [&json!("127.0.0.1"), &json!(10)],
            "{pods}"
        );
        ensure!(pods["received_bytes"].as_u64() > Some(100_000), "{pods}");
        for _ in 0..2 {
            let largest = &report(&["/registry/"])?["children"][0];
            let values = |name: &str| largest[name].as_u64().map(|bytes| bytes / 10_000);
            ensure!(
                [values("live_bytes"), values("history_bytes")] == [Some(4), Some(6)],
                "{largest}"
            );
            cluster.kill_all()?;
            cluster.start_all().await?;
        }
        ensure!(report(&["/registry/pods/a/1"])?["total"]["keys"] == 1);
        ensure!(ctl(&["usage", "--limit=1", "/registry/"])?.contains("(others)"));
        // The report of one member is shown although another one is down.
        let down = format!("--endpoints={}", stopped.setup(0).endpoint());
        let args = [
            &endpoint,
            &down,
            "--command-timeout=1s",
            "usage",
            "--callers",
        ];
        let output = std::process::Command::new(ferroctl).args(args).output()?;
        let [rows, errors] = [&output.stdout, &output.stderr].map(|o| String::from_utf8_lossy(o));
        ensure!(rows.contains("127.0.0.1") && errors.contains("Failed to get the callers"));
        ensure!(!output.status.success());
        let text = ctl(&["top", &down])?;
        let missing = format!("No callers from {}.", stopped.setup(0).endpoint());
        ensure!(text.contains(&missing) && !text.contains("quit"), "{text}");
        // Another format, from a flag or from the environment, only earns a warning.
        let top = || {
            let mut top = std::process::Command::new(ferroctl);
            top.args([&endpoint, "top"]);
            top
        };
        for top in [top().arg("-w=json"), top().env("ETCDCTL_WRITE_OUT", "json")] {
            let output = top.output()?;
            let [table, errors] =
                [&output.stdout, &output.stderr].map(|o| String::from_utf8_lossy(o));
            ensure!(
                output.status.success() && table.contains("leader"),
                "{errors}"
            );
            ensure!(
                errors.starts_with("Warning: top only draws tables"),
                "{errors}"
            );
        }
        ensure!(ctl(&["usage", "--hex", "/registry/"])?.contains(r"\x2f\x1b\x5b"));
        let text = ctl(&["usage", "/registry/"])?;
        ensure!(
            text.contains("/registry/pods/") && !text.contains('\x1b'),
            "{text}"
        );
        let page: Value =
            serde_json::from_str(&pages::get(&url, "/usage?prefix=%2Fregistry/").await?.text())?;
        ensure!(page["total"]["keys"] == 5, "{page}");

        let admin = Admin::enable(cluster.client(0).await?).await?;
        admin.add_user("app").await?;
        let login = |name| format!("--user={name}:{}", password_of(name));
        ensure!(ctl(&["usage"]).is_err() && ctl(&["usage", &login("app")]).is_err());
        ensure!(!pages::get(&url, "/usage").await?.text().contains("total"));
        let text = ctl(&["usage", "--callers", &login("root")])?;
        ensure!(text.contains("app@127.0.0.1"), "{text}");
        // It sees its own calls, and needs no watch for that.
        let text = ctl(&["top", &login("root")])?;
        ensure!(
            text.contains("CALLER") && text.contains("root@127.0.0.1"),
            "{text}"
        );
        Ok(())
    })
}

/// Near the quota, the log names the prefix that has grown.
///
/// # Errors
/// If it does not.
pub fn the_warning_names_the_prefix(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(ferrod).flag("--quota-backend-bytes=4000000");
        let cluster = Cluster::start(program, folder, 1).await?;
        let mut random = vec![0; 100_000];
        fastrand::Rng::with_seed(1).fill(&mut random);
        for number in 0..33 {
            cluster
                .put(0, &format!("/registry/events/a/{number}"), random.clone())
                .await?;
        }
        cluster
            .wait_for_log(0, r#""grown":"\"/registry/events/\" +"#)
            .await
    })
}
