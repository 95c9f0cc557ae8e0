//! Sends any bytes as the beginning of a TLS connection, in pieces. The filter for server names may
//! hold back only so much, and change nothing but the type of one extension in two hellos.
//!
//! The first byte is the size of the pieces.
#![no_main]

use ferrod_tls::HelloFilter;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|input: &[u8]| {
    let Some((&size, sent)) = input.split_first() else {
        return;
    };
    let mut filter = HelloFilter::default();
    let (mut held, mut released) = (Vec::new(), Vec::new());
    for piece in sent.chunks(usize::from(size) + 1) {
        held.extend_from_slice(piece);
        while let count @ 1.. = filter.release(&mut held) {
            released.extend(held.drain(..count));
        }
        assert!(held.len() < 64 << 10);
    }
    let changed = released
        .iter()
        .zip(sent)
        .filter(|(now, was)| now != was)
        .count();
    assert!(changed <= if filter.has_hidden_name() { 4 } else { 0 });
});
