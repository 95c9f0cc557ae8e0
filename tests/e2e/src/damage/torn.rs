//! A power failure during the write that ends a commit of the backend.
//!
//! LMDB relies on this write being atomic. It overwrites the page of the commit before the previous
//! one. Killing a process does not interrupt it, so the test mixes the old page with the new one,
//! in the ways that are hardest to detect: each tree that the page names is valid, but they belong
//! to different commits, and one may use pages that are free in the other. The member is the only
//! one, so it must recover from its own log.

use std::collections::BTreeMap;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::{Client, Endpoints, Load, Member, PATIENCE, Program, Setup, Written};
use ferrod_mvcc::backend::Lmdb;
use rustix::process::Signal;

const PAGE_BYTES: usize = 4096;
/// Fields of a meta page after two headers of 40 bytes in total: the tree of free pages, the tree
/// of buckets, the last page, and the number of the transaction.
const FREE_PAGES: Range<usize> = 40..88;
const BUCKETS: Range<usize> = 88..136;
const TRANSACTION: Range<usize> = 144..152;
/// Commits after the torn one, each of which uses pages that are free.
const MORE_COMMITS: u32 = 4;

/// covers: L-11, P-KV-03, P-KV-04
pub(super) async fn commit(program: Program, folder: &Path) -> Result<()> {
    for (name, old) in [("free-pages", FREE_PAGES), ("buckets", BUCKETS)] {
        let setup = Setup::new(program.clone(), &folder.join(name))?;
        let torn = tear(&setup, old).await;
        torn.with_context(|| format!("{name} of an old commit"))?;
    }
    Ok(())
}

async fn tear(setup: &Setup, old: Range<usize>) -> Result<()> {
    let (member, mut metas) = (setup.start()?, Metas::of(setup));
    let load = Load::start(&Endpoints::one(setup.endpoint()), 4);
    let first = metas.look()?;
    let flushed = poll(PATIENCE, async || {
        let newest = metas.look();
        newest.is_ok_and(|newest| newest > first).then_some(())
    });
    flushed.await.context("nothing was flushed")?;
    load.progress(101).await?;
    member.kill()?;
    let written = load.finish().await?;
    metas.tear(old)?;

    let mut member = setup.start()?;
    verify(setup, &written).await?;
    for number in 0..MORE_COMMITS {
        put(setup, number).await?;
        stop(member).await?;
        member = setup.start()?;
    }
    verify(setup, &written).await?;
    stop(member).await?;
    Lmdb::check(&setup.data_dir().join("member/db")).context("what the member has made of it")?;
    let log = std::fs::read_to_string(setup.log_path())?;
    ensure!(
        log.contains("the last commit to the backend was cut off"),
        "it does not say what it found"
    );
    Ok(())
}

/// A stop in good order flushes. It waits for connections, which must be let go meanwhile.
async fn stop(member: Member) -> Result<()> {
    member.ask_to_stop()?;
    let status = tokio::task::spawn_blocking(|| member.end()).await??;
    ensure!(
        status.signal() == Some(Signal::TERM.as_raw()),
        "it ended with {status}"
    );
    Ok(())
}

async fn verify(setup: &Setup, written: &Written) -> Result<()> {
    written
        .verify(&Client::connect(&setup.endpoint()).await?)
        .await
}

async fn put(setup: &Setup, number: u32) -> Result<()> {
    let client = Client::connect(&setup.endpoint()).await?;
    for n in 0..50 {
        let value = vec![b'x'; 500];
        client.put(format!("after/{number}/{n}"), value).await?;
    }
    Ok(())
}

/// The meta pages that were seen in a backend's file.
struct Metas {
    data: PathBuf,
    seen: BTreeMap<u64, Vec<u8>>,
}

impl Metas {
    fn of(setup: &Setup) -> Metas {
        Metas {
            data: setup.data_dir().join("member/db/1/data.mdb"),
            seen: BTreeMap::new(),
        }
    }

    /// Reads both; returns the number of the newest transaction.
    fn look(&mut self) -> Result<u64> {
        let file = std::fs::File::open(&self.data)?;
        for page in 0..2 {
            let mut bytes = vec![0; PAGE_BYTES];
            file.read_exact_at(&mut bytes, page * PAGE_BYTES as u64)?;
            let number = bytes[TRANSACTION].try_into()?;
            self.seen.insert(u64::from_ne_bytes(number), bytes);
        }
        let newest = self.seen.last_key_value();
        Ok(*newest.context("two were read")?.0)
    }

    /// Restores some of the bytes that the newest commit of a killed member has overwritten.
    fn tear(&mut self, old: Range<usize>) -> Result<()> {
        let newest = self.look()?;
        let before = newest.checked_sub(2).and_then(|n| self.seen.get(&n));
        let before = before.context("a commit went by without being seen")?;
        let page = newest % 2 * PAGE_BYTES as u64;
        let file = std::fs::OpenOptions::new().write(true).open(&self.data)?;
        file.write_all_at(&before[old.clone()], page + old.start as u64)?;
        Ok(())
    }
}
