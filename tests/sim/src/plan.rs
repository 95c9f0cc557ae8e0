//! The choices that a seed makes before the run: the cluster, the load and the faults.

use std::ops::Range;
use std::time::Duration;

use fastrand::Rng;
use ferrod_env::sim::LinkFaults;

/// One run. Not every kind of trouble is in every run: some bugs only show when others are absent.
#[derive(Debug, Clone)]
pub(super) struct Plan {
    /// The seed, which determines everything else.
    pub(super) seed: u64,
    /// Members at the start.
    pub(super) members: u64,
    /// A member that the others cannot call, though it can call them: whatever they say waits for a
    /// connection of its own.
    pub(super) uncallable: Option<u64>,
    /// How long troubles last; then the cluster must recover.
    pub(super) troubles_last: Duration,
    /// Time between two troubles, on average.
    pub(super) trouble_every: Duration,
    /// Kinds of trouble, each as often as it occurs here.
    pub(super) troubles: Vec<Trouble>,
    /// Average time between two membership changes; `None` for no changes.
    pub(super) operates_every: Option<Duration>,
    /// How links are when nothing is wrong with them.
    pub(super) links: LinkFaults,
    /// Bytes of the largest values; a link needs a good part of a second for one of them if it is
    /// slow.
    pub(super) value_bytes_max: usize,
    /// How long a sync takes.
    pub(super) sync_takes: Range<Duration>,
    /// Clients with one call at a time each.
    pub(super) clients: u64,
    /// Time between the calls of a client, on average.
    pub(super) think: Duration,
    /// Keys that are written.
    pub(super) keys: u64,
    /// Length of a segment of the log.
    pub(super) segment_bytes: u64,
    /// Time between two looks at whether something should be flushed.
    pub(super) flush_every: Duration,
    /// Bytes at which a flush is due.
    pub(super) flush_bytes: usize,
    /// Bytes of entries in a message.
    pub(super) message_bytes_max: u64,
    /// Bytes of applied entries that are kept in memory. A member that needs older ones gets a
    /// snapshot.
    pub(super) cached_entry_bytes_max: u64,
    /// Entries that a member which is alone applies on its node's thread, so that its state machine
    /// never lags.
    pub(super) apply_here_max: usize,
    /// How much faster or slower clocks may run, in millionths.
    pub(super) drift_ppm_max: i32,
    /// Whether clients have users, whose rights change.
    pub(super) has_users: bool,
    /// Whether the first members were restored from a backup, whose keys are in no log.
    pub(super) is_restored: bool,
    /// Whether some clients give up a call after a few milliseconds.
    pub(super) has_impatient_clients: bool,
    /// Whether members behave like etcd in some of their runs.
    pub(super) has_etcds: bool,
}

/// A kind of trouble.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trouble {
    /// A process dies, the machine lives.
    Kill,
    /// A machine loses power.
    PowerLoss,
    /// A machine loses power in the middle of a call on its disk.
    PowerLossInCall,
    /// Every machine loses power.
    ///
    /// covers: P-07
    PowerLossOfAll,
    /// A process stands still for a while.
    ///
    /// covers: P-09, R-024
    Pause,
    /// The members fall into two groups.
    Partition,
    /// One member can only send, or can only receive.
    OneWay,
    /// Two members do not reach each other.
    ///
    /// covers: N-05
    BrokenLink,
    /// A link holds everything back for a while.
    Clog,
    /// All links lose, repeat, delay and reorder for a while.
    BadNetwork,
    /// A disk does nothing for a while.
    ///
    ///
    DiskStall,
    /// A state machine does nothing for a while, as when a flush holds it up; its node goes on.
    Lag,
    /// A disk has no room for a while.
    ///
    /// covers: D-11
    FullDisk,
    /// A call on a disk fails.
    DiskError,
    /// A commit of the backend fails.
    CommitError,
    /// Clocks change their rates.
    Drift,
    /// Leadership is handed over.
    ///
    /// covers: N-13
    Transfer,
    /// A process dies, or two do, and what is on their disks is not what they wrote.
    Damage,
    /// The connections of a member are reset, and new ones accepted at once. Now and then a peer
    /// takes it for dead all the same.
    ///
    /// covers: N-15
    Reset,
}

const ALL: [Trouble; 18] = [
    Trouble::Kill,
    Trouble::PowerLoss,
    Trouble::PowerLossInCall,
    Trouble::PowerLossOfAll,
    Trouble::Pause,
    Trouble::Partition,
    Trouble::OneWay,
    Trouble::BrokenLink,
    Trouble::Clog,
    Trouble::BadNetwork,
    Trouble::DiskStall,
    Trouble::Lag,
    Trouble::FullDisk,
    Trouble::DiskError,
    Trouble::CommitError,
    Trouble::Drift,
    Trouble::Transfer,
    Trouble::Damage,
];

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

impl Plan {
    /// Makes the choices of a seed.
    pub(super) fn new(seed: u64) -> Plan {
        let mut rng = Rng::with_seed(seed ^ 0x5eed);
        let members = [1, 2, 3, 3, 3, 5][rng.usize(0..6)];
        let value_bytes_max = [40, 40, 40, 40, 40_000][rng.usize(0..5)];
        let plan = Plan {
            seed,
            members,
            uncallable: (rng.u8(0..6) == 0).then(|| rng.u64(1..=members)),
            troubles_last: ms(rng.u64(10_000..40_000)),
            trouble_every: ms(rng.u64(300..4_000)),
            troubles: troubles(&mut rng, seed),
            operates_every: rng.bool().then(|| ms(rng.u64(200..4_000))),
            links: links(&mut rng, value_bytes_max),
            value_bytes_max,
            sync_takes: sync(&mut rng),
            clients: rng.u64(2..8),
            think: ms(rng.u64(5..120)),
            keys: rng.u64(2..12),
            segment_bytes: 1 << rng.u32(13..18),
            flush_every: ms(rng.u64(50..2_000)),
            flush_bytes: 1 << rng.u32(9..15),
            message_bytes_max: 1 << rng.u32(8..20),
            cached_entry_bytes_max: 1 << rng.u32(10..22),
            apply_here_max: [0, 0, 4][rng.usize(0..3)],
            drift_ppm_max: [0, 1_000, 100_000][rng.usize(0..3)],
            // These are not drawn, so that all other seeds keep their meaning.
            has_users: seed % 3 == 2,
            is_restored: seed % 5 == 3,
            has_impatient_clients: seed % 7 < 2,
            has_etcds: has_etcds(seed),
        };
        match seed % 50 {
            41 => plan.with_two_leaders(),
            _ => plan,
        }
    }

    /// A leader is cut off with one of four followers, where a client reads just after the others
    /// have a new leader. Other plans hardly ever come to that.
    fn with_two_leaders(self) -> Plan {
        Plan {
            members: 5,
            troubles: vec![Trouble::Partition],
            trouble_every: ms(3_000),
            troubles_last: ms(40_000),
            operates_every: None,
            value_bytes_max: 40,
            // Many of them wait for a write that cannot be committed.
            clients: 40,
            think: ms(600),
            ..self
        }
    }
}

fn has_etcds(seed: u64) -> bool {
    seed % 11 == 6
}

fn troubles(rng: &mut Rng, seed: u64) -> Vec<Trouble> {
    let mut chosen: Vec<_> = ALL
        .iter()
        .flat_map(|trouble| std::iter::repeat_n(*trouble, rng.usize(0..4)))
        .collect();
    // No member recovers from an etcd.
    chosen.retain(|trouble| *trouble != Trouble::Damage || !has_etcds(seed));
    if chosen.is_empty() {
        chosen.push(Trouble::Kill);
    }
    if seed % 4 == 1 {
        chosen.extend(vec![Trouble::Reset; chosen.len().div_ceil(3)]);
    }
    chosen
}

fn links(rng: &mut Rng, value_bytes_max: usize) -> LinkFaults {
    let shortest = rng.u64(50..2_000);
    let slow = rng.bool();
    let speed = value_bytes_max as u64 * rng.u64(4..40);
    LinkFaults {
        delay: Duration::from_micros(shortest)..Duration::from_micros(shortest * rng.u64(2..6)),
        bytes_per_second: slow.then_some(speed.max(100_000)),
        ..LinkFaults::default()
    }
}

fn sync(rng: &mut Rng) -> Range<Duration> {
    let shortest = rng.u64(20..5_000);
    Duration::from_micros(shortest)..Duration::from_micros(shortest * rng.u64(2..10))
}

/// All links while the network is bad.
pub(super) fn bad_links(rng: &mut Rng, usual: &LinkFaults) -> LinkFaults {
    LinkFaults {
        delay: usual.delay.clone(),
        tail: rng.f64() * 0.2,
        tail_delay_max: ms(rng.u64(10..3_000)),
        loss: rng.f64() * rng.f64() * 0.5,
        repeat: rng.f64() * 0.2,
        reorder: rng.f64() * rng.f64(),
        bytes_per_second: usual.bytes_per_second,
    }
}
