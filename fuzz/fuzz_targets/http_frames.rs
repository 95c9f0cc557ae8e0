//! Sends any bytes as HTTP/2 frames and as HTTP/1 requests, in pieces. Their correction may hold back
//! and add only so much, and change nothing but headers and targets.
//!
//! The first byte is the size of the pieces, and the second one that of the reads.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|input: &[u8]| {
    if let [step, room, sent @ ..] = input {
        ferrod_http::check_corrections(sent, usize::from(*step) + 1, usize::from(*room) + 1);
    }
});
