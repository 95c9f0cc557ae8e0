//! Carries out operations on real processes.

mod continuous_backup;
mod etcd_members;
mod full_disk;
mod learner;
mod members_file;
mod membership;
mod other_programs;

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use ferrod_client::{Client, KeyRange};
use ferrod_harness::clock::poll;
use ferrod_harness::member_files::{data_file, first_segment, flip_in_the_middle, member_dir};
use ferrod_harness::programs::restore_words;
use ferrod_harness::{Cluster, PATIENCE, Program, Setup};

use super::bystanders::Bystanders;
use super::certificates::PeerCertificates;
use super::contents::Contents;
use super::operation::{Mode, Operation, Step};
use continuous_backup::ContinuousBackup;

const STRICT: &str = "--strict-reconfig-check";

/// A cluster, what it must contain, and its latest backup.
pub(super) struct Operator {
    /// With the flags that etcd and earlier releases take too.
    pub(super) program: Program,
    mode: Mode,
    folder: PathBuf,
    certificates: PeerCertificates,
    pub(super) cluster: Cluster,
    pub(super) contents: Contents,
    /// The model at the time of the backup.
    saved: Contents,
    continuous: ContinuousBackup,
    restores_count: usize,
    /// Whether a flag holds the level of the cluster.
    is_held: bool,
}

impl Operator {
    /// Starts a cluster, writes to it, and saves a first backup.
    pub(super) async fn begin(
        program: &Program,
        folder: &Path,
        members: usize,
    ) -> Result<Operator> {
        Operator::begin_in(Mode::Commands, program, folder, members).await
    }

    pub(super) async fn begin_in(
        mode: Mode,
        program: &Program,
        folder: &Path,
        members: usize,
    ) -> Result<Operator> {
        // Without the check, members can change without waiting for seconds after each start.
        let program = program
            .clone()
            .flag(format!("{STRICT}={}", program.has_flag(STRICT)))
            // A variable, because earlier releases refuse the flag.
            .variable("ETCD_INDEX_CHECKPOINT_BYTES", "1000")
            .variable("ETCD_AUTO_DEFRAG_DELAY", "200ms")
            .flag("--bcrypt-cost=4")
            .behind_proxy();
        let (certificates, program) = PeerCertificates::new(&folder.join("certificates"), program)?;
        let mut cluster = Cluster::new(program.clone(), &folder.join("first"), members)?;
        match mode {
            Mode::Commands => cluster.start_all().await?,
            Mode::MembersFile => {
                let flags = certificates.ferroctl_flags();
                cluster
                    .init(members, &flags.each_ref().map(String::as_str))
                    .await?;
            }
        }
        let contents = Contents::begin(&cluster.setup(0).endpoint()).await?;
        let mut operator = Operator {
            program,
            mode,
            folder: folder.to_owned(),
            certificates,
            cluster,
            saved: contents.clone(),
            contents,
            continuous: ContinuousBackup::default(),
            restores_count: 0,
            is_held: false,
        };
        operator.write_and_check(0).await?;
        operator.back_up(0).await?;
        Ok(operator)
    }

    /// Carries out an operation, writes, and compares each member with the model.
    pub(super) async fn take(&mut self, step: Step) -> Result<()> {
        let member = usize::from(step.choice) % self.cluster.members().len();
        let generation = self.generation().await?;
        let bystanders = match step.operation.has_bystanders() {
            true => Some(self.begin_bystanders().await?),
            false => None,
        };
        match self.mode {
            Mode::Commands => self.carry_out(step, member).await?,
            Mode::MembersFile => self.carry_out_with_file(step, member).await?,
        }
        if let Some(bystanders) = bystanders {
            self.end_bystanders(bystanders).await?;
        }
        self.wait_for_bucket().await?;
        self.write_and_check(step.choice).await?;
        self.note_moment().await?;
        ensure!(
            step.operation.may_break_the_log() || self.generation().await? == generation,
            "the continuous backup has begun a new generation"
        );
        Ok(())
    }

    async fn begin_bystanders(&self) -> Result<Bystanders> {
        let endpoint = |member| self.cluster.setup(member).endpoint();
        let endpoints: Vec<String> = self.cluster.members().map(endpoint).collect();
        Bystanders::begin(&self.contents, &endpoints).await
    }

    async fn end_bystanders(&mut self, bystanders: Bystanders) -> Result<()> {
        self.wait_for_leader().await?;
        let client = self.client(0).await?;
        let ended = bystanders.end(&mut self.contents, &client).await;
        ended.context("the clients meanwhile")
    }

    /// Carries out operations, each at the first member.
    pub(super) async fn take_all(&mut self, operations: &[Operation]) -> Result<()> {
        for operation in operations.iter().copied() {
            let done = self
                .take(Step {
                    operation,
                    choice: 0,
                })
                .await;
            done.with_context(|| operation.to_string())?;
        }
        Ok(())
    }

    pub(super) async fn write_and_check(&mut self, choice: u8) -> Result<()> {
        self.wait_for_leader().await?;
        let through = usize::from(choice / 4) % self.cluster.members().len();
        let client = self.client(through).await?;
        self.contents
            .write(&client, choice.into())
            .await
            .context("write")?;
        for member in self.cluster.members() {
            let setup = self.cluster.setup(member);
            let checked = self.contents.check(&setup.endpoint()).await;
            checked.with_context(|| format!("at member {}", setup.name()))?;
        }
        Ok(())
    }

    async fn carry_out(&mut self, step: Step, member: usize) -> Result<()> {
        match step.operation {
            Operation::Backup => self.back_up(member).await,
            Operation::RestoreOnOne => self.restore(1).await,
            Operation::RestoreOnAll => self.restore(3).await,
            Operation::RestoreUnequally => self.restore_unequally(step.choice).await,
            Operation::Migrate => self.migrate().await,
            Operation::Upgrade => self.upgrade(step.choice).await,
            Operation::BucketOn => self.set_shipping(true, step.choice).await,
            Operation::BucketOff => self.set_shipping(false, step.choice).await,
            Operation::RestoreFromBucket => self.restore_from_bucket(step.choice).await,
            Operation::VerifyBucket => self.verify_bucket(step.choice).await,
            Operation::Undo => self.undo(member, step.choice).await,
            Operation::FullDisk => self.fill_disk(member).await,
            Operation::ResetConnections => {
                self.cluster.reset_connections();
                Ok(())
            }
            Operation::NewCertificates => {
                self.certificates.renew()?;
                // Only new connections use them.
                self.cluster.reset_connections();
                Ok(())
            }
            Operation::AddVoter => self.add(member, false).await,
            Operation::AddLearner => self.add(member, true).await,
            Operation::EtcdInPlace => self.etcd_in_place(member, step.choice).await,
            Operation::EtcdJoins => self.etcd_joins(member, step.choice).await,
            Operation::Remove => self.dismiss(member, step.choice >= 128).await,
            Operation::Replace => {
                self.remove_lost(member).await?;
                self.wait_for_leader().await?;
                self.add(0, false).await
            }
            Operation::ForceNewCluster => self.force_new_cluster(member).await,
            Operation::DamageLog => {
                self.restart_after(member, |setup| flip_in_the_middle(&first_segment(setup)?))
                    .await
            }
            Operation::DamageDatabase => self.restart_after(member, overwrite_database).await,
            Operation::LoseDatabase => self.restart_after(member, remove_database).await,
            Operation::Restart => self.restart_after(member, |_| Ok(())).await,
            Operation::Kill => {
                self.cluster.kill(member)?;
                self.cluster.restart(member).await
            }
            Operation::KillAll => {
                self.cluster.kill_all()?;
                self.cluster.start_all().await
            }
            Operation::Defragment => Ok(self.client(member).await?.defragment().await.map(drop)?),
            Operation::Shrink => self.shrink(member).await,
            Operation::Compact => {
                let client = self.client(member).await?;
                self.contents.compact(&client).await
            }
            Operation::AuthOn | Operation::AuthOff => {
                // The plan counts on authentication as it is now.
                self.continuous.forget_moments();
                let client = self.client(member).await?;
                self.contents
                    .set_auth(&client, step.operation == Operation::AuthOn)
                    .await
            }
        }
    }

    async fn shrink(&mut self, member: usize) -> Result<()> {
        let (client, setup) = (self.client(member).await?, self.cluster.setup(member));
        let copies = || setup.log().matches("finished defragmenting").count();
        let before = copies();
        self.contents.overwrite_large_value(&client).await?;
        let bystanders = self.begin_bystanders().await?;
        self.contents.compact(&client).await?;
        let shrunk = poll(PATIENCE, async || (copies() > before).then_some(()));
        shrunk.await.context("the file has not shrunk")?;
        self.end_bystanders(bystanders).await
    }

    pub(super) async fn client(&self, member: usize) -> Result<Client> {
        self.contents
            .connect(&self.cluster.setup(member).endpoint())
            .await
    }

    /// Waits until each member has a leader again: an operation may have cost the last one.
    async fn wait_for_leader(&self) -> Result<()> {
        for member in self.cluster.members() {
            let read = poll(PATIENCE, async || {
                self.client(member)
                    .await
                    .ok()?
                    .get(KeyRange::single("any"))
                    .await
                    .ok()
            });
            let log = || self.cluster.setup(member).log_tail(8);
            read.await
                .with_context(|| format!("member {member} answers no read\n{}", log()))?;
        }
        Ok(())
    }

    async fn id(&self, member: usize) -> Result<u64> {
        let header = self.client(member).await?.status().await?.header;
        Ok(header.context("an answer has a header")?.member_id)
    }

    pub(super) fn backup_file(&self) -> PathBuf {
        self.folder.join("backup.db")
    }

    async fn back_up(&mut self, member: usize) -> Result<()> {
        self.save(member, &self.backup_file()).await?;
        self.saved = self.contents.clone();
        Ok(())
    }

    async fn save(&self, member: usize, file: &Path) -> Result<()> {
        let mut stream = self.client(member).await?.snapshot().await?;
        let mut backup = Vec::new();
        while let Some(response) = stream.next().await? {
            backup.extend(response.blob);
        }
        Ok(fs::write(file, backup)?)
    }

    /// Replaces the cluster by a new one that has not started yet.
    fn give_up_cluster(&mut self, members: usize) -> Result<()> {
        self.restores_count += 1;
        self.is_held = false;
        self.continuous.forget_moments();
        let folder = self
            .folder
            .join(format!("restored-{}", self.restores_count));
        self.cluster = Cluster::new(self.ferrod(), &folder, members)?;
        self.contents = self.saved.clone();
        Ok(())
    }

    async fn restore(&mut self, members: usize) -> Result<()> {
        self.give_up_cluster(members)?;
        for member in self.cluster.members() {
            restore(&self.backup_file(), self.cluster.setup(member), &[]).await?;
        }
        self.cluster.start_all().await
    }

    /// The odd member has no data, a raised revision, or a later backup.
    async fn restore_unequally(&mut self, choice: u8) -> Result<()> {
        let (backup, later) = (self.backup_file(), self.folder.join("later.db"));
        // Its revision may be that of the first backup, but not its leases.
        self.client(0).await?.lease_grant(100_000, 0).await?;
        self.save(0, &later).await?;
        self.give_up_cluster(3)?;
        let odd = usize::from(choice) % 3;
        for member in self.cluster.members() {
            let setup = self.cluster.setup(member);
            match choice / 3 % 3 {
                _ if member != odd => restore(&backup, setup, &[]).await?,
                0 => {}
                1 => {
                    restore(
                        &backup,
                        setup,
                        &["--bump-revision=1000", "--mark-compacted"],
                    )
                    .await?
                }
                _ => restore(&later, setup, &[]).await?,
            }
            self.cluster.spawn(member)?;
        }
        let refused = ends_with(&mut self.cluster, odd, "began with different data:").await;
        refused.context("a member with other data is not refused")?;
        let setup = self.cluster.setup(odd);
        fs::remove_dir_all(setup.data_dir())?;
        restore(&backup, setup, &[]).await?;
        self.cluster.start_all().await
    }

    fn set_program(&mut self, member: usize, program: &Program) {
        self.cluster
            .configure_one(member, |setup| setup.program(program.clone()));
    }

    pub(super) async fn restart_after(
        &mut self,
        member: usize,
        change: impl FnOnce(&Setup) -> Result<()>,
    ) -> Result<()> {
        self.cluster.stop(member).await?;
        change(self.cluster.setup(member))?;
        self.cluster.restart(member).await
    }
}

/// Waits until a member ends with an error that has these words.
pub(super) async fn ends_with(cluster: &mut Cluster, member: usize, words: &str) -> Result<()> {
    let ended = cluster.wait_end(member).await?;
    let setup = cluster.setup(member);
    // The log is still being copied, and other threads may have written to it after the error.
    let says_why = poll(PATIENCE, async || {
        let log = setup.log();
        let (_, last_run) = log.rsplit_once("starting an etcd server")?;
        let is_reason = |line: &str| line.contains(r#""level":"fatal""#) && line.contains(words);
        last_run.lines().any(is_reason).then_some(())
    });
    ensure!(
        !ended.success() && says_why.await.is_some(),
        "{ended}: {}",
        setup.log_tail(8)
    );
    Ok(())
}

fn overwrite_database(setup: &Setup) -> Result<()> {
    let file = fs::OpenOptions::new().write(true).open(data_file(setup)?)?;
    Ok(file.write_all_at(&[0x5a; 32 << 10], 0)?)
}

pub(super) fn remove_database(setup: &Setup) -> Result<()> {
    Ok(fs::remove_dir_all(member_dir(setup).join("db"))?)
}

/// Runs `ferroctl snapshot restore` for a member that does not run yet.
pub(super) async fn restore(backup: &Path, member: &Setup, flags: &[&str]) -> Result<()> {
    let flags = flags.iter().map(|flag| (*flag).to_owned());
    ferroctl(
        restore_words(backup, member)
            .into_iter()
            .chain(flags)
            .collect(),
    )
    .await
}

async fn ferroctl(words: Vec<String>) -> Result<()> {
    let running = tokio::task::spawn_blocking(move || {
        let (mut output, mut errors) = (Vec::new(), Vec::new());
        let terminal = ferrod_ctl::Terminal::new(std::io::empty(), &mut output, &mut errors);
        let words = ["ferroctl".to_owned()]
            .into_iter()
            .chain(words)
            .map(Into::into);
        let code = ferrod_ctl::run(words, ferrod_ctl::Environment::default(), terminal);
        ensure!(code == 0, "ferroctl: {}", String::from_utf8_lossy(&errors));
        Ok(())
    });
    running.await?
}
