//! The disaster drill: all members of a cluster lose their data, and a backup brings every key,
//! revision and lease back.
//!
//! Everything is done by the commands of an operator, which a shell runs. They are those of etcd's
//! tools, with ferroctl under their names and then with the real ones.
//!
//! The members have the ports and addresses that the commands name. So the drill runs in a network
//! of its own.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, anyhow, ensure};
use ferrod_client::tls::KeyPair;
use ferrod_harness::binaries;
use ferrod_harness::stored_data::StoredData;
use ferrod_harness::{Cluster, Program, run_alone, run_test};
use ferrod_tls::sets::Ca;

use crate::kubernetes;

/// Ports for clients and for members.
const PORTS: [u16; 2] = [2379, 2380];

const FILES: &str = "--cacert=ca.pem --cert=server.pem --key=server-key.pem";
const ENDPOINTS: &str =
    "--endpoints=https://127.0.0.1:2379,https://127.0.0.2:2379,https://127.0.0.3:2379";
const CLUSTER: &str = "--initial-cluster \"etcd-0=https://127.0.0.1:2380,etcd-1=https://127.0.0.2:2380,etcd-2=https://127.0.0.3:2380\"";
const BACKUP: &str = "backup/snapshot-20261217.db";

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Number of objects in the cluster
    #[arg(long, default_value_t = 2_000)]
    pub objects: u64,
    /// Decides what the objects are
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// This process has a network of its own already
    #[arg(long, hide = true)]
    pub is_alone: bool,
}

/// Loses all data twice, and restores them.
///
/// # Errors
/// When a command fails, or something is not as it was.
pub fn run(options: &Options) -> Result<()> {
    if !options.is_alone {
        return run_alone();
    }
    run_test(async |folder| {
        let mut drill = Drill::start(folder).await?;
        let client = drill.client(0).await?;
        let written = kubernetes::fill(&client, options.objects, options.seed).await?;
        ensure!(written == options.objects, "{written} objects were written");
        drop(client);

        let own = drill.tools("own", binaries::ferroctl()?, binaries::ferroctl()?)?;
        drill.by_hand(&own, restore_by_ferroctl).await?;
        println!("{written} objects came back by ferroctl under the name etcdctl");
        let real = drill.tools(
            "real",
            binaries::etcd("etcdctl")?,
            binaries::etcd("etcdutl")?,
        )?;
        drill.by_hand(&real, restore_by_etcdutl).await?;
        println!("{written} objects came back by the real etcdctl and etcdutl");
        Ok(())
    })
}

/// The commands that make the data directory of a member from the backup.
fn restore_by_ferroctl(member: usize, data_dir: &Path) -> String {
    format!("etcdctl {}", restore(member, data_dir))
}

/// Since version 3.6 another tool restores. It makes the data directory of an etcd, which is then
/// migrated.
fn restore_by_etcdutl(member: usize, data_dir: &Path) -> String {
    let restore = restore(member, data_dir);
    let data_dir = data_dir.display();
    format!("etcdutl {restore}\nferroctl migrate --data-dir={data_dir}")
}

fn restore(member: usize, data_dir: &Path) -> String {
    let (host, data_dir) = (member + 1, data_dir.display());
    format!(
        "snapshot restore {BACKUP} --name etcd-{member} {CLUSTER} --initial-cluster-token etcd-cluster \
         --initial-advertise-peer-urls https://127.0.0.{host}:2380 --data-dir={data_dir}"
    )
}

/// A cluster with TLS, and the folder in which the operator works.
struct Drill {
    folder: PathBuf,
    cluster: Cluster,
    ca_file: PathBuf,
    certificate: KeyPair,
}

impl Drill {
    async fn start(folder: &Path) -> Result<Drill> {
        let ca = Ca::new("etcd-ca").map_err(|error| anyhow!(error))?;
        let ca_file = folder.join("ca.pem");
        std::fs::write(&ca_file, ca.pem())?;
        let issued = ca.issue_at("etcd", &["127.0.0.1", "127.0.0.2", "127.0.0.3"]);
        let issued = issued.map_err(|error| anyhow!(error))?;
        // As often, servers, members and clients have the same certificate.
        let certificate = issued
            .write(folder, "server")
            .map_err(|error| anyhow!(error))?;
        let (ca, KeyPair { cert, key }) = (ca_file.display(), &certificate);
        let (cert, key) = (cert.display(), key.display());
        let program = Program::ferrod()?
            .clients_over_tls()
            .peers_over_tls()
            .flag("--client-cert-auth")
            .flag(format!("--trusted-ca-file={ca}"))
            .flag(format!("--cert-file={cert}"))
            .flag(format!("--key-file={key}"))
            .flag("--peer-client-cert-auth")
            .flag(format!("--peer-trusted-ca-file={ca}"))
            .flag(format!("--peer-cert-file={cert}"))
            .flag(format!("--peer-key-file={key}"));
        std::fs::create_dir(folder.join("backup"))?;
        let mut cluster = Cluster::new(program, folder, 3)?;
        cluster.configure(|member, setup| {
            let host = format!("127.0.0.{}", member + 1);
            setup.at(&format!("etcd-{member}"), host, PORTS)
        });
        cluster.start_all().await?;
        Ok(Drill {
            folder: folder.to_owned(),
            cluster,
            ca_file,
            certificate,
        })
    }

    async fn client(&self, member: usize) -> Result<ferrod_client::Client> {
        let endpoint = self.cluster.setup(member).endpoint();
        ferrod_harness::certificates::connect(
            &endpoint,
            &self.ca_file,
            Some(self.certificate.clone()),
        )
        .await
    }

    /// A client of each member.
    async fn clients(&self) -> Result<Vec<ferrod_client::Client>> {
        let mut clients = Vec::new();
        for member in self.cluster.members() {
            clients.push(self.client(member).await?);
        }
        Ok(clients)
    }

    /// A folder with programs for the operator.
    fn tools(&self, name: &str, etcdctl: PathBuf, etcdutl: PathBuf) -> Result<PathBuf> {
        let tools = self.folder.join(name);
        std::fs::create_dir(&tools)?;
        let ferroctl = binaries::ferroctl()?;
        for (name, program) in [
            ("etcdctl", etcdctl),
            ("etcdutl", etcdutl),
            ("ferroctl", ferroctl),
        ] {
            symlink(std::path::absolute(program)?, tools.join(name))?;
        }
        Ok(tools)
    }

    /// Runs commands, the first of which that fails ends them, and returns their output.
    fn shell(&self, tools: &Path, commands: &str) -> Result<String> {
        let path = std::env::var("PATH").unwrap_or_default();
        let output = Command::new("sh")
            .args(["-ec", commands])
            .env("PATH", format!("{}:{path}", tools.display()))
            .current_dir(&self.folder)
            .output()?;
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let errors = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "{commands}\n{text}{errors}");
        Ok(text)
    }

    /// Checks the cluster and saves a backup. Then all members lose their data, and get them back
    /// from this backup.
    async fn by_hand(&mut self, tools: &Path, restore: fn(usize, &Path) -> String) -> Result<()> {
        let before = StoredData::read(&self.client(0).await?).await?;
        let run = |drill: &Drill, command: &str| {
            drill.shell(tools, &format!("export ETCDCTL_API=3\n{command}"))
        };
        let check_health = |drill: &Drill| {
            let health = run(
                drill,
                &format!("etcdctl {FILES} {ENDPOINTS} endpoint health"),
            )?;
            let healthy = "is healthy: successfully committed proposal: took = ";
            ensure!(health.matches(healthy).count() == 3, "{health}");
            Ok(())
        };
        check_health(self)?;
        let api = "/registry/apiregistration.k8s.io/apiservices/v1.apps";
        let found = run(self, &format!("etcdctl {FILES} {ENDPOINTS} get {api}"))?;
        let begin = format!("{api}\nk8s\0");
        ensure!(found.starts_with(&begin), "{api} is {found:?}");
        let version = run(self, &format!("etcdctl {FILES} {ENDPOINTS} version"))?;
        ensure!(version.starts_with("etcdctl version: 3."), "{version}");
        let listed = run(
            self,
            &format!("etcdctl {FILES} {ENDPOINTS} get / --prefix --keys-only"),
        )?;
        let listed = listed.lines().filter(|line| !line.is_empty()).count();
        ensure!(listed == before.keys(), "{listed} keys are listed");
        let one = "--endpoints=https://127.0.0.1:2379";
        run(
            self,
            &format!("etcdctl {FILES} {one} snapshot save {BACKUP}"),
        )?;

        self.cluster.kill_all()?;
        for member in self.cluster.members() {
            let data_dir = self.cluster.setup(member).data_dir();
            std::fs::remove_dir_all(&data_dir)?;
            run(self, &restore(member, &data_dir))?;
        }
        self.cluster.start_all().await?;
        check_health(self)?;
        std::fs::remove_file(self.folder.join(BACKUP))?;
        before.check(&self.clients().await?, 0).await
    }
}
