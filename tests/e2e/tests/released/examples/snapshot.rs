//! The front page of `ferrod-snapshot`.

use ferrod_mvcc::backend::{Backend, Memory};
use ferrod_mvcc::{KeySpace, Options};
use ferrod_snapshot::{Receiver, Sender};
use std::sync::Arc;

#[test]
fn works() -> Result<(), Box<dyn std::error::Error>> {
    let (mut leading, mut flusher) =
        KeySpace::open(Arc::new(Memory::new()), Options::default(), &mut |_| {})?;
    let mut txn = leading.write();
    txn.put(b"key", b"value", 0);
    txn.commit();
    // Was: publish(17, 3)
    leading.publish(ferrod_mvcc::EntryId { index: 17, term: 3 });
    flusher.flush()?;

    let lagging: Arc<dyn Backend> = Arc::new(Memory::new());
    let mut receiver = Receiver::new(lagging.clone(), 1 << 20);
    let export = leading.views().export(1_000_000)?;
    for chunk in Sender::new(export, b"whatever the receiver must know".as_slice().into()) {
        receiver.feed(&chunk?)?;
    }
    let header = receiver.finish()?;
    assert_eq!((header.applied_index, header.applied_term), (17, 3));
    assert_eq!(lagging.received()?, [17]);
    Ok(())
}
