//! Invalid input from clients, operators, peers and disks. Each case must end in an error that
//! names the reason. If it is fatal, the exit code must not be zero. No data may be lost.

pub(crate) mod disk;
mod full_leader;
pub(crate) mod operator;
mod peer;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::{Cases, Client, Member, Program, Setup};

/// Options of the suite.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// Only checks whose name contains one of these
    #[arg(long, value_delimiter = ',')]
    pub only: Vec<String>,
}

/// A name and a check on a server of its own.
type Check = (&'static str, fn(&Ground) -> Result<()>);

const CHECKS: &[Check] = &[
    ("oversize requests", peer::oversize_requests),
    ("odd names and keys", peer::odd_names_and_keys),
    ("garbage bytes", peer::garbage_bytes),
    ("garbage after the preface", peer::garbage_frames),
    ("garbage over HTTP/1", peer::garbage_http),
    ("a flood of headers", peer::header_flood),
    ("a flood of resets", peer::reset_flood),
    ("connections that say nothing", peer::silent_connections),
    ("unknown flags", operator::unknown_flags),
    ("values that no flag takes", operator::bad_values),
    ("a port in use", operator::port_in_use),
    (
        "two processes on one directory",
        operator::two_on_one_directory,
    ),
    ("a foreign directory", disk::foreign_directory),
    ("a directory that is a file", disk::directory_is_a_file),
    ("a flipped bit in the log", disk::flipped_bit),
    ("a cut log", disk::cut_log),
    ("a lost segment of the log", disk::lost_segment),
    ("a full disk", disk::full_disk),
    ("a start on a full disk", disk::start_on_full_disk),
    ("a leader with a full disk", full_leader::hands_over),
];

/// The program and the folder of a check.
#[derive(Debug)]
struct Ground {
    program: Program,
    folder: tempfile::TempDir,
}

/// Runs all chosen checks.
///
/// covers: P-A-09, U-03, U-04, U-06
///
/// # Errors
/// When one found a fault.
pub fn run(options: &Options) -> Result<()> {
    let cases = Cases::only(&options.only);
    for (name, check) in CHECKS {
        let (program, folder) = (Program::ferrod()?, tempfile::tempdir()?);
        cases.run(name, || check(&Ground { program, folder }));
    }
    cases.finish()
}

impl Ground {
    fn setup(&self) -> Result<Setup> {
        Setup::new(self.program.clone(), &self.folder.path().join("member"))
    }

    fn path(&self) -> &Path {
        self.folder.path()
    }
}

/// Puts key number `number`, whose value depends on the number.
async fn put(client: &Client, number: usize) -> Result<(), tonic::Status> {
    let put = client.put(format!("kept/{number:05}"), value(number));
    put.await.map(drop)
}

fn value(number: usize) -> Vec<u8> {
    noise(number, 2_000 * format!("{number}-").len())
}

/// Bytes that take their length on a disk, because they cannot be compressed.
fn noise(seed: usize, len: usize) -> Vec<u8> {
    let mut bytes = vec![0; len];
    fastrand::Rng::with_seed(seed as u64).fill(&mut bytes);
    bytes
}

/// Checks that the keys below `count` have their values, and that the member accepts another one.
async fn check_kept(member: &mut Member, count: usize) -> Result<()> {
    ensure!(
        member.is_running(),
        "the member has died\n{}",
        member.setup().log_tail(10)
    );
    let client = Client::connect(&member.setup().endpoint()).await?;
    for number in 0..count {
        let key = format!("kept/{number:05}");
        let found = client.get(key.clone()).await?;
        let kv = found.with_context(|| format!("{key} is lost"))?;
        ensure!(kv.value == value(number), "{key} has another value");
    }
    tokio::time::timeout(Duration::from_secs(20), put(&client, count))
        .await
        .context("a put is not answered any more")??;
    Ok(())
}
