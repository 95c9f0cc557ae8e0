//! The size that counts for a quota.

use std::sync::Arc;

use crate::backend::Memory;
use crate::{EntryId, KeySpace, KeySpaceOptions};

#[test]
fn a_row_counts_once_while_it_is_flushed() {
    const VALUE_BYTES: u64 = 1 << 20;
    let options = KeySpaceOptions::default();
    let (mut space, mut flusher) =
        KeySpace::open(Arc::new(Memory::new()), options, &mut |_| {}).unwrap();
    let views = space.views();
    for index in 1..=50 {
        let mut txn = space.write();
        txn.put(b"key", &[7; VALUE_BYTES as usize], 0);
        txn.commit();
        space.publish(EntryId { index, term: 1 });
        std::thread::scope(|scope| {
            let flush = scope.spawn(|| flusher.flush().unwrap());
            while !flush.is_finished() {
                assert_eq!(views.sizes().unwrap().used_bytes / VALUE_BYTES, index);
            }
        });
    }
}
