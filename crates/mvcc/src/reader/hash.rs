//! Hashes of the rows, which members compare to detect corruption.

use std::ops::ControlFlow;

use crate::backend::{Bucket, ReadTxn};
use crate::evaluate::{corrupt, plain};
use crate::hash_kv::{HashKv, Span};
use crate::meta;
use crate::revision::encode_revision;
use crate::stored_row::StoredRow;
use crate::{Error, Reader, RecordKey, Revision, View};

/// Number of rows that are read with one read transaction.
const STEP_ROWS: usize = 10_000;

/// Decides which rows of bucket `key` a hash includes.
#[derive(Clone, Copy)]
struct Rule<'v> {
    view: &'v View,
    revision: i64,
    /// The compaction that the hash takes into account: that of the view, or the one before it.
    compacted: i64,
    /// Rows up to the compaction are only included if a read at this revision sees them.
    seen_at: i64,
    /// Whether to give up when the key space is dropped.
    is_idle_work: bool,
}

/// A running CRC-32C.
#[derive(Clone, Copy)]
struct Digest(u32);

impl Digest {
    fn add(&mut self, bytes: &[u8]) {
        self.0 = crc32c::crc32c_append(self.0, bytes);
    }
}

impl<'v> Rule<'v> {
    fn new(view: &'v View, revision: i64) -> Self {
        // If no key exists at the revision, etcd's rule has no set of revisions to compare with,
        // and it includes all rows that the compaction has kept.
        let empty = view.was_empty_at(revision);
        let seen_at = if empty { view.compacted } else { revision };
        Self {
            view,
            revision,
            compacted: view.compacted,
            seen_at,
            is_idle_work: false,
        }
    }

    /// Makes the rule for the hash of a compaction, from the first view that has it. It includes
    /// the rows that remain after the compaction.
    ///
    /// etcd's exception for an empty store is not needed here, because a compaction keeps the
    /// change at its own revision.
    fn of_span(view: &'v View, span: Span) -> Self {
        Self {
            view,
            revision: span.revision,
            compacted: span.previous,
            seen_at: span.revision,
            is_idle_work: true,
        }
    }

    /// Returns whether to include a row, as if all superseded rows had already been deleted.
    fn counts(&self, record: RecordKey, row: &[u8]) -> Result<bool, Error> {
        let main = record.revision.main;
        if main > self.compacted {
            return Ok(main <= self.revision);
        }
        if record.tombstone {
            return Ok(false);
        }
        let row = StoredRow::decode(row).map_err(|reason| corrupt(record.revision, reason))?;
        let seen = self.view.index.get(row.head.key, self.seen_at);
        Ok(seen.is_some_and(|seen| seen.revision() == record.revision))
    }
}

impl Reader {
    /// Returns the hash of all keys and their history at a main revision, 0 for the current one. It
    /// is the same as etcd's.
    ///
    /// If the compaction at this revision has a stored hash, returns that: see
    /// [`Views::compaction_hash`](crate::Views::compaction_hash). Otherwise this is the same as
    /// [`Reader::hash_anew`].
    ///
    /// Source: etcd's `HashKV`.
    ///
    /// # Errors
    /// Like [`Reader::hash_anew`].
    pub fn hash_kv(&mut self, view: &View, revision: i64) -> Result<HashKv, Error> {
        // A compaction at revision 0 is possible, but 0 stands for the current revision here.
        let known = self.views.compaction_hash(revision);
        match known.filter(|_| revision != 0) {
            Some(known) => Ok(known),
            None => self.hash_anew(view, revision),
        }
    }

    /// Computes the hash of all keys and their history at a main revision, 0 for the current one,
    /// from the rows.
    ///
    /// The hash depends on the history, on `revision` and on the latest compaction, but not on the
    /// progress of deletes. This reads the whole store, in steps with a read transaction each, so
    /// call it on a thread of its own. As in etcd, the hash at a negative revision includes no
    /// rows.
    ///
    /// # Errors
    /// [`Error::Future`]; [`Error::Compacted`], also if the revision is compacted meanwhile; errors
    /// of the backend.
    pub fn hash_anew(&mut self, view: &View, revision: i64) -> Result<HashKv, Error> {
        let mut newer = None;
        loop {
            let view = newer.as_deref().unwrap_or(view);
            if revision < 0 {
                let mut digest = Digest(0);
                digest.add(Bucket::Key.name().as_bytes());
                return Ok(view.hashed(digest, revision));
            }
            let at = view.resolve(revision)?;
            let mut digest = Digest(0);
            if self.add_keys(Rule::new(view, at), &mut digest)? {
                return Ok(view.hashed(digest, at));
            }
            newer = Some(self.newer_view());
        }
    }

    /// Returns the hash of the rows that remain after a compaction, from the first view that has
    /// it. Returns `None` if rows may already be missing, or if the hash is not needed any more.
    pub(crate) fn hash_span(&mut self, view: &View, span: Span) -> Result<Option<HashKv>, Error> {
        let mut digest = Digest(0);
        let whole = self.add_keys(Rule::of_span(view, span), &mut digest)?;
        Ok(whole.then_some(HashKv {
            hash: digest.0,
            compact_revision: span.previous,
            hash_revision: span.revision,
        }))
    }

    /// Returns a hash of all buckets, like etcd's `Hash`, without rows that may differ between
    /// members with the same data.
    ///
    /// The keys are hashed like [`Reader::hash_kv`] does at the current revision. The small buckets
    /// are read from the backend, so flush before this.
    ///
    /// # Errors
    /// Errors of the backend.
    pub fn digest(&mut self, view: &View) -> Result<u32, Error> {
        let mut newer = None;
        'views: loop {
            let view = newer.as_deref().unwrap_or(view);
            let mut digest = Digest(0);
            for bucket in Bucket::ALL {
                if bucket != Bucket::Key {
                    self.pin(i64::MAX)?;
                    let read_txn = self.read_txn().expect("pinned just now");
                    add_small(read_txn, bucket, &mut digest)?;
                } else if !self.add_keys(Rule::new(view, view.revision), &mut digest)? {
                    newer = Some(self.newer_view());
                    continue 'views;
                }
            }
            return Ok(digest.0);
        }
    }

    /// Adds the rows of bucket `key` to the hash. Returns false if some of them were compacted
    /// meanwhile.
    fn add_keys(&mut self, rule: Rule<'_>, digest: &mut Digest) -> Result<bool, Error> {
        digest.add(Bucket::Key.name().as_bytes());
        let whole = self.add_flushed(rule, digest);
        // However it ended: the next hash may be hours away, and the backend could not use any
        // freed page until then.
        self.idle();
        if !whole? {
            return Ok(false);
        }
        let view = rule.view;
        let high = rule.revision.min(view.revision);
        let mut result = Ok(());
        if view.flushed < high {
            view.overlay.visit(view.flushed + 1, high, |key, row| {
                if result.is_ok() {
                    result = add_row(rule, key, &key.encode(), &row.encoded, digest);
                }
            });
        }
        result.map(|()| true)
    }

    /// The part of [`Reader::add_keys`] that reads the backend, with a read transaction for each
    /// step.
    fn add_flushed(&mut self, rule: Rule<'_>, digest: &mut Digest) -> Result<bool, Error> {
        let mut next = Some(Revision::default());
        while let Some(low) = next {
            self.idle();
            if rule.is_idle_work && self.views.shared.hashes.is_closed() {
                return Ok(false);
            }
            if !self.pin(i64::MAX)? || self.deleting() > rule.compacted {
                return Ok(false);
            }
            let read_txn = self.read_txn().expect("pinned just now");
            next = add_stored(read_txn, rule, low, digest)?;
        }
        Ok(true)
    }
}

impl View {
    fn hashed(&self, digest: Digest, hash_revision: i64) -> HashKv {
        HashKv {
            hash: digest.0,
            compact_revision: self.compacted,
            hash_revision,
        }
    }
}

/// Adds one step of rows, and returns the revision at which to continue.
fn add_stored(
    read_txn: &dyn ReadTxn,
    rule: Rule<'_>,
    low: Revision,
    digest: &mut Digest,
) -> Result<Option<Revision>, Error> {
    let high = rule.revision.min(rule.view.flushed) + 1;
    let high = encode_revision(Revision { main: high, sub: 0 });
    let (mut rows, mut next, mut result) = (0, None, Ok(()));
    read_txn.scan(
        Bucket::Key,
        &encode_revision(low),
        Some(&high),
        &mut |key, row| {
            result = RecordKey::decode(key).and_then(|record| {
                if rows == STEP_ROWS {
                    next = Some(record.revision);
                    return Ok(());
                }
                rows += 1;
                add_row(rule, record, key, row, digest)
            });
            if result.is_ok() && next.is_none() {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        },
    )?;
    result.map(|()| next)
}

fn add_row(
    rule: Rule<'_>,
    record: RecordKey,
    key: &[u8],
    row: &[u8],
    digest: &mut Digest,
) -> Result<(), Error> {
    if rule.counts(record, row)? {
        digest.add(key);
        digest.add(plain(record.revision, row, &mut Vec::new())?);
    }
    Ok(())
}

fn add_small(read_txn: &dyn ReadTxn, bucket: Bucket, digest: &mut Digest) -> Result<(), Error> {
    /// Rows that may differ between members with the same data, or that etcd does not have.
    const OWN: [&[u8]; 6] = [
        meta::LEVEL_KEY,
        meta::CONSISTENT_INDEX,
        meta::TERM,
        meta::STORAGE_VERSION,
        meta::SCHEDULED_COMPACTION,
        meta::FINISHED_COMPACTION,
    ];
    digest.add(bucket.name().as_bytes());
    read_txn.scan(bucket, &[], None, &mut |key, row| {
        if bucket != Bucket::Meta || !OWN.contains(&key) {
            digest.add(key);
            digest.add(row);
        }
        ControlFlow::Continue(())
    })
}
