//! A simulated machine with a disk, a clock, and possibly a running member.

pub(crate) mod process;

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use ferrod_env::Disk;
use ferrod_env::sim::{DiskPace, DriftingClock, FaultEffect, Loss, SimClock, SimDisk, When};
use ferrod_mvcc::backend::{Memory, Room};
use ferrod_node::{ConfChange, DurableLog, MemberId, RecoveryPlan, VoterStatus};
use ferrod_wal::{Identity, WalOptions};

use process::Process;

/// The one cluster there is.
pub(super) const CLUSTER: u64 = 0xc1;

/// The kind of damage on the disk of a stopped member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Damage {
    /// A start finds out whether what is left is enough.
    Possible,
    /// A start must find it.
    Certain,
    /// The damage was found, and the others have not told yet from which index the member may
    /// continue.
    Found,
}

/// A member that found damage asks in rounds.
#[derive(Debug, Default)]
pub(super) struct Consulting {
    /// Which round it is; none has begun at 0.
    pub(super) round: u64,
    /// Members that said in an earlier round that they are waiting too.
    pub(super) waiting: Vec<MemberId>,
    /// Members that said so in this round.
    pub(super) also_waiting: Vec<MemberId>,
    /// The responses of this round.
    pub(super) answers: Vec<VoterStatus>,
}

/// A machine. Its disk outlives its processes.
pub(super) struct Host {
    pub(super) id: u64,
    pub(super) disk: Arc<SimDisk>,
    pub(super) pace: DiskPace,
    pub(super) backend: Arc<Memory>,
    pub(super) clock: Arc<DriftingClock>,
    /// Counts processes: what was meant for an earlier one is void.
    pub(super) life: u64,
    pub(super) running: Option<Process>,
    /// The process stands still until then.
    pub(super) paused_until: Duration,
    /// Its state machine does nothing until then.
    pub(super) lags_until: Duration,
    /// Its disk has no room at present.
    pub(super) is_full: bool,
    /// The effect of a power failure during a disk call, if one is due.
    pub(super) doom: Option<Loss>,
    /// The process died by itself for a reason that was arranged.
    pub(super) may_fail: bool,
    /// Where the log is: elsewhere after it was damaged.
    pub(super) wal_dir: PathBuf,
    pub(super) damage: Option<Damage>,
    /// The highest index that it may have acknowledged before something was damaged.
    pub(super) owes: u64,
    /// The responses of the others to a member that found damage.
    pub(super) consulting: Consulting,
    /// The mark of a recovering member, which outlives its processes.
    pub(super) healing: Option<RecoveryPlan>,
}

impl Host {
    pub(super) fn new(id: u64, seed: u64, world: Arc<SimClock>, sync: Range<Duration>) -> Host {
        Host {
            id,
            disk: SimDisk::new(seed),
            pace: DiskPace::new(sync),
            backend: Arc::new(Memory::new()),
            clock: Arc::new(DriftingClock::new(world)),
            life: 0,
            running: None,
            paused_until: Duration::ZERO,
            lags_until: Duration::ZERO,
            is_full: false,
            doom: None,
            may_fail: false,
            wal_dir: PathBuf::from("/wal"),
            damage: None,
            owes: 0,
            consulting: Consulting::default(),
            healing: None,
        }
    }

    /// Makes an empty log, as the start of a new member does. Power may fail at any call; then the
    /// next start does it.
    ///
    /// covers: P-05
    pub(super) fn create_log(&self, options: WalOptions, initial: &[ConfChange], rng: &mut Rng) {
        let identity = Identity {
            cluster: CLUSTER,
            member: self.id,
        };
        if rng.u8(0..3) == 0 {
            let call = self.disk.calls() + rng.u64(1..30);
            self.disk.script(When::Call(call), FaultEffect::Death);
        }
        loop {
            let disk: Arc<dyn Disk> = self.disk.clone();
            match DurableLog::create(disk, &self.wal_dir, options, identity, initial) {
                Ok(_) | Err(ferrod_node::LogError::Wal(ferrod_wal::Error::Exists { .. })) => return,
                Err(_) if self.disk.is_dead() => {
                    let losses = [Loss::Drop, Loss::Keep, Loss::Subset, Loss::Torn];
                    self.disk.restart(losses[rng.usize(0..4)]);
                }
                Err(error) => panic!("{} has no log: {error}", self.id),
            }
        }
    }

    /// Fills the disk, or makes room.
    pub(super) fn set_full(&mut self, full: bool) {
        self.is_full = full;
        self.disk.set_capacity(full.then_some(0));
        self.share_room();
    }

    /// Tells the backend whether the disk is full. The backend is a new one after each start.
    pub(super) fn share_room(&self) {
        self.backend.set_room(if self.is_full {
            Room::None
        } else {
            Room::Enough
        });
    }

    /// Puts everything aside and has the mark say how the member goes on.
    pub(super) fn heal(&mut self, healing: RecoveryPlan) {
        self.healing = Some(healing);
        self.consulting = Consulting::default();
        self.damage = None;
        self.wal_dir = PathBuf::from(format!("/wal-{}", self.life));
        self.backend = Arc::new(Memory::new());
        self.share_room();
    }

    /// Makes the log of a recovering member, unless an earlier start has done so.
    ///
    /// # Errors
    /// As the log, for one if power is lost meanwhile.
    pub(super) fn begin_again(&self, options: WalOptions) -> Result<(), ferrod_node::LogError> {
        let Some(healing) = self.healing else {
            return Ok(());
        };
        let disk: Arc<dyn Disk> = self.disk.clone();
        let identity = Identity {
            cluster: CLUSTER,
            member: self.id,
        };
        let begun = DurableLog::recreate(disk, &self.wal_dir, options, identity, healing.floor);
        match begun {
            Ok(_) | Err(ferrod_node::LogError::Wal(ferrod_wal::Error::Exists { .. })) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Whether it is up, has no log, and asks how it can heal.
    pub(super) fn waits(&self) -> bool {
        self.damage == Some(Damage::Found) && self.consulting.round > 0
    }

    /// Whether it may have forgotten what it promised.
    pub(super) fn is_doubted(&self) -> bool {
        self.damage.is_some() || self.healing.is_some()
    }

    /// The process is gone, and of what it had not synced only this is left.
    pub(super) fn stop(&mut self, loss: Loss) {
        self.running = None;
        self.life += 1;
        self.disk.restart(loss);
        self.paused_until = Duration::ZERO;
        self.lags_until = Duration::ZERO;
        self.doom = None;
    }

    pub(super) fn is_up(&self) -> bool {
        self.running.is_some()
    }

    /// Whether it closes the connections of this member, which it knows to be removed.
    pub(super) fn refuses(&self, member: u64) -> bool {
        let process = self.running.as_ref();
        process.is_some_and(|process| process.cluster.load().members.removed.contains(&member))
    }

    /// Whether clients are answered: only by voters, and not by a recovering one.
    pub(super) fn is_serving(&self) -> bool {
        let votes = |process: &Process| {
            let cluster = process.cluster.load();
            let member = cluster.members.present.get(&self.id);
            member.is_some_and(|member| !member.is_learner)
        };
        self.healing.is_none() && self.running.as_ref().is_some_and(votes)
    }
}
