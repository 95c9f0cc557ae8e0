//! The members of `deploy/kubernetes` form a cluster with TLS and backups.
//!
//! Kubernetes itself is not needed. Each member gets the arguments, variables, certificates and
//! names that the manifests give its pod. Only folders and addresses are other ones.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, anyhow, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::{Member, PATIENCE, Program, Setup, block_on, run_alone};
use ferrod_harness::{binaries, pages};
use ferrod_tls::sets::Ca;

const MANIFEST: &str = include_str!("../../../deploy/kubernetes/ferrod.yaml");
const CERTIFICATES: &str = include_str!("../../../deploy/kubernetes/certificates.yaml");

/// The domain of the members.
const DOMAIN: &str = "ferrod-members.ferrod.svc";

/// Options of the suite.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// The server; ferrod if none is named
    #[arg(long)]
    pub subject: Option<PathBuf>,
    /// This process has a network of its own already
    #[arg(long, hide = true)]
    pub is_alone: bool,
}

/// Starts the members, and uses them as `kubectl exec` and the probes do.
///
/// # Errors
/// If the manifests do not fit to each other or to the server.
pub fn run(options: &Options) -> Result<()> {
    if !options.is_alone {
        return run_alone();
    }
    let folder = tempfile::tempdir()?;
    certificates(folder.path())?;
    let pods = (0..3).map(|number| Pod::new(number, folder.path()));
    let pods = pods.collect::<Result<Vec<Pod>>>()?;
    let program = Program::under_test(options.subject.as_deref())?;
    let members = { pods.iter() }.map(|pod| pod.start(program.clone()));
    let members = members.collect::<Result<Vec<Member>>>()?;
    let members = { members.into_iter() }.map(Member::wait);
    let _members = members.collect::<Result<Vec<Member>>>()?;

    let list = pods[0].ferroctl(&["member", "list"])?;
    for pod in &pods {
        let url = format!("https://{}.{DOMAIN}:2379", pod.name);
        ensure!(list.contains(&url), "{url} is not in the list\n{list}");
    }
    pods[1].ferroctl(&["put", "key", "value"])?;
    let value = pods[2].ferroctl(&["get", "--print-value-only", "key"])?;
    ensure!(value.trim() == "value", "read {value:?}");
    pods[2].ferroctl(&["endpoint", "health", "--cluster"])?;
    block_on(async {
        for pod in &pods {
            for path in values("path: ").filter(|path| path.ends_with('z')) {
                let url = format!("http://{}:2381", pod.address);
                let page = pages::get(&url, path).await?;
                ensure!(page.status == 200, "{path} answers {}", page.status);
            }
        }
        let backup = poll(PATIENCE, async || {
            let files = pods.iter().filter_map(|pod| pod.backups().ok()).flatten();
            { files }.find(|name| name.ends_with(".db")).map(|_| ())
        });
        backup.await.context("no member writes a backup")
    })?;
    println!("pods: three members with TLS and backups, as the manifests start them");
    Ok(())
}

/// A pod of the stateful set.
struct Pod {
    name: String,
    address: String,
    folder: PathBuf,
    /// Texts of the manifest, and what stands for them here.
    places: Vec<(String, String)>,
}

impl Pod {
    fn new(number: u8, shared: &Path) -> Result<Pod> {
        let name = format!("ferrod-{number}");
        let address = format!("127.0.0.{}", number + 11);
        let folder = shared.join(&name);
        std::fs::create_dir_all(folder.join("backups"))?;
        // As the service without an address for the cluster makes them known.
        let hosts = (0..3).map(|other| format!("127.0.0.{} ferrod-{other}.{DOMAIN}\n", other + 11));
        let hosts = format!("{address} localhost\n") + &hosts.collect::<String>();
        std::fs::write(folder.join("hosts"), hosts)?;
        let places = vec![
            ("$(POD_NAME)".to_owned(), name.clone()),
            ("0.0.0.0".to_owned(), address.clone()),
            ("/etc/ferrod".to_owned(), shared.display().to_string()),
            (
                "/var/lib/ferrod".to_owned(),
                folder.join("volume").display().to_string(),
            ),
            (
                "/var/backups/ferrod".to_owned(),
                folder.join("backups").display().to_string(),
            ),
        ];
        Ok(Pod {
            name,
            address,
            folder,
            places,
        })
    }

    /// A text of the manifest as it is for this pod.
    fn fill(&self, text: &str) -> String {
        let places = self.places.iter();
        places.fold(text.to_owned(), |text, (from, to)| text.replace(from, to))
    }

    fn start(&self, program: Program) -> Result<Member> {
        let flags = values("- --").map(|flag| format!("--{}", self.fill(flag)));
        let program = flags.fold(program, Program::flag);
        // The first backup comes after an interval.
        let program = program.flag("--backup-interval=1s");
        let program = program.launcher(self.launcher());
        Setup::named(&self.name, program, &self.folder)?.spawn()
    }

    /// Starts another program that sees the pod's names of hosts.
    fn launcher(&self) -> Vec<OsString> {
        let hosts = self.folder.join("hosts");
        let script = format!(
            "mount --bind '{}' /etc/hosts && exec \"$@\"",
            hosts.display()
        );
        ["unshare", "--mount", "sh", "-c", &script, "sh"]
            .map(OsString::from)
            .into()
    }

    fn ferroctl(&self, args: &[&str]) -> Result<String> {
        let words = self.launcher();
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).arg(binaries::ferroctl()?);
        let variables = variables().map(|(name, value)| (name, self.fill(value)));
        let output = command.args(args).envs(variables).output()?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        ensure!(
            output.status.success(),
            "{args:?} at {}: {stderr}",
            self.name
        );
        Ok(String::from_utf8(output.stdout)?)
    }

    fn backups(&self) -> Result<Vec<String>> {
        let files = std::fs::read_dir(self.folder.join("backups"))?;
        files
            .map(|file| Ok(file?.file_name().to_string_lossy().into_owned()))
            .collect()
    }
}

/// What follows `start` in the lines of the manifest that begin with it.
fn values(start: &str) -> impl Iterator<Item = &'static str> {
    MANIFEST
        .lines()
        .filter_map(move |line| line.trim().strip_prefix(start))
}

/// The variables to which the manifest gives a value.
fn variables() -> impl Iterator<Item = (&'static str, &'static str)> {
    let lines = MANIFEST.lines().map(str::trim);
    let pairs = lines.clone().zip(lines.skip(1));
    pairs.filter_map(|(name, value)| {
        name.strip_prefix("- name: ")
            .zip(value.strip_prefix("value: "))
    })
}

/// Issues what cert-manager would issue, each from a CA of its own, into the folders `server` and
/// `peer`.
fn certificates(folder: &Path) -> Result<()> {
    for name in ["server", "peer"] {
        let folder = folder.join(name);
        std::fs::create_dir_all(&folder)?;
        let wanted = format!("\n  secretName: ferrod-{name}\n");
        let certificate = CERTIFICATES
            .split("---\n")
            .find(|one| one.contains(&wanted));
        let certificate = certificate.with_context(|| format!("no certificate for {name}"))?;
        let names = certificate.split("dnsNames:\n").nth(1).unwrap_or_default();
        let names = names.lines().map_while(|line| line.strip_prefix("    - "));
        let names: Vec<&str> = names.map(|name| name.trim_matches('"')).collect();
        let ca = Ca::new(name).map_err(|error| anyhow!(error))?;
        std::fs::write(folder.join("ca.crt"), ca.pem())?;
        let issued = ca
            .issue_at("", &names)
            .and_then(|one| one.write(&folder, "tls"));
        let issued = issued.map_err(|error| anyhow!(error))?;
        std::fs::rename(issued.cert, folder.join("tls.crt"))?;
        std::fs::rename(issued.key, folder.join("tls.key"))?;
    }
    Ok(())
}
