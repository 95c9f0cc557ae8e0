//! Reads any bytes as a compressed row and as a block of pieces, and stores them as both.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|input: &[u8]| {
    ferrod_mvcc::check_stored_row(input);
    ferrod_mvcc::backend::check_pieces(input);
});
