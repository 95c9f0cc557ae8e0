//! The front page of `ferrod-mvcc`.

use ferrod_mvcc::backend::Memory;
use ferrod_mvcc::{KeyRange, KeySpace, Options, RangeQuery};
use std::sync::Arc;

#[test]
fn works() -> Result<(), ferrod_mvcc::Error> {
    let backend = Arc::new(Memory::new());
    let (mut key_space, mut flusher) = KeySpace::open(backend, Options::default(), &mut |_| {})?;

    let mut txn = key_space.write();
    txn.put(b"a", b"1", 0);
    txn.put(b"b", b"2", 0);
    assert_eq!(txn.commit().revision, 2);
    // Was: publish(1, 1)
    let view = key_space.publish(ferrod_mvcc::EntryId { index: 1, term: 1 });

    let mut reader = key_space.views().reader();
    let query = RangeQuery {
        limit: 1,
        ..RangeQuery::new(KeyRange::From(b"a"))
    };
    let result = reader.range(&view, &query, &mut |row| assert_eq!(row.key, b"a"))?;
    assert_eq!((result.count, result.more), (2, true));

    flusher.flush()?; // now it is durable
    Ok(())
}
