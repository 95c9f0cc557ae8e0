//! By default, ferrod serves whatever etcd serves with the same memory and deadline.
//!
//! etcd's Go client does some ordinary work from a seed (`tests/go/user/works.go`). If that gets an error or
//! exceeds the memory, etcd is given the same work, and must fail too.

use std::convert::Infallible;
use std::fs::File;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use fastrand::Rng;
use ferrod_harness::disk::PausingDisk;
use ferrod_harness::usage::anonymous_memory;
use ferrod_harness::{Cases, Cluster, Faults, NetworkFaults, Program, alone, binaries, run_test};
use tokio::time::sleep;

use crate::worker::Worker;

const WORKS: [&str; 10] = [
    "gets",
    "puts",
    "import",
    "takes",
    "swaps",
    "delete",
    "heads",
    "guards",
    "downloads",
    "creates",
];

/// What release 0.1.1 refuses.
#[rustfmt::skip]
const OLD_FAULTS: [Scenario; 7] = [
    Scenario { work: "gets", count: 300, size: 10_000, ..PLAIN },
    Scenario { work: "puts", size: 100_000, pause_ms: 4500, ..PLAIN },
    Scenario { work: "puts", size: 1_000_000, distance_ms: Some(100), ..PLAIN },
    Scenario { work: "downloads", memory_mib: 512, ..PLAIN },
    Scenario { work: "delete", distance_ms: Some(40), ..PLAIN },
    Scenario { work: "heads", distance_ms: Some(40), ..PLAIN },
    Scenario { work: "takes", count: 100, size: 500_000, memory_mib: 256, ..PLAIN },
];
const PLAIN: Scenario = Scenario {
    work: "",
    count: 80,
    size: 100,
    memory_mib: 2048,
    distance_ms: None,
    pause_ms: 0,
};

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The first seed
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// How many seeds
    #[arg(long, default_value_t = 20)]
    seeds: u64,
    /// Also tests the test: does work that must fail on release 0.1.1, and pass now
    #[arg(long)]
    old_faults: bool,
}

#[derive(Debug, Clone, Copy)]
struct Scenario {
    work: &'static str,
    /// The concurrent calls, and the bytes of each.
    count: u64,
    size: u64,
    memory_mib: u64,
    /// The round trip between three members; `None` for a single one.
    distance_ms: Option<u64>,
    /// How long all disks stand still when the work begins.
    pause_ms: u64,
}

/// Runs the scenarios.
///
/// # Errors
/// If ferrod fails in one that etcd serves.
pub fn run(options: &Options) -> Result<()> {
    alone()?;
    let cases = Cases::default();
    for scenario in OLD_FAULTS.iter().filter(|_| options.old_faults) {
        cases.run(&format!("{scenario:?}"), || {
            let old = Program::new(binaries::installed("ferrod-0.1.1", "ferrod")?);
            let fault = scenario
                .worse_than_etcd(old)?
                .context("it finds no fault of 0.1.1")?;
            println!("found in 0.1.1: {fault}");
            scenario.check()
        });
    }
    for seed in options.seed..options.seed.saturating_add(options.seeds) {
        let scenario = Scenario::draw(seed);
        cases.run(&format!("seed {seed}: {scenario:?}"), || scenario.check());
    }
    cases.finish()
}

impl Scenario {
    fn draw(seed: u64) -> Scenario {
        let (mut rng, work) = (Rng::with_seed(seed), WORKS[seed as usize % WORKS.len()]);
        let (memory_mib, size) = (256 << rng.u8(..4), 10_u64.pow(rng.u32(3..=6)));
        let bytes = (memory_mib.min(768) << 20) / rng.u64(5..20);
        Scenario {
            work,
            count: (bytes / size).min(match work {
                "heads" | "guards" => 100,
                "gets" | "import" => 1000,
                _ => 10_000,
            }),
            size,
            memory_mib,
            distance_ms: [None, Some(0), Some(20), Some(100)][rng.usize(..4)],
            pause_ms: [0, 0, 2000, 4500][rng.usize(..4)],
        }
    }

    fn check(self) -> Result<()> {
        let fault = self.worse_than_etcd(Program::ferrod()?)?;
        ensure!(fault.is_none(), "{}", fault.unwrap_or_default());
        Ok(())
    }

    fn worse_than_etcd(self, ferrod: Program) -> Result<Option<String>> {
        let play = |program| run_test(async |folder| self.fault_of(program, folder).await);
        let Some(fault) = play(ferrod.with_memory(self.memory_mib << 20))? else {
            return Ok(None);
        };
        let Some(of_etcd) = play(Program::etcd()?)? else {
            return Ok(Some(fault));
        };
        println!("too much for both. ferrod: {fault}; etcd: {of_etcd}");
        Ok(None)
    }

    async fn fault_of(self, program: Program, folder: &Path) -> Result<Option<String>> {
        let (disk, program) = PausingDisk::under(program, folder)?;
        let mut cluster = Cluster::new(program, folder, self.distance_ms.map_or(1, |_| 3))?;
        let network = NetworkFaults::between(&mut cluster, "127.0.0.1", 1)?;
        let delay = self.distance_ms.unwrap_or(0) / 2;
        network.set_all(&Faults {
            delay: delay..delay + 1,
            is_wide: true,
            ..Faults::default()
        });
        cluster.start_all().await?;
        // A follower is furthest from the commit.
        let member = (cluster.leader().await? + 1) % cluster.members().len();
        let mut user = Command::new(binaries::installed("go", "user")?);
        user.args([
            "-work",
            self.work,
            "-count",
            &self.count.to_string(),
            "-size",
            &self.size.to_string(),
        ]);
        user.arg(cluster.setup(member).endpoint())
            .stderr(File::create(folder.join("user.log"))?);
        let user = Worker::start_user(&mut user).await?;
        disk.pause()?;
        let pause = async {
            sleep(Duration::from_millis(self.pause_ms)).await;
            drop(disk);
        };
        let mut peak_mib = 0;
        let errors = tokio::select! {
            (errors, ()) = async { tokio::join!(user.errors(), pause) } => errors?,
            ended = follow_memory(&cluster, &mut peak_mib) => match ended? {},
        };
        let failed = errors.first().map(|first| {
            format!(
                "{} errors with {peak_mib} MiB, such as {first}",
                errors.len()
            )
        });
        Ok(failed.or((peak_mib > self.memory_mib).then(|| format!("it takes {peak_mib} MiB"))))
    }
}

async fn follow_memory(cluster: &Cluster, peak_mib: &mut u64) -> Result<Infallible> {
    loop {
        for member in cluster.members() {
            *peak_mib = (anonymous_memory(cluster.process(member)?.pid())? >> 20).max(*peak_mib);
        }
        sleep(Duration::from_millis(20)).await;
    }
}
