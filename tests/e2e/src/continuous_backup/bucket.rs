//! A place for the continuous backup, and the commands of `ferroctl` that read it.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use ferrod_harness::azurite::Azurite;
use ferrod_harness::certificates::Certificates;
use ferrod_harness::programs::{member_flags, output};
use ferrod_harness::s3::{Condition, S3Server, Seaweed};
use ferrod_harness::{Program, Setup};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use serde::Deserialize;

/// The only key in the key file.
pub(super) const KEY: &str = "5f1c0e7a9b3d48c2a6e07d15f4b8293c7e61a0d9c35b84f2071e6d9a4c8b3f50";

/// What holds the files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Storage {
    /// A directory
    File,
    /// The small S3 server of the harness
    S3,
    /// SeaweedFS, from `cargo xtask install seaweedfs`
    Seaweedfs,
    /// Azurite, from `cargo xtask install azurite`
    Azurite,
}

enum Server {
    /// An outage exchanges the directory with this file.
    File {
        directory: PathBuf,
        obstacle: PathBuf,
    },
    S3(S3Server),
    Seaweed(Seaweed),
    Azurite(Azurite),
}

/// A bucket with all that a program needs to use it.
pub(crate) struct Bucket {
    server: Server,
    url: String,
    /// Those that `ferrod` and `ferroctl` have in common.
    flags: Vec<String>,
    variables: Vec<(String, String)>,
    ferroctl: PathBuf,
    is_out: bool,
}

/// A window as `ferroctl backup list` prints it.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Window {
    pub(crate) cluster: String,
    pub(crate) generation: u64,
    pub(crate) branch: String,
    pub(crate) began: String,
    pub(crate) first_revision: i64,
    pub(crate) last_revision: i64,
    pub(crate) last_time: String,
    pub(crate) full_backups: usize,
    pub(crate) log_files: usize,
}

impl Window {
    /// The flags that name exactly its line.
    pub(crate) fn flags(&self) -> Vec<String> {
        vec![
            format!("--cluster-id={}", self.cluster),
            format!("--generation={}", self.generation),
            format!("--branch={}", self.branch),
        ]
    }

    pub(crate) fn contains(&self, revision: i64) -> bool {
        (self.first_revision..=self.last_revision).contains(&revision)
    }
}

impl Bucket {
    /// Makes an empty one in `folder/bucket`.
    pub(crate) fn new(storage: Storage, folder: &Path, ferroctl: &Path) -> Result<Bucket> {
        let directory = folder.join("bucket");
        let server = match storage {
            Storage::File => {
                let obstacle = folder.join("obstacle");
                std::fs::write(&obstacle, "a file where the directory should be")?;
                Server::File {
                    directory,
                    obstacle,
                }
            }
            Storage::S3 => Server::S3(S3Server::start(&directory)?),
            Storage::Seaweedfs => Server::Seaweed(Seaweed::start(&directory)?),
            Storage::Azurite => Server::Azurite(Azurite::start(&directory)?),
        };
        Ok(Bucket::on(server, ferroctl))
    }

    /// The small server with TLS. Programs do not know its CA yet.
    pub(super) fn over_tls(folder: &Path, ferroctl: &Path, of: &Certificates) -> Result<Bucket> {
        let server = S3Server::start_with_tls(&folder.join("bucket"), &of.files.server)?;
        let endpoint = format!("--backup-endpoint={}", server.endpoint());
        Ok(Bucket::on(Server::S3(server), ferroctl).flag(endpoint))
    }

    fn on(server: Server, ferroctl: &Path) -> Bucket {
        let (url, variables) = match &server {
            Server::File { directory, .. } => {
                (format!("file://{}", directory.display()), Vec::new())
            }
            Server::S3(server) => (server.url(), server.env()),
            Server::Azurite(server) => (server.url(), server.env()),
            Server::Seaweed(server) => (server.url(), server.env()),
        };
        Bucket {
            server,
            url,
            flags: Vec::new(),
            variables,
            ferroctl: ferroctl.to_owned(),
            is_out: false,
        }
    }

    /// Gives all programs one more flag.
    pub(super) fn flag(mut self, flag: String) -> Bucket {
        self.flags.push(flag);
        self
    }

    /// Gives all programs a key, whose file is written into the folder.
    pub(crate) fn encrypted(self, folder: &Path) -> Result<Bucket> {
        let path = folder.join("backup.key");
        std::fs::write(&path, format!("{KEY}\n"))?;
        Ok(self.flag(format!("--backup-key-file={}", path.display())))
    }

    pub(crate) fn s3(&self) -> Result<&S3Server> {
        match &self.server {
            Server::S3(server) => Ok(server),
            _ => bail!("{} is not on the small server", self.url),
        }
    }

    /// A server that ships to it.
    pub(crate) fn program(&self, program: Program) -> Program {
        let program = program.flag(format!("--backup-url={}", self.url));
        let program = self.flags.iter().fold(program, Program::flag);
        program.variables(self.variables.clone())
    }

    pub(super) fn is_out(&self) -> bool {
        self.is_out
    }

    /// Begins or ends an outage. Only the small server has more than one kind of it.
    pub(super) fn toggle_outage(&mut self, kind: Condition) -> Result<()> {
        self.is_out = !self.is_out;
        match (&self.server, self.is_out) {
            (
                Server::File {
                    directory,
                    obstacle,
                },
                _,
            ) => Ok(renameat_with(
                CWD,
                directory,
                CWD,
                obstacle,
                RenameFlags::EXCHANGE,
            )?),
            (Server::S3(server), true) => server.set(kind),
            (Server::S3(server), false) => server.set(Condition::Healthy),
            (Server::Seaweed(server), true) => server.pause(),
            (Server::Seaweed(server), false) => server.resume(),
            (Server::Azurite(server), is_out) => server.set_paused(is_out),
        }
    }

    /// `ferroctl` with these words, and then the URL of the bucket and its flags.
    pub(crate) fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(&self.ferroctl);
        command.args(words).arg(&self.url).args(&self.flags);
        command.envs(self.variables.clone());
        command
    }

    pub(crate) async fn windows(&self) -> Result<Vec<Window>> {
        #[derive(Deserialize)]
        struct List {
            windows: Vec<Window>,
        }
        let mut command = self.command(&["backup", "list"]);
        command.args(["-w", "json"]);
        let list = output(command).await?;
        let parsed: List = serde_json::from_str(&list).context(list)?;
        Ok(parsed.windows)
    }

    /// Checks that there is one window, from the first revision of a cluster to this one.
    pub(super) async fn check_no_gap(&self, revision: i64) -> Result<Window> {
        match &self.windows().await?[..] {
            [only] if (only.first_revision, only.last_revision) == (1, revision) => {
                Ok(only.clone())
            }
            windows => bail!("{windows:#?} instead of one window up to revision {revision}"),
        }
    }

    /// The command that makes the directory of a member which does not run.
    pub(super) fn restore_command(&self, member: &Setup) -> Command {
        let mut command = self.command(&["backup", "restore"]);
        command.args(member_flags(member));
        command
    }

    /// Restores a member, and returns the revision that was reported.
    pub(crate) async fn restore(&self, member: &Setup, flags: &[&str]) -> Result<i64> {
        let mut command = self.restore_command(member);
        command.args(flags);
        reported_revision(&output(command).await?)
    }

    /// Writes or replaces a snapshot, and returns the revision that was reported.
    pub(crate) async fn export(&self, file: &Path, flags: &[&str]) -> Result<i64> {
        if file.exists() {
            std::fs::remove_file(file)?;
        }
        let mut command = self.command(&["backup", "export"]);
        command.arg(file).args(flags);
        reported_revision(&output(command).await?)
    }

    /// Returns the revision that a trial restore has reached.
    pub(crate) async fn verify(&self, flags: &[&str]) -> Result<i64> {
        let mut command = self.command(&["backup", "verify"]);
        command.args(flags);
        reported_revision(&output(command).await?)
    }

    /// Checks that a revision is refused, because no window has it.
    pub(super) async fn check_not_restorable(&self, revision: i64) -> Result<()> {
        let mut command = self.command(&["backup", "verify"]);
        command.arg(format!("--to-revision={revision}"));
        let ended = tokio::task::spawn_blocking(move || command.output()).await??;
        ferrod_harness::programs::refuses(&ended, &[&format!("revision {revision}")])
    }
}

/// The number after the word "revision" in the last line.
pub(crate) fn reported_revision(output: &str) -> Result<i64> {
    let after = (output.lines().last()).and_then(|line| line.split_once("revision "));
    let digits = after.and_then(|(_, rest)| rest.split(|c: char| !c.is_ascii_digit()).next());
    let revision = digits.and_then(|digits| digits.parse().ok());
    revision.with_context(|| format!("no revision is reported in {output:?}"))
}
