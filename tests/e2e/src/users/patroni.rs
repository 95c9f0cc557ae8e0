//! Patroni decides by a lease which of two hosts takes writes for PostgreSQL.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries;
use ferrod_harness::clock::poll;
use ferrod_harness::{Cluster, PATIENCE, Program, free_port, run_test};

use super::documented::configuration;
use crate::daemon::Daemon;

/// The key in which Patroni's leader stores how much PostgreSQL has written.
const STATUS: &str = "/service/main/status";
/// Rows that are written in each situation.
const ROWS: usize = 20;

/// Writes rows while ferrod's leader dies, and while both leaders die at once.
pub(super) fn run() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::ferrod()?, folder, 3).await?;
        let mut hosts = [Host::new("pg1", folder)?, Host::new("pg2", folder)?];
        for host in &mut hosts {
            host.start(&cluster)?;
        }
        let ports = [hosts[0].port, hosts[1].port];
        let database = Database::new(ports)?;
        let scenario = async {
            database
                .call("create table if not exists steps (n int primary key)")
                .await?;
            database.wait_for_standby().await?;
            let first = database.leader().await?;
            database.write(0).await?;

            let leader = cluster.leader().await?;
            cluster.kill(leader)?;
            let round = next_round(&cluster, 0).await?;
            database.write(1).await?;
            next_round(&cluster, round).await?;
            ensure!(
                database.leader().await? == first,
                "PostgreSQL's leader changed"
            );
            cluster.restart(leader).await?;

            let dead = usize::from(first != ports[0]);
            let leader = cluster.leader().await?;
            cluster.kill(leader)?;
            hosts[dead].kill();
            database.write(2).await?;
            ensure!(
                database.leader().await? == ports[1 - dead],
                "no other leads"
            );

            cluster.restart(leader).await?;
            hosts[dead].start(&cluster)?;
            database.wait_for_standby().await?;
            let rows = database.call("select count(*) from steps").await?;
            ensure!(rows == (3 * ROWS).to_string(), "{rows} rows are left");
            println!("{rows} rows, and nothing was lost");
            cluster.check_same_data().await
        };
        let done = scenario.await;
        let log = |host: &Host| host.patroni.as_ref().map(|patroni| patroni.log_tail(12));
        done.with_context(|| {
            format!(
                "the ends of Patroni's logs: {:#?}",
                hosts.each_ref().map(log)
            )
        })
    })
}

/// Waits until Patroni's leader has stored its status after a revision, with whatever member is
/// left. It does so in its next round if PostgreSQL has written anything.
pub(super) async fn next_round(cluster: &Cluster, after: i64) -> Result<i64> {
    let round = poll(PATIENCE, async || {
        let client = cluster.client(cluster.running().pop()?).await.ok()?;
        let revision = client.get(STATUS).await.ok()??.mod_revision;
        (revision > after).then_some(revision)
    });
    round.await.context("Patroni does not store its status")
}

/// A host with PostgreSQL and Patroni.
pub(super) struct Host {
    name: &'static str,
    folder: PathBuf,
    pub(super) port: u16,
    api_port: u16,
    patroni: Option<Daemon>,
}

impl Host {
    pub(super) fn new(name: &'static str, folder: &Path) -> Result<Host> {
        Ok(Host {
            name,
            folder: folder.to_owned(),
            port: free_port()?,
            api_port: free_port()?,
            patroni: None,
        })
    }

    pub(super) fn start(&mut self, cluster: &Cluster) -> Result<()> {
        let at = |port: u16| format!("127.0.0.1:{port}");
        let shown = |path: &Path| path.display().to_string();
        let settings: [(&str, &str); 7] = [
            ("pg1", self.name),
            ("10.0.0.11:8008", &at(self.api_port)),
            ("10.0.0.11:5432", &at(self.port)),
            ("10.0.0.0/24", "127.0.0.1/32"),
            (
                "/var/lib/postgresql/main",
                &shown(&self.folder.join(self.name)),
            ),
            ("/usr/lib/postgresql/18/bin", &shown(&programs()?)),
            ("/var/run/postgresql", &shown(&self.folder)),
        ];
        let file = self.folder.join(format!("{}.yml", self.name));
        std::fs::write(&file, configuration("patroni.md", cluster, &settings)?)?;
        // PostgreSQL refuses to run as root, and must die with Patroni, as on a host that loses its
        // power.
        let mut command = Command::new("unshare");
        command
            .args(["--user", "--map-user=1000", "--map-group=1000"])
            .args(["--pid", "--fork", "--kill-child", "--mount-proc"])
            .arg(binaries::of_tool("patroni", "patroni")?)
            .arg(file)
            // It keeps a file with passwords there.
            .env("HOME", &self.folder);
        self.patroni = Some(Daemon::start(self.name, &mut command, &self.folder)?);
        Ok(())
    }

    /// Whether Patroni has taken the writes away from PostgreSQL.
    pub(super) fn was_demoted(&self) -> bool {
        self.patroni
            .as_ref()
            .is_some_and(|it| it.log().to_lowercase().contains("demot"))
    }

    fn kill(&mut self) {
        self.patroni = None;
    }
}

/// The folder of PostgreSQL's programs, which Patroni must know.
fn programs() -> Result<PathBuf> {
    let program = binaries::of_tool("postgresql", "pg_rewind")?.canonicalize()?;
    let folder = program.parent().context("a program lies in a folder")?;
    Ok(folder.to_owned())
}

/// PostgreSQL as its clients see it: the host that takes writes.
pub(super) struct Database {
    psql: PathBuf,
    address: String,
}

impl Database {
    pub(super) fn new([first, second]: [u16; 2]) -> Result<Database> {
        Ok(Database {
            psql: programs()?.join("psql"),
            address: format!(
                "host=127.0.0.1,127.0.0.1 port={first},{second} user=postgres password=change-me dbname=postgres \
                 connect_timeout=3 target_session_attrs=read-write"
            ),
        })
    }

    /// Sends a statement until it succeeds.
    pub(super) async fn call(&self, statement: &str) -> Result<String> {
        let mut problem = String::new();
        let answer = poll(PATIENCE, async || {
            let mut psql = Command::new(&self.psql);
            psql.args(["--no-psqlrc", "--no-align", "--tuples-only", "--quiet"]);
            let output = psql.args(["--command", statement, &self.address]).output();
            let output = output
                .inspect_err(|error| problem = error.to_string())
                .ok()?;
            problem = String::from_utf8_lossy(&output.stderr).into_owned();
            let answer = String::from_utf8_lossy(&output.stdout).trim().to_owned();
            output.status.success().then_some(answer)
        });
        let answer = answer.await;
        answer.with_context(|| format!("{statement}: {problem}"))
    }

    /// Writes rows of their own for each situation.
    async fn write(&self, situation: usize) -> Result<()> {
        for n in situation * ROWS..(situation + 1) * ROWS {
            // An attempt without an answer may have succeeded.
            let statement = format!("insert into steps values ({n}) on conflict do nothing");
            self.call(&statement).await?;
        }
        Ok(())
    }

    /// The port of the host that takes writes.
    async fn leader(&self) -> Result<u16> {
        Ok(self.call("select inet_server_port()").await?.parse()?)
    }

    /// Waits until another host has every write before it is acknowledged.
    async fn wait_for_standby(&self) -> Result<()> {
        let count = "select count(*) from pg_stat_replication where sync_state = 'sync'";
        let standby = poll(PATIENCE, async || {
            let count = self.call(count).await.ok()?;
            (count == "1").then_some(())
        });
        standby.await.context("no standby")
    }
}
