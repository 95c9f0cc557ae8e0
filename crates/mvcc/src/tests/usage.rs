//! Usage by prefix.

use std::sync::Arc;

use crate::backend::Memory;
use crate::{EntryId, KeyRange, KeySpace, KeySpaceOptions};

#[test]
fn the_children_of_a_prefix_have_their_keys_and_their_history() {
    let opened = KeySpace::open(
        Arc::new(Memory::new()),
        KeySpaceOptions::default(),
        &mut |_| {},
    );
    let (mut space, mut flusher) = opened.unwrap();
    for round in 0..30 {
        let mut txn = space.write();
        txn.put(b"/r/hot", &[0; 1000], 0);
        for n in 0..100 {
            txn.put(format!("/r/pods/{round}/{n}").as_bytes(), &[0; 1000], 0);
        }
        txn.put(&[&b"/r/\xff/"[..], &[round]].concat(), &[0; 1000], 0);
        txn.commit();
    }
    let mut txn = space.write();
    txn.delete_range(KeyRange::From(b"/r/\xff"), false).unwrap();
    txn.commit();
    let children = |space: &mut KeySpace| {
        let view = space.publish(EntryId { index: 1, term: 1 });
        let all = view.children(b"/r/").map(|(name, usage)| {
            let values = [usage.live_bytes, usage.history_bytes].map(|bytes| (bytes + 500) / 1030);
            format!("{} {} {values:?}", name.escape_ascii(), usage.keys)
        });
        all.collect::<Vec<_>>()
    };
    let before = children(&mut space);
    assert_eq!(before[0], "/r/hot 1 [1, 29]");
    assert!(before[1].starts_with("/r/pods/ 3000 [29") && before[1].ends_with(" 0]"));
    assert_eq!(before[2..], [r"/r/\xff/ 0 [0, 30]"]);
    space.compact(space.revision()).unwrap();
    children(&mut space);
    flusher.flush().unwrap();
    while space.maintain() {}
    let after = children(&mut space);
    assert_eq!(after, ["/r/hot 1 [1, 0]", &before[1], r"/r/\xff/ 0 [0, 0]"]);
}

#[test]
fn the_name_of_a_child_is_no_copy_of_its_first_key() {
    let loaded = KeySpace::load(Arc::new(Memory::new()), KeySpaceOptions::default());
    let (mut space, _flusher) = loaded.unwrap();
    let mut txn = space.write();
    txn.put(&[&b"/r/long/"[..], &[b'k'; 10_000]].concat(), b"", 0);
    txn.commit();
    let view = space.publish(EntryId { index: 1, term: 1 });
    let (name, _) = view.usage_by_child(b"/r/").next().unwrap();
    assert!(name == b"/r/long/" && name.capacity() < 100);
}
