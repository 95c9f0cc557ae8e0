//! Members of one cluster as processes, called by their numbers: the first is 0.

mod members_file;
mod membership;
mod requests;

use std::net::SocketAddr;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;

use anyhow::{Context, Result};

use super::{Client, Endpoints, Member, PATIENCE, Program, Setup};
use crate::NetworkFaults;
use crate::clock::poll;

pub use members_file::Membership;
pub use membership::until_healthy;

/// A cluster on this machine. Dropping it kills all members.
#[derive(Debug)]
pub struct Cluster {
    program: Program,
    folder: PathBuf,
    members: Vec<Slot>,
    /// The members that serve.
    endpoints: Endpoints,
    /// How many members there have ever been, for their names.
    named: usize,
}

/// A member, whether it runs or not.
#[derive(Debug)]
struct Slot {
    setup: Setup,
    process: Option<Member>,
    /// Its process was seen to serve clients.
    serves: bool,
}

impl Cluster {
    /// Starts a new cluster, and waits until all members serve. The data of the first one are in
    /// `folder/m1/data`.
    ///
    /// # Errors
    /// When a member does not serve; the message carries the end of its log.
    pub async fn start(
        program: impl Into<Program>,
        folder: &Path,
        count: usize,
    ) -> Result<Cluster> {
        let mut cluster = Cluster::new(program, folder, count)?;
        cluster.start_all().await?;
        Ok(cluster)
    }

    /// Prepares a new cluster whose members do not run yet.
    ///
    /// # Errors
    /// When no port is free or a folder cannot be made.
    pub fn new(program: impl Into<Program>, folder: &Path, count: usize) -> Result<Cluster> {
        let mut cluster = Cluster {
            program: program.into(),
            folder: folder.to_owned(),
            members: Vec::new(),
            endpoints: Endpoints::default(),
            named: 0,
        };
        for _ in 0..count {
            let setup = cluster.next_setup()?;
            cluster.members.push(Slot::new(setup));
        }
        cluster.configure(|_, setup| setup);
        Ok(cluster)
    }

    fn next_setup(&mut self) -> Result<Setup> {
        self.named += 1;
        let name = format!("m{}", self.named);
        Setup::named(&name, self.program.clone(), &self.folder.join(&name))
    }

    /// Changes how one member starts from now on.
    pub fn configure_one(&mut self, member: usize, change: impl Fn(Setup) -> Setup) {
        self.configure(|other, setup| {
            if other == member {
                change(setup)
            } else {
                setup
            }
        });
    }

    /// Changes how members start from now on. Each is told the names and addresses of the others
    /// again.
    pub fn configure(&mut self, change: impl Fn(usize, Setup) -> Setup) {
        for (number, slot) in self.members.iter_mut().enumerate() {
            slot.setup = change(number, slot.setup.clone());
        }
        let all: Vec<_> = self
            .members
            .iter()
            .map(|m| m.setup.name_and_url())
            .collect();
        for (number, slot) in self.members.iter_mut().enumerate() {
            let mut others = all.clone();
            others.remove(number);
            slot.setup = slot.setup.clone().others(others);
        }
    }

    /// Starts all members that do not run, and waits until all serve.
    ///
    /// # Errors
    /// When one does not; the message carries the end of its log.
    pub async fn start_all(&mut self) -> Result<()> {
        for member in self.members() {
            if self.members[member].process.is_none() {
                self.spawn(member)?;
            }
        }
        for member in self.members() {
            self.wait_ready(member).await?;
        }
        Ok(())
    }

    /// Starts a member without waiting: it may need others, or may not be going to serve.
    ///
    /// # Errors
    /// When it runs, or cannot be started.
    pub fn spawn(&mut self, member: usize) -> Result<()> {
        let slot = &mut self.members[member];
        anyhow::ensure!(slot.process.is_none(), "member {member} runs");
        slot.process = Some(slot.setup.spawn()?);
        Ok(())
    }

    /// Waits until a member that was started serves.
    ///
    /// # Errors
    /// When it ends or stays silent instead; the message carries the end of its log.
    pub async fn wait_ready(&mut self, member: usize) -> Result<()> {
        let process = self.take(member)?;
        // Clients of this thread go on meanwhile.
        let process = tokio::task::spawn_blocking(|| process.wait()).await??;
        let slot = &mut self.members[member];
        (slot.process, slot.serves) = (Some(process), true);
        self.update_endpoints();
        Ok(())
    }

    /// Starts a member that was stopped or killed, and waits until it serves.
    ///
    /// # Errors
    /// As [`Cluster::wait_ready`].
    pub async fn restart(&mut self, member: usize) -> Result<()> {
        self.spawn(member)?;
        self.wait_ready(member).await
    }

    /// Kills a member, as a crash does.
    ///
    /// # Errors
    /// When it does not run.
    pub fn kill(&mut self, member: usize) -> Result<()> {
        self.take(member)?.kill()
    }

    /// Kills a member, and deletes its data directory.
    ///
    /// # Errors
    /// When it does not run.
    pub fn wipe(&mut self, member: usize) -> Result<()> {
        self.kill(member)?;
        Ok(std::fs::remove_dir_all(self.setup(member).data_dir())?)
    }

    /// Kills all members that run.
    ///
    /// # Errors
    /// When a process cannot be killed.
    pub fn kill_all(&mut self) -> Result<()> {
        self.running().into_iter().try_for_each(|m| self.kill(m))
    }

    /// Stops a member in good order.
    ///
    /// # Errors
    /// When it does not run.
    pub async fn stop(&mut self, member: usize) -> Result<ExitStatus> {
        let process = self.take(member)?;
        // A member that stops waits for its clients, some of which are on this thread.
        tokio::task::spawn_blocking(|| process.stop()).await?
    }

    /// Waits until a member has ended by itself.
    ///
    /// # Errors
    /// When it runs on.
    pub async fn wait_end(&mut self, member: usize) -> Result<ExitStatus> {
        let process = self.take(member)?;
        tokio::task::spawn_blocking(|| process.end()).await?
    }

    /// Returns the process of a member, for operations that a cluster has no method for.
    ///
    /// # Errors
    /// When it does not run.
    pub fn take(&mut self, member: usize) -> Result<Member> {
        let slot = &mut self.members[member];
        slot.serves = false;
        let process = slot.process.take();
        self.update_endpoints();
        process.with_context(|| format!("member {member} does not run"))
    }

    fn update_endpoints(&self) {
        let serving = self.members.iter().filter(|slot| slot.serves);
        self.endpoints
            .set(serving.map(|slot| slot.setup.endpoint()).collect());
    }

    /// The numbers of all members.
    pub fn members(&self) -> Range<usize> {
        0..self.members.len()
    }

    /// The numbers of the members that were started, and not stopped since.
    pub fn running(&self) -> Vec<usize> {
        let runs = |member: &usize| self.members[*member].process.is_some();
        self.members().filter(runs).collect()
    }

    /// How a member is started.
    pub fn setup(&self, member: usize) -> &Setup {
        &self.members[member].setup
    }

    /// The process of a member.
    ///
    /// # Errors
    /// When it does not run.
    pub fn process(&self, member: usize) -> Result<&Member> {
        let process = self.members[member].process.as_ref();
        process.with_context(|| format!("member {member} does not run"))
    }

    /// Whether a member runs, and has not ended by itself.
    pub fn is_running(&mut self, member: usize) -> bool {
        let process = self.members[member].process.as_mut();
        process.is_some_and(Member::is_running)
    }

    /// The members that serve. The list follows them while clients use it.
    pub fn endpoints(&self) -> &Endpoints {
        &self.endpoints
    }

    /// A connection to a member.
    ///
    /// # Errors
    /// When it does not listen.
    pub async fn client(&self, member: usize) -> Result<Client> {
        Client::connect(&self.setup(member).endpoint()).await
    }

    /// Waits until a member has logged these words, in any of its runs.
    ///
    /// # Errors
    /// When it does not.
    pub async fn wait_for_log(&self, member: usize, words: &str) -> Result<()> {
        let setup = self.setup(member);
        let logged = poll(PATIENCE, async || setup.log().contains(words).then_some(()));
        let tail = || format!("it never said {words:?}\n{}", setup.log_tail(8));
        logged.await.with_context(tail)
    }

    /// Waits until a member has applied the version of a new cluster, which may come after its first clients.
    ///
    /// # Errors
    /// If that does not happen.
    pub async fn wait_for_version(&self, member: usize) -> Result<()> {
        let decided = poll(PATIENCE, async || {
            let page = crate::pages::get(&self.setup(member).endpoint(), "/version")
                .await
                .ok()?;
            let versions: serde_json::Value = serde_json::from_slice(&page.body).ok()?;
            // etcd says 3.0 until all members have answered its leader.
            (!matches!(versions["etcdcluster"].as_str()?, "not_decided" | "3.0.0")).then_some(())
        });
        decided.await.context("the cluster gets no version")
    }

    /// Resets all connections between members that are behind proxies.
    pub fn reset_connections(&self) {
        self.members
            .iter()
            .for_each(|slot| slot.setup.reset_connections());
    }

    /// The last lines that each member has logged.
    pub fn log_tail(&self, lines: usize) -> String {
        let tails = self.members.iter().map(|slot| slot.setup.log_tail(lines));
        tails.collect::<Vec<_>>().join("\n--\n")
    }
}

impl Slot {
    fn new(setup: Setup) -> Slot {
        Slot {
            setup,
            process: None,
            serves: false,
        }
    }
}

impl NetworkFaults {
    /// Stands between the members of a cluster that is not started yet. Members reach this process
    /// at `host`.
    ///
    /// # Errors
    /// If it cannot listen.
    pub fn between(cluster: &mut Cluster, host: &str, seed: u64) -> Result<Self> {
        let address = |member| {
            let setup = cluster.setup(member);
            anyhow::Ok(SocketAddr::new(setup.host().parse()?, setup.peer_port()))
        };
        let addresses: Result<_> = cluster.members().map(address).collect();
        let faults = Self::start(host, addresses?, seed)?;
        cluster.configure(|member, setup| setup.advertise(faults.addresses[member]));
        Ok(faults)
    }
}
