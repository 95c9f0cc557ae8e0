//! Random histories are set back to random revisions, and compared with a model.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt as _;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use fastrand::Rng;
use ferrod_client::KeyRange;
use ferrod_client::proto::{EventType, PutRequest, WatchCreateRequest};
use ferrod_harness::PATIENCE;

use super::run::Ended;
use super::testbed::{Content, Programs, Testbed};

/// Keys are short words of these, so that they are prefixes of each other, and lie at the ends of
/// ranges. An argument cannot have the last.
const LETTERS: [u8; 5] = [b'a', b'b', b'\n', 0xff, 0];

/// After each undo the member has what the model has, a watcher has seen one ordinary event for each
/// key that differed, and a second undo writes nothing.
///
/// # Errors
/// If not; the message names the seed.
pub fn random_histories(programs: &Programs, seeds: Range<u64>) -> Result<()> {
    for seed in seeds {
        let tested = programs.test(async |testbed| {
            let mut model = Model::new(seed);
            for _ in 0..6 {
                for _ in 0..60 {
                    model.change(testbed).await?;
                }
                model.undo(testbed).await?;
            }
            ensure!(model.undone > 0, "no undo has had an effect");
            Ok(())
        });
        tested.with_context(|| format!("seed {seed}"))?;
    }
    Ok(())
}

struct Model {
    random: Rng,
    now: Content,
    leases: BTreeSet<i64>,
    /// The content at some revisions.
    past: BTreeMap<i64, Content>,
    undone: usize,
}

impl Model {
    fn new(seed: u64) -> Model {
        Model {
            random: Rng::with_seed(seed),
            now: Content::new(),
            leases: BTreeSet::new(),
            past: BTreeMap::from([(1, Content::new())]),
            undone: 0,
        }
    }

    fn word(&mut self, letters: &[u8], lengths: Range<usize>) -> Bytes {
        let len = self.random.usize(lengths);
        let letter = |_| letters[self.random.usize(..letters.len())];
        (0..len).map(letter).collect()
    }

    async fn change(&mut self, testbed: &Testbed) -> Result<()> {
        let client = &testbed.client;
        let lease = self.random.choice(&self.leases).copied();
        match (self.random.u32(..20), lease) {
            (0 | 1, _) => drop(self.leases.insert(testbed.grant().await?)),
            (2, Some(lease)) => {
                client.lease_revoke(lease).await?;
                self.leases.remove(&lease);
                self.now.retain(|_, (_, attached)| *attached != lease);
            }
            (3 | 4, _) => {
                let prefix = self.word(&LETTERS, 1..4);
                client.delete(KeyRange::prefix(prefix.clone())).await?;
                self.now.retain(|key, _| !key.starts_with(&prefix));
            }
            _ => {
                let (key, value) = (self.word(&LETTERS, 1..4), self.word(b"xy", 0..2));
                let lease = lease.filter(|_| self.random.bool()).unwrap_or_default();
                self.now.insert(key.clone(), (value.clone(), lease));
                let request = PutRequest {
                    key,
                    value,
                    lease,
                    ..PutRequest::default()
                };
                client.put_request(request).await?;
            }
        }
        self.past
            .insert(testbed.revision().await?, self.now.clone());
        Ok(())
    }

    async fn undo(&mut self, testbed: &Testbed) -> Result<()> {
        let mut words = |count: Range<usize>, lengths: Range<usize>| -> Vec<Bytes> {
            let count = self.random.usize(count);
            let word = |_| self.word(&LETTERS[..4], lengths.clone());
            (0..count).map(word).collect()
        };
        let (prefixes, keys) = (words(1..4, 0..3), words(0..4, 1..3));
        let detaches = self.random.bool();
        let (revision, then) = self.random.choice(&self.past).context("there is a past")?;
        let is_chosen = |key: &&Bytes| {
            keys.contains(key) || prefixes.iter().any(|prefix| key.starts_with(prefix))
        };
        let mut expected = self.now.clone();
        for key in then.keys().chain(self.now.keys()).filter(is_chosen) {
            match then.get(key).cloned() {
                None => expected.remove(key),
                Some(old @ (_, 0)) => expected.insert(key.clone(), old),
                Some(old) if self.leases.contains(&old.1) => expected.insert(key.clone(), old),
                Some((value, _)) if detaches => expected.insert(key.clone(), (value, 0)),
                Some(_) => None,
            };
        }

        let policy = if detaches { "detach" } else { "skip" };
        let batch = [1, 3, 128][self.random.usize(..3)];
        let line =
            format!("--yes --to-revision {revision} --lost-leases {policy} --max-txn-ops {batch}");
        let undo = async || {
            let mut command = testbed.command(&line);
            if prefixes.iter().any(|prefix| prefix.is_empty()) {
                command.arg("--all");
                return Ended::without_terminal(command).await;
            }
            for prefix in &prefixes {
                command.arg("--prefix").arg(OsStr::from_bytes(prefix));
            }
            command.args(keys.iter().map(|key| OsStr::from_bytes(key)));
            Ended::without_terminal(command).await
        };
        let before = testbed.revision().await?;
        undo().await?.check(0, &[])?;
        let checked = testbed.check(&expected).await;
        checked.with_context(|| format!("{line} with {prefixes:?} and {keys:?}"))?;
        let after = testbed.revision().await?;
        let events = follow(testbed, before..after, &mut self.now).await?;
        self.undone += events;
        ensure!(self.now == expected, "the events lead to other keys");
        ensure!(
            (after - before) as usize == events.div_ceil(batch),
            "{line} took revisions {before} to {after} for {events} keys"
        );

        undo().await?.check(0, &["Nothing was written."])?;
        ensure!(testbed.revision().await? == after, "a repeat has written");
        Ok(())
    }
}

/// Applies the events that lead from one revision to another, and returns their number. Each must
/// change its key, and be the only one that does.
async fn follow(testbed: &Testbed, revisions: Range<i64>, content: &mut Content) -> Result<usize> {
    let (key, range_end) = KeyRange::all().into_parts();
    let mut watcher = testbed.client.watch(WatchCreateRequest {
        key,
        range_end,
        start_revision: revisions.start + 1,
        ..WatchCreateRequest::default()
    });
    let (mut reached, mut seen) = (revisions.start, BTreeSet::new());
    while reached < revisions.end {
        let response = tokio::time::timeout(PATIENCE, watcher.next()).await?;
        for event in response.context("the watch has ended")??.events {
            let (kind, kv) = (event.r#type(), event.kv.unwrap_or_default());
            let new = (kind == EventType::Put).then_some((kv.value, kv.lease));
            let old = match new.clone() {
                Some(new) => content.insert(kv.key.clone(), new),
                None => content.remove(&kv.key),
            };
            ensure!(old != new, "{:?} was written without need", kv.key);
            ensure!(seen.insert(kv.key), "a key was written twice");
            reached = kv.mod_revision;
        }
    }
    Ok(seen.len())
}
