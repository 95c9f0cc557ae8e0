//! The front page of `ferrod-store`.

use ferrod_mvcc::{Options, backend::Memory};
use ferrod_proto::etcdserverpb::{PutRequest, internal_raft_request::Request};
use ferrod_store::{Answer, Store};
use std::sync::Arc;

#[test]
fn works() -> Result<(), ferrod_store::Error> {
    let (mut store, _flusher) = Store::open(Arc::new(Memory::new()), Options::default())?;
    let put = PutRequest {
        key: "k".into(),
        value: "v".into(),
        ..Default::default()
    };
    // Was: apply(Some(Request::Put(put)))
    let applied = store.apply(Request::Put(put).into())?;
    let Ok(Answer::Put(answer)) = applied.answer else {
        panic!()
    };
    assert_eq!(answer.header.unwrap().revision, 2);
    // Was: publish(1, 1)
    let view = store.publish(ferrod_mvcc::EntryId { index: 1, term: 1 });
    assert_eq!(view.revision(), 2);
    Ok(())
}
