//! Reads any bytes as the fields of a message. The reader must agree with prost on whether they are
//! valid, and on their values.
#![no_main]

use ferrod_proto::internal::{FieldValue, Fields};
use ferrod_proto::summary;
use libfuzzer_sys::fuzz_target;
use prost::Message;

#[derive(Message)]
struct Sample {
    #[prost(bytes = "vec", repeated, tag = "1")]
    items: Vec<Vec<u8>>,
    #[prost(uint64, optional, tag = "2")]
    number: Option<u64>,
}

fuzz_target!(|input: &[u8]| {
    let is_valid = Fields::new(input).all(|field| field.is_ok());
    assert_eq!(is_valid, <()>::decode(input).is_ok());
    if let Ok(sample) = Sample::decode(input) {
        let items = sample.items.iter().map(|item| Ok(&item[..]));
        assert!(Fields::new(input).repeated(1).eq(items));
        let numbers = Fields::new(input).flatten().filter(|field| field.0 == 2);
        let last = numbers.last().map(|field| field.1);
        assert_eq!(last, sample.number.map(FieldValue::Varint));
    }
    assert!(summary::of_entry(input).starts_with("header:<"));
});
