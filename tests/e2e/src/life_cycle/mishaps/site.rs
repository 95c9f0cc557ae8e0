//! The machines of a cluster, each with a supervisor that restarts its member whenever it ends.

use std::cell::RefCell;
use std::convert::Infallible;
use std::ffi::OsString;
use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use ferrod_harness::clock::{now, poll};
use ferrod_harness::programs::output;
use ferrod_harness::{Client, Cluster, PATIENCE, Program, Setup};
use ferrod_proto::etcdserverpb::{MemberAddRequest, MemberPromoteRequest};
use rustix::process::{Pid, Signal, kill_process};

use super::data::CHURN_QUOTA_BYTES;
use super::script::{Deployment, Kind, Lineup, Members, Script};
use super::security::Security;
use super::world::{self, CLIENT_PORT, PEER_PORT, World};

const TICK: Duration = Duration::from_millis(50);
/// A throttled member runs for one tick in so many.
const THROTTLE_TICKS: u64 = 6;
/// A member that ends at once is not started more often than this.
const START_INTERVAL: Duration = Duration::from_millis(1500);
/// Time between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(10);

/// What a supervisor starts.
#[derive(Debug, Default)]
pub(super) struct Machine {
    /// Another program than its first one.
    pub(super) image: Option<Program>,
    /// Flags after its first ones.
    pub(super) flags: Vec<String>,
    pub(super) launcher: Vec<OsString>,
    /// How many members its `--initial-cluster` lists.
    pub(super) listed: usize,
    pub(super) is_off: bool,
    pub(super) is_throttled: bool,
    started: Option<Instant>,
}

/// All machines. The supervisors only act while the caller awaits something.
pub(super) struct Site {
    pub(super) script: Script,
    pub(super) lineup: Lineup,
    /// The IDs with which the members began.
    pub(super) ids: Vec<u64>,
    pub(super) subject: Program,
    machines: RefCell<Vec<Machine>>,
    cluster: RefCell<Cluster>,
    pub(super) world: World,
    pub(super) security: Option<Security>,
}

impl Site {
    /// No member runs yet.
    pub(super) async fn new(
        script: &Script,
        lineup: Lineup,
        subject: Program,
        folder: &Path,
    ) -> Result<Site> {
        let count = script.machines().count();
        let (security, subject) = match script.is_secure {
            true => (
                Some(Security::new(script.machines()).await?),
                subject.peers_over_tls(),
            ),
            false => (None, subject),
        };
        let mut cluster = Cluster::new(subject.clone(), folder, count)?;
        cluster.configure(|member, setup| {
            let (name, address) = (setup.name().to_owned(), world::address(member));
            let setup = setup.at(&name, address.to_string(), [CLIENT_PORT, PEER_PORT]);
            match script.deployment {
                Deployment::Kubeadm => setup,
                _ => setup.advertise(format!("{}:{PEER_PORT}", world::host_name(member))),
            }
        });
        let data_dirs: Vec<_> = (0..count).map(|m| cluster.setup(m).data_dir()).collect();
        let machine = |member| Machine {
            listed: match script.deployment {
                Deployment::Kubeadm => member + 1,
                _ if member < script.size => script.size,
                _ => count,
            },
            is_off: member >= script.size,
            ..Machine::default()
        };
        Ok(Site {
            script: script.clone(),
            lineup,
            ids: Vec::new(),
            security,
            subject,
            machines: RefCell::new((0..count).map(machine).collect()),
            cluster: RefCell::new(cluster),
            world: World::new(script, folder, &data_dirs)?,
        })
    }

    /// Founds the cluster as its deployment does, and waits until it serves.
    pub(super) async fn found(&mut self) -> Result<()> {
        let script = self.script.clone();
        let has_file = script.has_members_file() && self.lineup == Lineup::Ferrod;
        if has_file {
            let cluster = self.cluster.get_mut();
            cluster.configure(|_, setup| setup.with_members_file());
            cluster.list_voters(script.size)?;
        }
        for member in script.all().iter() {
            match script.deployment {
                Deployment::Kubeadm if member > 0 => self.join(member).await?,
                _ => self.start(member)?,
            }
        }
        let cluster = self.cluster.get_mut();
        if has_file {
            let mut init = cluster.cluster_command(0, &["init"])?;
            init.args(self.security.iter().flat_map(Security::ferroctl_flags));
            output(init).await?;
        }
        for member in script.all().iter() {
            cluster.wait_ready(member).await?;
            self.ids.push(cluster.id(member).await?);
        }
        cluster.move_leader(script.leader).await?;
        Ok(())
    }

    /// Adds a learner and promotes it. Like kubeadm, this asks until the cluster agrees.
    async fn join(&mut self, member: usize) -> Result<()> {
        self.cluster.get_mut().wait_ready(0).await?;
        let mut first = Client::connect(&world::endpoint(0)).await?.cluster();
        let request = MemberAddRequest {
            peer_urls: vec![self.setup(member).advertised_url()],
            is_learner: true,
        };
        let added = poll(PATIENCE, async || {
            tokio::time::sleep(5 * TICK).await;
            first
                .member_add(request.clone())
                .await
                .ok()?
                .into_inner()
                .member
        });
        let id = added.await.context("add a learner")?.id;
        // etcd asks one member, and ends if that has not applied the addition.
        self.cluster.get_mut().get(member - 1, "any").await?;
        self.start(member)?;
        self.cluster.get_mut().wait_ready(member).await?;
        let promoted = poll(PATIENCE, async || {
            tokio::time::sleep(5 * TICK).await;
            first.member_promote(MemberPromoteRequest { id }).await.ok()
        });
        promoted.await.map(drop).context("promote a learner")
    }

    /// Does the work of all supervisors.
    pub(super) async fn supervise(&self) -> Result<Infallible> {
        let mut tick = 0;
        loop {
            tick += 1;
            for member in self.script.machines().iter() {
                let (is_due, is_throttled) = {
                    let machine = &self.machines.borrow()[member];
                    let has_waited = machine.started.is_none_or(|at| now() - at > START_INTERVAL);
                    (has_waited && !machine.is_off, machine.is_throttled)
                };
                match self.pid(member) {
                    None if is_due => self.start(member)?,
                    _ if !is_throttled => {}
                    _ if tick % THROTTLE_TICKS == 0 => self.signal(member, Signal::CONT),
                    _ => self.signal(member, Signal::STOP),
                }
            }
            tokio::time::sleep(TICK).await;
        }
    }

    fn start(&self, member: usize) -> Result<()> {
        let program = self.program(member)?;
        self.kill(Members::from_iter([member]));
        self.machines.borrow_mut()[member].started = Some(now());
        let mut cluster = self.cluster.borrow_mut();
        cluster.configure_one(member, |setup| setup.program(program.clone()));
        cluster.spawn(member)
    }

    fn program(&self, member: usize) -> Result<Program> {
        let machine = &self.machines.borrow()[member];
        let image = match &machine.image {
            Some(image) => image.clone(),
            None if self.is_etcd(member) => Program::etcd()?,
            None => self.subject.clone(),
        };
        let listed: Vec<_> = (0..machine.listed)
            .map(|m| self.setup(m).name_and_url())
            .collect();
        let mut program = image
            .launcher(machine.launcher.clone())
            .flag(format!("--initial-cluster={}", listed.join(",")))
            .flag("--bcrypt-cost=4");
        program = match self.script.deployment {
            Deployment::Kubeadm => program
                .flag("--feature-gates=InitialCorruptCheck=true")
                .flag("--watch-progress-notify-interval=5s")
                .flag(match member {
                    0 => "--initial-cluster-state=new",
                    _ => "--initial-cluster-state=existing",
                }),
            other => other.token_flag().into_iter().fold(program, Program::flag),
        };
        if self.script.has(&[Kind::Churn]) {
            program = program.flag(format!("--quota-backend-bytes={CHURN_QUOTA_BYTES}"));
        }
        if let Some(security) = &self.security {
            program = security.secure_member(member, program);
        }
        let program = machine.flags.iter().fold(program, Program::flag);
        Ok(self.world.with_clock(member, program))
    }

    pub(super) fn is_etcd(&self, member: usize) -> bool {
        self.script.etcd(self.lineup).has(member)
    }

    /// The members that run ferrod at first.
    pub(super) fn ferrod(&self) -> Members {
        self.script.all().without(self.script.etcd(self.lineup))
    }

    pub(super) fn setup(&self, member: usize) -> Setup {
        self.cluster.borrow().setup(member).clone()
    }

    /// Changes machines. A member that runs keeps its image and its flags.
    pub(super) fn change(&self, who: Members, change: impl Fn(&mut Machine)) {
        let mut machines = self.machines.borrow_mut();
        who.iter().for_each(|member| change(&mut machines[member]));
    }

    /// Kills those that run. They start again without delay.
    pub(super) fn kill(&self, who: Members) {
        self.change(who, |machine| machine.started = None);
        for member in who.iter() {
            drop(self.cluster.borrow_mut().take(member));
        }
    }

    /// Stops a member in good order, if it lets that happen. It starts again.
    pub(super) async fn restart(&self, member: usize) {
        let Some(pid) = self.pid(member) else { return };
        self.signal(member, Signal::TERM);
        let ended = poll(GRACE, async || {
            (self.pid(member) != Some(pid)).then_some(())
        });
        if ended.await.is_none() {
            self.kill(Members::from_iter([member]));
        }
    }

    /// Does something while a member stands still.
    pub(super) fn while_paused<T>(
        &self,
        member: usize,
        act: impl FnOnce() -> Result<T>,
    ) -> Result<T> {
        if self.pid(member).is_none() {
            return act();
        }
        let cluster = self.cluster.borrow();
        let process = cluster.process(member)?;
        process.pause()?;
        let done = act();
        process.resume()?;
        done
    }

    /// Adds a line to the logs of all members.
    pub(super) fn note(&self, text: &str) -> Result<()> {
        for member in self.script.all().iter() {
            let mut log = File::options()
                .append(true)
                .open(self.setup(member).log_path())?;
            log.write_all(format!("==== {text}\n").as_bytes())?;
        }
        Ok(())
    }

    pub(super) fn signal(&self, member: usize, signal: Signal) {
        if let Some(pid) = self.pid(member) {
            let _has_just_ended = kill_process(pid, signal);
        }
    }

    fn pid(&self, member: usize) -> Option<Pid> {
        let mut cluster = self.cluster.borrow_mut();
        cluster.is_running(member).then_some(())?;
        Pid::from_raw(cluster.process(member).ok()?.pid().cast_signed())
    }
}
