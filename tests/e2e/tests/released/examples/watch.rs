//! The front page of `ferrod-watch`.

use bytes::Bytes;
use ferrod_watch::{
    Body, Change, Create, Error, EventBatch, History, HistoryRead, Hub, KeyRange, Kind, Limits,
    Options, Revision, Window,
};
use std::sync::Arc;

#[test]
fn works() {
    struct NoHistory;
    impl History for NoHistory {
        fn read(&self, read: HistoryRead) -> Result<Window, Error> {
            // Was: read.high
            Err(Error::Compacted(read.last.next()))
        }
        fn previous(&self, _key: &[u8], _at: Revision) -> Option<Bytes> {
            None
        }
    }

    let mut hub = Hub::new(Revision(1), Revision(0), Limits::default());
    let stream = hub.open();
    hub.create(
        stream,
        Create {
            range: KeyRange::from_request(Bytes::from("a"), Bytes::from("b")),
            start_revision: 0,
            watch_id: 0,
            options: Options::default(),
            denied: None,
        },
    );
    assert_eq!(hub.poll(stream).expect("an answer").body, Body::Created);

    let change = Change::new(
        Kind::Create,
        Bytes::from("apple"),
        Bytes::from("encoded row"),
    );
    let batch = Arc::new(EventBatch::new(Revision(2), vec![change]));
    hub.on_batch(&batch, &NoHistory);
    assert_eq!(hub.take_ready(), [stream]);
    let response = hub.poll(stream).expect("an event");
    assert_eq!(response.header_revision, Revision(2));
    assert_eq!(response.events().expect("an event").count(), 1);
}
