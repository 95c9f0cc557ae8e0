//! The first of three members stays up but cannot serve. Clients that know all three must not notice.

use std::fs::File;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_client::{Client, Config, KeyRange};
use ferrod_harness::clock::poll;
use ferrod_harness::disk::{PausingDisk, SmallDisk};
use ferrod_harness::member_files::{first_segment, flip_in_the_middle};
use ferrod_harness::{Cases, Cluster, PATIENCE, Program, binaries, pages, run_test};

use super::kubernetes::{self, ControlPlane};
use super::patroni::{Database, Host, next_round};
use crate::corruption_check::change_row;
use crate::life_cycle::certificates::PeerCertificates;
use crate::worker::Worker;

const SICK: usize = 0;
const LEADER: usize = 1;
const CALLS: usize = 30;
const TIMEOUT: Duration = Duration::from_secs(8);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Leaderless,
    Full,
    Stalled,
    Fenced,
    Recovering,
    Spare,
}

pub(super) fn run(only: &[String]) -> Result<()> {
    use State::{Fenced, Full, Leaderless, Recovering, Spare, Stalled};
    kubernetes::add_addresses()?;
    let cases = Cases::only(only);
    for state in [Leaderless, Full, Stalled, Fenced, Recovering, Spare] {
        let name = format!("{state:?}").to_lowercase();
        cases.run(&name, || {
            run_test(async |folder| check(state, folder).await)
        });
    }
    cases.finish()
}

async fn check(state: State, folder: &Path) -> Result<()> {
    let plain = Program::ferrod()?.flag("--strict-reconfig-check=false");
    let (certificates, program) = PeerCertificates::new(&folder.join("right"), plain.clone())?;
    let (_, cut_off) = PeerCertificates::new(&folder.join("wrong"), plain)?;
    let mut cluster = Cluster::new(
        program.clone(),
        folder,
        3 + usize::from(state == State::Spare),
    )?;
    let (syncs, pausing) = PausingDisk::under(program, folder)?;
    cluster.configure_one(SICK, |setup| setup.program(pausing.clone()));
    let sick = cluster.setup(SICK).clone();
    std::fs::create_dir_all(sick.data_dir())?;
    let disk = SmallDisk::mount(&sick.data_dir(), "300m")?;
    match state {
        State::Spare => {
            cluster
                .init(
                    3,
                    &certificates.ferroctl_flags().each_ref().map(String::as_str),
                )
                .await?
        }
        _ => cluster.start_all().await?,
    }
    cluster.move_leader(LEADER).await?;
    cluster.put(SICK, "key", "true").await?;
    let users = Users::start(&cluster, folder).await?;

    let words = match state {
        State::Leaderless | State::Recovering => {
            cluster.stop(SICK).await?;
            if state == State::Recovering {
                flip_in_the_middle(&first_segment(&sick)?)?;
            }
            cluster.configure_one(SICK, |setup| setup.program(cut_off.clone()));
            cluster.spawn(SICK)?;
            if state == State::Recovering {
                "RECOVERING"
            } else {
                "NO LEADER"
            }
        }
        State::Full => {
            disk.fill()?;
            for _ in 0..40 {
                cluster.put(LEADER, "large", vec![7; 1 << 20]).await?;
            }
            "the disk is full"
        }
        State::Stalled => {
            syncs.pause()?;
            cluster.put(LEADER, "other", "value").await?;
            cluster.wait_for_log(SICK, "sending clients on").await?;
            "the disk has not answered"
        }
        State::Fenced => {
            // With an absent learner, two voters are too few to replace its data.
            cluster.add(LEADER, true).await?;
            cluster.get(SICK, "key").await?;
            cluster.stop(SICK).await?;
            change_row(&sick.data_dir(), b"key", b"lies")?;
            cluster.spawn(SICK)?;
            cluster.wait_end(SICK).await?;
            cluster.spawn(SICK)?;
            "RECOVERING"
        }
        State::Spare => {
            cluster.distribute(&(cluster.members_file(3, 0..4) + "replace-after: 4s\n"))?;
            cluster.restart(3).await?;
            cluster.stop(SICK).await?;
            cluster.wait_for_members(&[1, 2, 3], &[]).await?;
            cluster.restart(SICK).await?;
            ensure!(cluster.status(SICK).await?.is_learner, "it votes again");
            "true"
        }
    };
    let is_known = poll(PATIENCE, async || {
        let health = pages::get(&sick.endpoint(), "/health").await.ok()?;
        health.text().contains(words).then_some(())
    });
    is_known
        .await
        .with_context(|| format!("/health does not say {words:?}"))?;
    users.check(&cluster).await?;
    ensure!(cluster.is_running(SICK), "it has exited");
    Ok(())
}

/// Each has all endpoints, and the sick one first.
struct Users {
    programs: Vec<(&'static str, Worker)>,
    own: Client,
    control_plane: ControlPlane,
    patroni: Host,
    database: Database,
}

impl Users {
    async fn start(cluster: &Cluster, folder: &Path) -> Result<Users> {
        let endpoints = [0, 1, 2].map(|member| cluster.setup(member).endpoint());
        let classes = binaries::installed("java", "User.class")?.with_file_name("");
        let java = |policy| {
            let mut java = Command::new("java");
            java.current_dir(&classes).args([
                "-XX:TieredStopAtLevel=1",
                "-classpath",
                ".:*",
                "User",
                policy,
            ]);
            (policy, java)
        };
        let go = ("go", Command::new(binaries::installed("go", "user")?));
        let mut programs = Vec::new();
        for (name, mut command) in [go, java("pick_first"), java("round_robin")] {
            command
                .args(&endpoints)
                .stderr(File::create(folder.join(format!("{name}.log")))?);
            programs.push((name, Worker::start_user(&mut command).await?));
        }
        let mut control_plane = kubernetes::on_endpoints(folder, &endpoints)?;
        control_plane.start_pod("kube-apiserver").await?;
        let mut patroni = Host::new("pg1", folder)?;
        patroni.start(cluster)?;
        let database = Database::new([patroni.port; 2])?;
        database
            .call("create table if not exists steps (n int)")
            .await?;
        let own = Client::connect(Config {
            call_timeout: Some(TIMEOUT),
            ..Config::new(endpoints)
        })
        .await?;
        own.get(KeyRange::single("any")).await?;
        Ok(Users {
            programs,
            own,
            control_plane,
            patroni,
            database,
        })
    }

    async fn check(&self, cluster: &Cluster) -> Result<()> {
        let mut faults = Vec::new();
        for (name, program) in &self.programs {
            faults.extend(
                program
                    .errors()
                    .await?
                    .iter()
                    .map(|error| format!("{name}: {error}")),
            );
        }
        for (name, outcome) in [
            ("ferrod-client", self.use_own_client().await),
            ("kube-apiserver", self.use_kubernetes().await),
            ("patroni", self.use_patroni(cluster).await),
        ] {
            faults.extend(outcome.err().map(|error| format!("{name}: {error:#}")));
        }
        ensure!(faults.is_empty(), "{}", faults.join("\n"));
        Ok(())
    }

    async fn use_own_client(&self) -> Result<()> {
        for _ in 0..CALLS {
            futures_util::future::try_join_all((0..10).map(|_| self.own.put("own", "value")))
                .await?;
            self.own.get(KeyRange::single("own")).await?;
        }
        Ok(())
    }

    async fn use_kubernetes(&self) -> Result<()> {
        let kubectl = self.control_plane.kubectl();
        for number in 0..CALLS {
            kubectl.run(&[
                "create",
                "configmap",
                &format!("map-{number}"),
                "--request-timeout=8s",
            ])?;
        }
        // This list comes from the cache, which a watch fills.
        let cached = poll(TIMEOUT, async || {
            let list = kubectl
                .get("/api/v1/namespaces/default/configmaps?resourceVersion=0")
                .ok()?;
            (list["items"].as_array()?.len() == CALLS).then_some(())
        });
        cached.await.context("its watch is silent")
    }

    async fn use_patroni(&self, cluster: &Cluster) -> Result<()> {
        for _ in 0..2 {
            let revision = cluster.put(LEADER, "other", "value").await?;
            self.database.call("insert into steps values (1)").await?;
            next_round(cluster, revision).await?;
        }
        ensure!(!self.patroni.was_demoted(), "it has demoted PostgreSQL");
        Ok(())
    }
}
