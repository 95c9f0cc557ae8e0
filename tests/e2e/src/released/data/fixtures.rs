//! Lets the programs of a release write the fixtures.

use std::fs::File;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::programs::output;
use ferrod_harness::{PATIENCE, Program, binaries, run_test};
use flate2::Compression;
use flate2::write::GzEncoder;

use super::content::{self, connect};
use super::members::{self, Members};
use super::{BACKUP, BUCKET, MEMBERS_FILE, open, record_of, writes};
use crate::released::Programs;

/// How the files of a fixture came about.
#[derive(Debug, Clone, Copy)]
enum Fixture {
    /// A member was started and stopped.
    Fresh,
    /// A member with keys, leases and users was stopped.
    Stopped,
    /// A member was killed while its last entries were only in the log.
    Killed,
    /// Three members were killed, after changes of members and an alarm.
    Cluster,
    /// The backup of a member without data.
    BackupEmpty,
    /// The backup of a member with keys, leases and users.
    Backup,
    /// A backup was restored, and no member has started on it.
    Restored,
    /// A backup was restored with a higher revision, and a member has written more.
    RestoredUsed,
    /// The data directory of etcd was migrated, and no member has started on it.
    Migrated,
    /// After a migration, etcd's files were removed and a member has written more.
    MigratedUsed,
    /// Three members with a members file were killed.
    Listed,
    /// Two of them were lost, the third was recovered, and two new ones have joined.
    Recovered,
    /// The continuous backup of a member with keys, leases and users.
    Bucket,
}

const FIXTURES: [(&str, Fixture); 13] = [
    ("fresh", Fixture::Fresh),
    ("stopped", Fixture::Stopped),
    ("killed", Fixture::Killed),
    ("cluster", Fixture::Cluster),
    ("backup-empty", Fixture::BackupEmpty),
    ("backup", Fixture::Backup),
    ("restored", Fixture::Restored),
    ("restored-used", Fixture::RestoredUsed),
    ("migrated", Fixture::Migrated),
    ("migrated-used", Fixture::MigratedUsed),
    ("listed", Fixture::Listed),
    ("recovered", Fixture::Recovered),
    ("bucket", Fixture::Bucket),
];

/// Writes all fixtures with their records to the new folder `release`.
pub(in crate::released) fn record(programs: &Programs, release: &Path) -> Result<()> {
    std::fs::create_dir(release).with_context(|| format!("create {}", release.display()))?;
    for (name, fixture) in FIXTURES {
        let archive = release.join(format!("{name}.tar.gz"));
        let written = run_test(async |folder| {
            let written = Writer { programs, folder }.write(fixture).await?;
            pack(folder, &archive)?;
            Ok(written)
        });
        let written = written.with_context(|| format!("write {name}"))?;
        let found = open(programs, &archive).with_context(|| format!("open {name}"))?;
        // Otherwise the record could lack what the release itself loses at a start.
        for line in written {
            ensure!(found.contains(&format!("m1 {line}")), "{name} lost {line}");
        }
        std::fs::write(record_of(&archive), found.join("\n") + "\n")?;
        println!("{name}: {} lines", found.len());
    }
    Ok(())
}

struct Writer<'a> {
    programs: &'a Programs,
    folder: &'a Path,
}

impl Writer<'_> {
    /// Leaves the files in the folder. Returns the last responses of the member that wrote them.
    async fn write(&self, fixture: Fixture) -> Result<Vec<String>> {
        match fixture {
            Fixture::Fresh => stop(self.start(1).await?).await,
            Fixture::Stopped => stop(fill(self.start(1).await?).await?).await,
            Fixture::Killed => self.killed().await,
            Fixture::Cluster => self.cluster().await,
            Fixture::BackupEmpty => self.back_up(self.start(1).await?).await,
            Fixture::Backup => self.back_up(fill(self.start(1).await?).await?).await,
            Fixture::Restored => self.restored(&[]).await,
            Fixture::RestoredUsed => {
                let flags = ["--bump-revision=1000", "--mark-compacted"];
                self.restored(&flags).await?;
                self.write_more().await
            }
            Fixture::Listed => kill(fill(self.listed().await?).await?).await,
            Fixture::Recovered => self.recovered().await,
            Fixture::Bucket => self.bucket().await,
            Fixture::Migrated => self.migrated().await,
            Fixture::MigratedUsed => {
                self.migrated().await?;
                std::fs::remove_dir_all(self.folder.join("m1/data/member.etcd"))?;
                self.write_more().await
            }
        }
    }

    async fn start(&self, count: usize) -> Result<Members> {
        let members = Members::start(&self.programs.ferrod, self.folder, count).await?;
        content::wait_for_version(&members.endpoint()).await?;
        Ok(members)
    }

    async fn killed(&self) -> Result<Vec<String>> {
        let members = self.start(1).await?;
        writes::keys(&connect(&members.endpoint(), None).await?).await?;
        members.stop().await?;
        let flushed = self.stored_hash()?;
        let members = self.start(1).await?;
        let client = connect(&members.endpoint(), None).await?;
        writes::leases(&client).await?;
        writes::users(&client).await?;
        writes::more_keys(&connect(&members.endpoint(), Some("root")).await?).await?;
        let written = content::responses(&members.endpoint()).await?;
        members.kill()?;
        ensure!(
            self.stored_hash()? == flushed,
            "the member flushed before it was killed; record again when the machine is idle"
        );
        Ok(written)
    }

    /// Hash and revision of the database without the log, read from a copy.
    fn stored_hash(&self) -> Result<String> {
        let copy = tempfile::tempdir()?;
        let mut files = tar::Builder::new(Vec::new());
        files.append_dir_all(".", self.folder.join("m1/data"))?;
        tar::Archive::new(&files.into_inner()?[..]).unpack(copy.path())?;
        let path = copy.path().to_string_lossy();
        self.programs.run(&["ferroctl", "hashkv", &path])
    }

    async fn cluster(&self) -> Result<Vec<String>> {
        let members = fill(self.start(3).await?).await?;
        writes::members_and_alarm(&connect(&members.endpoint(), Some("root")).await?).await?;
        kill(members).await
    }

    async fn listed(&self) -> Result<Members> {
        let entries = [1, 2, 3].map(|n| format!("  m{n}: {}\n", members::peer_url(n)));
        let file = format!("voters: 3\nmembers:\n{}", entries.concat());
        std::fs::write(self.folder.join(MEMBERS_FILE), file)?;
        self.start_by(&["init"]).await
    }

    async fn recovered(&self) -> Result<Vec<String>> {
        let members = self.listed().await?;
        content::wait_for_version(&members.endpoint()).await?;
        writes::keys(&connect(&members.endpoint(), None).await?).await?;
        members.kill()?;
        for lost in ["m2", "m3"] {
            std::fs::remove_dir_all(self.folder.join(lost))?;
        }
        stop(fill(self.start_by(&["recover", "--yes"]).await?).await?).await
    }

    /// Starts three members that wait for this command of `ferroctl cluster`.
    async fn start_by(&self, words: &[&str]) -> Result<Members> {
        let members = Members::spawn(Program::new(&self.programs.ferrod), self.folder, 3)?;
        if words[0] == "recover" {
            // The survivor has opened its data.
            content::wait_for_version(&members.endpoint()).await?;
        }
        let mut command = Command::new(self.programs.ferroctl.as_ref().context("no release")?);
        command.current_dir(self.folder).arg("cluster").args(words);
        command.args([
            "--command-timeout=60s",
            "--endpoints",
            &members::peer_url(1),
        ]);
        output(command).await?;
        let client = connect(&members.endpoint(), None).await?;
        let all_vote = poll(PATIENCE, async || {
            let listed = client.member_list(true).await.ok()?.members;
            listed.into_iter().filter(|row| !row.is_learner).nth(2)
        });
        all_vote.await.context("not all three vote")?;
        members.wait().await
    }

    async fn bucket(&self) -> Result<Vec<String>> {
        let url = members::bucket_url(self.folder);
        let server = Program::new(&self.programs.ferrod).flag(format!("--backup-url={url}"));
        let members = fill(Members::spawn(server, self.folder, 1)?.wait().await?).await?;
        let client = connect(&members.endpoint(), Some("root")).await?;
        let header = { client }.put("/last", "shipped").await?.header;
        let end = format!("to revision {} at", header.context("a header")?.revision);
        let list = || self.programs.run(&["ferroctl", "backup", "list", &url]);
        let shipped = poll(PATIENCE, async || list().ok()?.find(&end));
        shipped.await.context("the last put is not shipped")?;
        let written = stop(members).await?;
        std::fs::remove_dir_all(self.folder.join("m1"))?;
        Ok(written)
    }

    async fn back_up(&self, members: Members) -> Result<Vec<String>> {
        let client = connect(&members.endpoint(), Some("root")).await?;
        std::fs::write(self.folder.join(BACKUP), content::backup(&client).await?)?;
        drop(client);
        let written = stop(members).await?;
        std::fs::remove_dir_all(self.folder.join("m1"))?;
        Ok(written)
    }

    async fn restored(&self, flags: &[&str]) -> Result<Vec<String>> {
        let written = self.back_up(fill(self.start(1).await?).await?).await?;
        members::restore(self.programs, self.folder, flags)?;
        std::fs::remove_file(self.folder.join(BACKUP))?;
        Ok(written)
    }

    async fn migrated(&self) -> Result<Vec<String>> {
        let etcd = Members::start(&binaries::etcd("etcd")?, self.folder, 1).await?;
        let written = stop(fill(etcd).await?).await?;
        let data_dir = format!("--data-dir={}", self.folder.join("m1/data").display());
        self.programs.run(&["ferroctl", "migrate", &data_dir])?;
        Ok(written)
    }

    async fn write_more(&self) -> Result<Vec<String>> {
        let members = self.start(1).await?;
        writes::more_keys(&connect(&members.endpoint(), Some("root")).await?).await?;
        stop(members).await
    }
}

async fn fill(members: Members) -> Result<Members> {
    let client = connect(&members.endpoint(), None).await?;
    writes::keys(&client).await?;
    writes::leases(&client).await?;
    writes::users(&client).await?;
    Ok(members)
}

/// Returns the last responses of the first member.
async fn stop(members: Members) -> Result<Vec<String>> {
    let written = content::responses(&members.endpoint()).await?;
    members.stop().await?;
    Ok(written)
}

async fn kill(members: Members) -> Result<Vec<String>> {
    let written = content::responses(&members.endpoint()).await?;
    members.kill()?;
    Ok(written)
}

/// Packs the backup or the data directories, without owners and times.
fn pack(folder: &Path, archive: &Path) -> Result<()> {
    let compressed = GzEncoder::new(File::create(archive)?, Compression::best());
    let mut files = tar::Builder::new(compressed);
    files.mode(tar::HeaderMode::Deterministic);
    for name in [BACKUP, MEMBERS_FILE] {
        if folder.join(name).exists() {
            files.append_path_with_name(folder.join(name), name)?;
        }
    }
    if folder.join(BUCKET).exists() {
        files.append_dir_all(BUCKET, folder.join(BUCKET))?;
    }
    for number in 1..=members::count(folder) {
        let data_dir = format!("m{number}/data");
        files.append_dir_all(&data_dir, folder.join(&data_dir))?;
    }
    files.into_inner()?.finish()?;
    Ok(())
}
