//! Makes a backup of a key space in etcd's file format, verifies it, and restores it.

use std::error::Error;
use std::io::Write as _;
use std::sync::Arc;

use ferrod_mvcc::backend::Memory;
use ferrod_mvcc::{EntryId, KeyRange, KeySpace, KeySpaceOptions, RangeQuery};
use ferrod_snapshot::{Backup, BackupVerifier, EtcdDatabase};

const ENTRY: EntryId = EntryId { index: 1, term: 1 };

fn main() -> Result<(), Box<dyn Error>> {
    let options = KeySpaceOptions::default();
    let (mut keys, mut flusher) = KeySpace::open(Arc::new(Memory::new()), options, &mut |_| {})?;
    let mut txn = keys.write();
    txn.put(b"greeting", b"hello", 0);
    txn.commit();
    keys.publish(ENTRY);
    // A backup has what is in the backend.
    flusher.flush()?;

    let mut file = tempfile::NamedTempFile::new()?;
    let mut verifier = BackupVerifier::new();
    for piece in Backup::new(keys.views().export(1_000)?)? {
        let piece = piece?;
        verifier.feed(&piece);
        file.write_all(&piece)?;
    }
    verifier.finish()?;

    let backend = Arc::new(Memory::new());
    let imported = EtcdDatabase::open(file.path())?.import(&*backend, ENTRY, 0, &mut |_| {})?;
    println!("restored revision {}", imported.revision);
    let (restored, _flusher) = KeySpace::open(backend, options, &mut |_| {})?;
    let mut reader = restored.views().reader();
    let (view, query) = (reader.view(), RangeQuery::new(KeyRange::From(b"\0")));
    let mut found = Vec::new();
    reader.range(&view, &query, &mut |row| found.push(row.key.to_vec()))?;
    assert_eq!((imported.revision, found), (2, vec![b"greeting".to_vec()]));
    Ok(())
}
