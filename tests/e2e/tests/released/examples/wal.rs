//! The front page of `ferrod-wal`.

use ferrod_env::RealDisk;
use ferrod_wal::{Batch, Identity, Options, Wal};
use std::sync::Arc;
#[test]
fn works() -> Result<(), ferrod_wal::Error> {
    let scratch = tempfile::tempdir().unwrap();
    let dir = scratch.path().join("wal");
    let disk = Arc::new(RealDisk);
    let identity = Identity {
        cluster: 1,
        member: 2,
    };
    let options = Options {
        segment_bytes: 1 << 20,
        ..Options::default()
    };
    let mut wal = Wal::create(disk.clone(), &dir, options, identity, |first| {
        first.push(b'H', b"state before the first record");
    })?;

    let mut batch = Batch::new();
    batch.push(b'E', b"one");
    batch.push(b'E', b"two");
    // The closure is asked for what a new segment must start with, should this batch open one.
    wal.append(&mut batch, |first| first.push(b'H', b"state now"))?;
    wal.sync()?; // durable: acknowledge it
    wal.sync_idle()?; // after a while without appends: damage to the last batch is provable too
    drop(wal);

    let (_wal, recovery) = Wal::open(disk, &dir, options, Some(identity))?;
    let payloads: Vec<_> = recovery
        .records
        .iter()
        .map(|record| &record.payload[..])
        .collect();
    assert_eq!(
        payloads,
        [&b"state before the first record"[..], b"one", b"two"]
    );
    Ok(())
}
