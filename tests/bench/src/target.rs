//! The member or cluster that is measured, with the data that a scenario needs.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use ferrod_harness::usage::{anonymous_memory, disk_use};
use ferrod_harness::{Client, Cluster, Member, Program, free_port};
use ferrod_proto::etcdserverpb::{CompactionRequest, RangeRequest};
use ferrod_tls::sets::Ca;

use super::link::ServerAddress;
use super::load::{Crowd, Running, closed_loop, finish};
use super::meter::Meter;
use super::objects::end_of;
use super::requests::{Content, Fill, PREFIX};

/// The only flag of the members: the default quota is too small for some scenarios of minutes.
pub(crate) const QUOTA: &str = "--quota-backend-bytes=8589934592";

/// How large and how long a run is.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Size {
    /// Length of a window in seconds.
    pub(crate) seconds: f64,
    /// Factor on the numbers of keys.
    pub(crate) scale: f64,
    /// Members of the cluster.
    pub(crate) members: usize,
    /// How often a leader is killed or moved.
    pub(crate) repeats: u32,
}

impl Size {
    /// `keys` keys at full scale.
    pub(crate) fn keys(&self, keys: u64) -> u64 {
        ((keys as f64 * self.scale) as u64).max(1_000)
    }

    /// Seconds before a window opens.
    pub(crate) fn warm(&self) -> f64 {
        (self.seconds / 5.0).min(2.0)
    }
}

/// The members that are measured, on data of their own until they are dropped.
#[derive(Debug)]
pub(crate) struct Target {
    pub(crate) size: Size,
    pub(crate) cluster: Cluster,
    /// The program of all members.
    pub(crate) binary: PathBuf,
    /// Holds the data of all members.
    folder: PathBuf,
    /// Where a sole member also listens.
    tls: Option<ServerAddress>,
}

impl Target {
    /// Starts as many members as `size` says of `binary` on fresh data directories in `folder`.
    pub(crate) async fn start(binary: &Path, folder: &Path, size: Size) -> Result<Self> {
        Self::of_program(Program::new(binary).flag(QUOTA), folder, size).await
    }

    /// The same for a program with flags of its own.
    pub(crate) async fn of_program(program: Program, folder: &Path, size: Size) -> Result<Self> {
        let mut target = Self::prepare(program, folder, size)?;
        target.cluster.start_all().await?;
        Ok(target)
    }

    /// The same without starting the members.
    pub(crate) fn prepare(program: Program, folder: &Path, size: Size) -> Result<Self> {
        if folder.exists() {
            std::fs::remove_dir_all(folder).context("remove the last run")?;
        }
        let binary = program.path().to_owned();
        let mut cluster = Cluster::new(program, folder, size.members)?;
        let tls = match size.members {
            1 => Some(serve_tls(&mut cluster, folder)?),
            _ => None,
        };
        Ok(Self {
            size,
            cluster,
            binary,
            folder: folder.to_owned(),
            tls,
        })
    }

    /// Where the member serves clients over TLS.
    pub(crate) fn tls_address(&self) -> Result<ServerAddress> {
        self.tls.clone().context("only a sole member serves TLS")
    }

    pub(crate) fn is_etcd(&self) -> bool {
        self.binary.ends_with("etcd")
    }

    /// The client port of the first member.
    pub(crate) fn port(&self) -> u16 {
        self.cluster.setup(0).client_port()
    }

    /// The client ports of the running members.
    pub(crate) fn ports(&self) -> Vec<u16> {
        let running = self.cluster.running().into_iter();
        running
            .map(|member| self.cluster.setup(member).client_port())
            .collect()
    }

    /// The process ids of the running members.
    pub(crate) fn pids(&self) -> Vec<u32> {
        let members = self.cluster.members();
        let running = members.filter_map(|member| self.cluster.process(member).ok());
        running.map(Member::pid).collect()
    }

    /// Anonymous memory of all running members, in bytes.
    pub(crate) fn memory(&self) -> Result<u64> {
        self.pids().into_iter().map(anonymous_memory).sum()
    }

    /// The folder of the members' data, which is removed at the end.
    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    /// Puts `keys` keys.
    pub(crate) async fn fill(&self, keys: u64, content: Content) -> Result<()> {
        const CONNECTIONS: u64 = 8;
        let meter = Meter::new();
        let crowd = Crowd {
            callers: 16,
            connections: CONNECTIONS as usize,
            pause: Duration::ZERO,
        };
        let running = closed_loop(&self.ports(), crowd, &meter, |connection| {
            let connection = connection as u64;
            let share = keys * connection / CONNECTIONS..keys * (connection + 1) / CONNECTIONS;
            Fill::new(share, content, 100)
        })
        .await?;
        finish(running).await?;
        let count = self.count(PREFIX).await?;
        ensure!(
            meter.refused() == 0,
            "{} transactions were refused",
            meter.refused()
        );
        ensure!(count == keys, "{count} keys are there after putting {keys}");
        Ok(())
    }

    /// The number of keys with this prefix.
    pub(crate) async fn count(&self, prefix: &'static str) -> Result<u64> {
        let request = RangeRequest {
            key: prefix.into(),
            range_end: end_of(prefix),
            count_only: true,
            ..Default::default()
        };
        let answer = self.cluster.client(0).await?.kv().range(request).await?;
        Ok(answer.into_inner().count.try_into()?)
    }

    /// Starts compacting everything but the newest revision every `every`.
    pub(crate) async fn compact_every(&self, every: Duration, meter: &Meter) -> Result<Running> {
        let (client, meter) = (self.cluster.client(0).await?, meter.clone());
        let mut running = Running::new();
        running.spawn_local(async move {
            while !meter.is_stopped() {
                tokio::time::sleep(every).await;
                compact(&client, false).await?;
            }
            Ok(())
        });
        Ok(running)
    }

    /// Compacts everything but the newest revision. If `physical`, waits until the rest is deleted.
    pub(crate) async fn compact(&self, physical: bool) -> Result<()> {
        compact(&self.cluster.client(0).await?, physical).await
    }

    /// Bytes on disk of all members without their logs.
    pub(crate) fn file_size(&self) -> Result<u64> {
        let members = self.cluster.members();
        let sizes = members.map(|member| disk_use(&self.cluster.setup(member).data_dir(), "wal"));
        sizes.sum()
    }
}

async fn compact(client: &Client, physical: bool) -> Result<()> {
    let probe = RangeRequest {
        key: "/".into(),
        ..Default::default()
    };
    let answer = client.kv().range(probe).await?.into_inner();
    let revision = answer.header.context("an answer has a header")?.revision;
    let request = CompactionRequest { revision, physical };
    client.kv().compact(request).await?;
    Ok(())
}

/// Lets a sole member listen on a second port, with TLS.
fn serve_tls(cluster: &mut Cluster, folder: &Path) -> Result<ServerAddress> {
    let failed = |error| anyhow!("make a certificate: {error}");
    let ca = Ca::new("bench").map_err(failed)?;
    let issued = ca.issue_at("server", &["127.0.0.1"]);
    let server = issued.and_then(|issued| issued.write(folder, "server"));
    let server = server.map_err(failed)?;
    let port = free_port()?;
    cluster.configure(|_, setup| {
        let urls = format!("{},https://127.0.0.1:{port}", setup.endpoint());
        setup
            .flag(format!("--listen-client-urls={urls}"))
            .flag(format!("--cert-file={}", server.cert.display()))
            .flag(format!("--key-file={}", server.key.display()))
    });
    ServerAddress::encrypted(port)
}

impl Drop for Target {
    fn drop(&mut self) {
        // A failure leaves files that only disturb the next run, which removes them.
        let _ = self.cluster.kill_all();
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}
