//! Verifies stored rows that no client reads, so that their damage is found while other members still
//! have good copies.

use std::ops::ControlFlow;

use crate::backend::Bucket;
use crate::evaluate::corrupt;
use crate::revision::encode_revision;
use crate::stored_row::StoredRow;
use crate::{Error, Reader, RecordKey, Revision, View};

impl Reader {
    /// Verifies about `bytes_max` bytes of stored rows from a revision on: their checksums, their
    /// compressed values, and that they are the rows which the index knows. Returns where to
    /// continue, or `None` at the end.
    ///
    /// # Errors
    /// [`Error::Corrupt`] names the first damaged row; errors of the backend.
    pub fn scrub(&mut self, from: Revision, bytes_max: usize) -> Result<Option<Revision>, Error> {
        let view = self.view();
        self.pin(i64::MAX)?;
        let read_txn = self.read_txn().expect("pinned just now");
        let (mut bytes, mut buffer, mut next) = (0, Vec::new(), Ok(None));
        let mut visit = |key: &[u8], stored: &[u8]| {
            next = RecordKey::decode(key).and_then(|RecordKey { revision, .. }| {
                if bytes >= bytes_max.max(1) {
                    return Ok(Some(revision));
                }
                bytes += key.len() + stored.len();
                let verified = verify(&view, revision, stored, &mut buffer);
                verified
                    .map(|()| None)
                    .map_err(|reason| corrupt(revision, reason))
            });
            match next {
                Ok(None) => ControlFlow::Continue(()),
                _ => ControlFlow::Break(()),
            }
        };
        let scanned = read_txn.scan(Bucket::Key, &encode_revision(from), None, &mut visit);
        self.idle();
        scanned.and(next)
    }
}

fn verify(
    view: &View,
    revision: Revision,
    stored: &[u8],
    buffer: &mut Vec<u8>,
) -> Result<(), &'static str> {
    let row = StoredRow::decode(stored)?;
    row.verify(buffer)?;
    match view.index.newest(row.head.key) {
        Some((newest, facts)) if newest.revision() == revision => {
            let is_known = facts.checksum == row.checksum();
            is_known
                .then_some(())
                .ok_or("row is not the one that was written")
        }
        _ => Ok(()),
    }
}
