//! The Helm chart, and the manifests for users without Helm, which are what the chart renders.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use super::VERSION;
use crate::install::{self, Tool};
use crate::shell;

/// The manifests, and the templates that they come from.
const MANIFESTS: [(&str, &[&str]); 2] = [
    (
        "ferrod.yaml",
        &["services.yaml", "protection.yaml", "statefulset.yaml"],
    ),
    ("certificates.yaml", &["certificates.yaml"]),
];

/// What `ci/bucket-values.yaml` must render, with one space between words.
const ONCE: [&str; 6] = [
    "- name: tmp mountPath: /tmp",
    "- name: TMPDIR",
    r#"- "--backup-url=s3://backups/ferrod""#,
    "- --backup-interval=6h - --backup-keep=720h",
    r#"schedule: "17 3 * * *""#,
    r#"command: [ferroctl, backup, verify] args: - "s3://backups/ferrod""#,
];

/// What it must render both for the members and for the trial restore.
const OF_THE_BUCKET: [&str; 11] = [
    r#"s3://backups/ferrod""#,
    "readOnlyRootFilesystem: true",
    r#"- "--backup-endpoint=https://127.0.0.1:9000""#,
    r#"envFrom: - secretRef: name: "bucket-credentials""#,
    "- --backup-ca-file=/etc/ferrod/backup-ca/ca.crt",
    "- name: backup-ca mountPath: /etc/ferrod/backup-ca",
    r#"- name: backup-ca secret: secretName: "bucket-ca""#,
    "- --backup-key-file=/etc/ferrod/backup-keys/keys",
    "- name: backup-keys mountPath: /etc/ferrod/backup-keys",
    r#"- name: backup-keys secret: secretName: "bucket-keys""#,
    r#"serviceAccountName: "ferrod""#,
];

/// Changes of those values, and why the chart refuses them.
const REFUSED: [(&str, &str); 5] = [
    ("url=", "need backups.bucket.url"),
    ("url=file:///backups", "must begin with"),
    ("url=s3://id:hunter2@backups", "user information"),
    ("endpoint=https://127.0.0.1/?hunter2", "or a query"),
    ("credentialsSecret=", "needs credentialsSecret"),
];

/// Checks the chart and packs it.
pub(super) fn build(root: &Path, folder: &Path) -> Result<PathBuf> {
    let program = install::program(root, Tool::Helm, "helm")?;
    let helm = |args: &[&str]| {
        let mut helm = Command::new(&program);
        helm.current_dir(root.join("deploy")).args(args);
        helm
    };
    let about = std::fs::read_to_string(root.join("deploy/chart/Chart.yaml"))?;
    for key in ["version", "appVersion"] {
        let line = format!("\n{key}: {VERSION}\n");
        ensure!(
            about.contains(&line),
            "Chart.yaml has another {key} than {VERSION}"
        );
    }
    for settings in std::fs::read_dir(root.join("deploy/chart/ci"))? {
        let mut lint = helm(&["lint", "--quiet", "--strict", "chart", "--values"]);
        shell::run(lint.arg(settings?.path()))?;
    }
    for (name, templates) in MANIFESTS {
        let mut render = helm(&["template", "ferrod", "chart", "--namespace=ferrod"]);
        for template in templates {
            render.arg(format!("--show-only=templates/{template}"));
        }
        compare(
            &root.join("deploy/kubernetes").join(name),
            &shell::output(&mut render)?,
        )?;
    }
    check_bucket(helm)?;
    let mut pack = helm(&["package", "chart", "--destination"]);
    shell::run(pack.arg(folder))?;
    Ok(folder.join(format!("ferrod-{VERSION}.tgz")))
}

/// Checks what the chart renders for a bucket, and which settings it refuses.
fn check_bucket(helm: impl Fn(&[&str]) -> Command) -> Result<()> {
    let render = |setting: &str| {
        let values = "--values=chart/ci/bucket-values.yaml";
        helm(&["template", "ferrod", "chart", values, setting])
    };
    let words = |setting| -> Result<String> {
        let rendered = shell::output(&mut render(setting))?;
        Ok(rendered.split_whitespace().collect::<Vec<_>>().join(" "))
    };
    let alone = words("--set-string=backups.bucket.machineCredentials=false")?;
    let both = words("--set=backups.enabled=true")?;
    let unscheduled = words("--set=backups.bucket.verify=null")?;
    ensure!(
        !unscheduled.contains("CronJob"),
        "the chart has a job without a schedule"
    );
    let once = ONCE.map(|part| (part, 1));
    for (part, wanted) in once.into_iter().chain(OF_THE_BUCKET.map(|part| (part, 2))) {
        for rendered in [&alone, &both] {
            let count = rendered.matches(part).count();
            ensure!(count == wanted, "the chart renders `{part}` {count} times");
        }
    }
    ensure!(
        both.contains("--backup-dir") && !alone.contains("--backup-dir"),
        "--backup-dir does not follow backups.enabled"
    );
    ensure!(
        !(alone + &both).contains("machine-credentials"),
        "the chart allows the machine's credentials without being asked"
    );
    for (setting, reason) in REFUSED {
        let output = render(&format!("--set=backups.bucket.{setting}")).output()?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(
            !output.status.success() && error.contains(reason) && !error.contains("hunter2"),
            "the chart answers {setting} with {error:?}"
        );
    }
    Ok(())
}

/// Compares a manifest with what the chart renders. `UPDATE_EXPECT=1` rewrites it.
fn compare(manifest: &Path, rendered: &str) -> Result<()> {
    let lines = rendered
        .lines()
        .filter(|line| !line.starts_with("# Source: "));
    let lines = lines.filter(|line| !line.is_empty());
    let rendered: String = lines.map(|line| format!("{line}\n")).collect();
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(manifest, &rendered)?;
    }
    ensure!(
        std::fs::read_to_string(manifest).is_ok_and(|text| text == rendered),
        "{} is not what the chart renders: run `UPDATE_EXPECT=1 cargo xtask package chart`, and read the difference",
        manifest.display()
    );
    Ok(())
}
