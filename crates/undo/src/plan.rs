//! Compares the past with the present.

use std::cmp::Ordering;
use std::path::Path;

use ferrod_client::Client;
use ferrod_client::proto::KeyValue;

use crate::change::{KeyUndo, UndoAction};
use crate::cursor::Cursor;
use crate::error::Error;
use crate::keys::Keys;
use crate::leases::{self, LostLeases};
use crate::past::{ClusterPast, Past};
use crate::spool::{PlannedKeys, Spool};
use crate::writer::Writer;

/// Limits of the keys whose leases are looked up together.
const GROUP_KEYS: usize = 1024;
const GROUP_BYTES: usize = 4 << 20;

/// What an undo would change.
///
/// The changes and their values are in a file without a name.
/// So a plan needs neither its past nor the cluster's history once it is made.
#[derive(Debug)]
pub struct Plan {
    spool: Spool,
    counts: Counts,
    revision: i64,
    lost_leases: LostLeases,
}

/// The numbers of keys in a plan.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counts {
    /// Keys with [`UndoAction::Restore`].
    pub restore: u64,
    /// Keys with [`UndoAction::Revert`].
    pub revert: u64,
    /// Keys with [`UndoAction::Delete`].
    pub delete: u64,
    /// Keys with [`UndoAction::Skip`].
    pub skip: u64,
    /// Those of the restored and reverted keys that lose their lease.
    pub detach: u64,
    /// Those of the reverted and deleted keys that lose a lease which they have got since.
    pub newer_lease: u64,
    /// Keys that are as they were.
    pub equal: u64,
}

impl Counts {
    /// The number of keys that are written or deleted.
    pub fn writes(&self) -> u64 {
        self.restore + self.revert + self.delete
    }
}

impl Plan {
    /// Compares `keys` in the past with the present revision of the cluster. Writes nothing there.
    ///
    /// `progress` is told how many keys have been compared.
    ///
    /// # Errors
    /// If the past, the cluster or the temporary file fails, and [`Error::OtherHistory`].
    pub async fn make(
        client: &Client,
        keys: &Keys,
        past: &mut impl Past,
        lost_leases: LostLeases,
        progress: impl FnMut(u64),
    ) -> Result<Plan, Error> {
        Plan::make_in(
            &tempfile::env::temp_dir(),
            client,
            keys,
            past,
            lost_leases,
            progress,
        )
        .await
    }

    /// Like [`Plan::make`], with the file in `dir` instead of the system's folder for temporary files.
    ///
    /// # Errors
    /// The same.
    pub async fn make_in(
        dir: &Path,
        client: &Client,
        keys: &Keys,
        past: &mut impl Past,
        lost_leases: LostLeases,
        mut progress: impl FnMut(u64),
    ) -> Result<Plan, Error> {
        let mut plan = Plan {
            spool: Spool::new(dir)?,
            counts: Counts::default(),
            revision: 0,
            lost_leases,
        };
        let Some(first) = keys.ranges().next() else {
            return Ok(plan);
        };
        let mut present = ClusterPast::present(client, first).await?;
        plan.revision = present.revision();
        let (mut group, mut bytes, mut compared) = (Vec::new(), 0, 0);
        let past_revision = past.revision_in_cluster();
        for span in keys.spans() {
            let (mut then, mut now) = (Cursor::new(past, span), Cursor::new(&mut present, span));
            while let Some(pair) = next_pair(&mut then, &mut now).await? {
                past_revision.map_or(Ok(()), |revision| pair.check_history(revision))?;
                bytes += pair.bytes();
                group.push(pair);
                if group.len() >= GROUP_KEYS || bytes >= GROUP_BYTES {
                    compared += group.len() as u64;
                    plan.add(client, std::mem::take(&mut group)).await?;
                    bytes = 0;
                    progress(compared);
                }
            }
        }
        plan.add(client, group).await?;
        Ok(plan)
    }

    async fn add(&mut self, client: &Client, group: Vec<Pair>) -> Result<(), Error> {
        let doubtful = group.iter().filter_map(Pair::doubtful_lease);
        let lost = leases::lost(client, doubtful.collect()).await?;
        for Pair { then, now } in group {
            let mut change = KeyUndo::between(then, now.as_ref());
            if let Some(leased) = change.as_mut().filter(|one| lost.contains(&one.lease)) {
                self.lost_leases.apply(leased);
                // An earlier undo has detached it.
                if leased.is_detached && leased.is_done(now.as_ref()) {
                    change = None;
                }
            }
            let Some(change) = change else {
                self.counts.equal += 1;
                continue;
            };
            *match change.action {
                UndoAction::Restore => &mut self.counts.restore,
                UndoAction::Revert => &mut self.counts.revert,
                UndoAction::Delete => &mut self.counts.delete,
                UndoAction::Skip => &mut self.counts.skip,
            } += 1;
            self.counts.detach += u64::from(change.is_detached);
            self.counts.newer_lease += u64::from(change.has_newer_lease());
            self.spool.push(&change)?;
        }
        Ok(())
    }

    /// The numbers of keys.
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// The revision of the present with which the past was compared; 0 if no key was named.
    pub fn revision(&self) -> i64 {
        self.revision
    }

    /// Reads the changes.
    ///
    /// # Errors
    /// If the temporary file fails.
    pub fn changes(&mut self) -> Result<PlannedKeys<'_>, Error> {
        self.spool.read()
    }

    /// Returns a writer that applies the changes.
    ///
    /// # Errors
    /// If the temporary file fails.
    pub fn write(&mut self, client: &Client) -> Result<Writer<'_>, Error> {
        let changes = self.spool.read()?;
        Ok(Writer::new(client.clone(), changes, self.lost_leases))
    }
}

/// One key in the past and in the present. It exists in at least one of them.
struct Pair {
    then: Option<KeyValue>,
    now: Option<KeyValue>,
}

impl Pair {
    /// A key that was created by `revision` existed then, and one that has not changed since was equal.
    fn check_history(&self, revision: i64) -> Result<(), Error> {
        let Some(now) = self
            .now
            .as_ref()
            .filter(|now| now.create_revision <= revision)
        else {
            return Ok(());
        };
        match &self.then {
            Some(then) if then == now => Ok(()),
            Some(then)
                if now.mod_revision > revision && then.create_revision == now.create_revision =>
            {
                Ok(())
            }
            _ => Err(Error::OtherHistory {
                key: now.key.clone(),
                revision,
            }),
        }
    }

    fn bytes(&self) -> usize {
        let sides = self.then.iter().chain(&self.now);
        sides.map(|kv| kv.key.len() + kv.value.len()).sum()
    }

    /// The old lease of the key, unless the present shows that it exists.
    fn doubtful_lease(&self) -> Option<i64> {
        let lease = self.then.as_ref()?.lease;
        let is_held = self.now.as_ref().is_some_and(|now| now.lease == lease);
        (!is_held).then_some(lease)
    }
}

async fn next_pair(
    then: &mut Cursor<'_, impl Past>,
    now: &mut Cursor<'_, ClusterPast>,
) -> Result<Option<Pair>, Error> {
    let old = then.peek().await?;
    let new = now.peek().await.map_err(|error| match error {
        Error::Compacted(_) => Error::Overtaken,
        other => other,
    })?;
    let order = match (old, new) {
        (None, None) => return Ok(None),
        (Some(_), None) => Ordering::Less,
        (None, Some(_)) => Ordering::Greater,
        (Some(old), Some(new)) => old.cmp(new),
    };
    Ok(Some(Pair {
        then: if order.is_le() { then.take() } else { None },
        now: if order.is_ge() { now.take() } else { None },
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_that_is_older_than_the_past_must_be_in_it() {
        let key = |create_revision, mod_revision, value: &'static str| {
            Some(KeyValue {
                create_revision,
                mod_revision,
                value: value.into(),
                ..KeyValue::default()
            })
        };
        let fits = |then, now| Pair { then, now }.check_history(5).is_ok();
        assert!(fits(key(2, 5, "a"), key(2, 5, "a")));
        assert!(fits(key(2, 5, "a"), key(2, 6, "b")));
        assert!(fits(key(2, 5, "a"), key(7, 7, "b")));
        assert!(fits(key(2, 5, "a"), None));
        assert!(fits(None, key(6, 6, "a")));
        assert!(!fits(None, key(5, 5, "a")));
        assert!(!fits(None, key(5, 9, "a")));
        assert!(!fits(key(2, 5, "a"), key(2, 5, "b")));
        assert!(!fits(key(3, 3, "a"), key(2, 9, "b")));
    }
}
