//! The front page of `ferrod-proto`.

use ferrod_proto::{ApiError, etcdserverpb::PutRequest};
use prost::Message;

#[test]
fn works() {
    let put = PutRequest {
        key: "k".into(),
        value: "v".into(),
        ..Default::default()
    };
    let wire = bytes::Bytes::from(put.encode_to_vec());
    assert_eq!(PutRequest::decode(wire).unwrap(), put);
    assert_eq!(ApiError::EmptyKey.text(), "etcdserver: key is not provided");
}
