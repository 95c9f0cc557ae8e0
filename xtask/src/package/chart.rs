//! The Helm chart, and the manifests for users without Helm, which are what the chart renders.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use super::VERSION;
use crate::install;
use crate::shell;

/// The manifests, and the templates that they come from.
const MANIFESTS: [(&str, &[&str]); 2] = [
    (
        "ferrod.yaml",
        &[
            "services.yaml",
            "protection.yaml",
            "members.yaml",
            "statefulset.yaml",
        ],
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

/// What `ci/placement-values.yaml` must render, and how often. It has three kinds of pods.
const PLACEMENT: [(&str, usize); 16] = [
    (r#"imagePullSecrets: [{"name":"registry"}]"#, 3),
    (r#"nodeSelector: ssd: "true""#, 3),
    (r#"tolerations: [{"key":"dedicated""#, 3),
    (r#"priorityClassName: "high""#, 3),
    (r#"example.com/account: "12345678""#, 3),
    (r#"team: "storage""#, 3),
    ("ignored", 0),
    ("affinity: podAntiAffinity:", 1),
    ("topology.kubernetes.io/zone", 1),
    (r#"example.com/internal: "true""#, 1),
    (r#"prometheus.io/port: "2381""#, 1),
    ("kind: PodMonitor", 1),
    (".svc.example.internal", 2),
    ("store.example.com", 1),
    ("--auto-compaction-retention=1h", 1),
    ("matchLabels: app.kubernetes.io/name: ferrod-init", 1),
];

/// Changes of `ci/bucket-values.yaml`, and why the chart refuses them.
const REFUSED: [(&str, &str); 13] = [
    ("backups.bucket.url=", "need backups.bucket.url"),
    ("backups.bucket.url=file:///backups", "must begin with"),
    (
        "backups.bucket.url=s3://id:hunter2@backups",
        "user information",
    ),
    (
        "backups.bucket.endpoint=https://127.0.0.1/?hunter2",
        "or a query",
    ),
    (
        "backups.bucket.credentialsSecret=",
        "needs credentialsSecret",
    ),
    ("replicaCount=5", "replicaCount"),
    ("replicas=three", "replicas"),
    ("init=no", "init"),
    ("compaction=1000", "compaction"),
    (
        "compaction=1h,flags.auto-compaction-mode=revision",
        "either",
    ),
    ("membership.size=5", "must not exceed"),
    ("membership.avoidLeader={ferrod-3}", "is none of"),
    ("image.tag=0.1.0", "a newer release"),
];

/// Checks the chart and packs it.
pub(super) fn build(root: &Path, folder: &Path) -> Result<PathBuf> {
    let program = install::program(root, "helm", "helm")?;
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
    check_placement(helm)?;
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
    let words = |setting| words_of(render(setting));
    let alone = words("--set-string=backups.bucket.machineCredentials=false")?;
    let both = words("--set=backups.enabled=true")?;
    let unscheduled = words("--set=backups.bucket.verify=null")?;
    ensure!(
        !unscheduled.contains("CronJob"),
        "the chart has a job without a schedule"
    );
    ensure!(
        !alone.contains("kind: Job") && !alone.contains("--auto-compaction"),
        "a rendering that does not know the cluster founds or compacts it"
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
        let output = render(&format!("--set={setting}")).output()?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(
            !output.status.success() && error.contains(reason) && !error.contains("hunter2"),
            "the chart answers {setting} with {error:?}"
        );
    }
    Ok(())
}

/// Checks that the values for scheduling, scraping and names reach the objects.
fn check_placement(helm: impl Fn(&[&str]) -> Command) -> Result<()> {
    let values = "--values=chart/ci/placement-values.yaml";
    let monitor = "--set=metrics.podMonitor.enabled=true";
    let rendered = words_of(helm(&["template", "ferrod", "chart", values, monitor]))?;
    for (part, wanted) in PLACEMENT {
        let count = rendered.matches(part).count();
        ensure!(count == wanted, "the chart renders `{part}` {count} times");
    }
    Ok(())
}

/// The output of a command, with one space between words.
fn words_of(mut command: Command) -> Result<String> {
    let output = shell::output(&mut command)?;
    Ok(output.split_whitespace().collect::<Vec<_>>().join(" "))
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
