//! Sends any bytes as one of the two streams of an etcd. They must give the same messages however
//! they are cut, and no message may make the node panic.
//!
//! The first byte chooses the stream, and the second the size of the pieces.
#![no_main]

mod node;

use ferrod_peer::{EtcdStream, FrameDecoder};
use libfuzzer_sys::fuzz_target;
use node::{LOCAL, PEER};

const MESSAGE_BYTES_MAX: usize = 1 << 16;

fuzz_target!(|input: &[u8]| {
    let [stream, size, bytes @ ..] = input else {
        return;
    };
    let stream = [EtcdStream::Message, EtcdStream::Append][usize::from(stream % 2)];
    let decoder = || FrameDecoder::new(stream, PEER, LOCAL, MESSAGE_BYTES_MAX);
    let mut in_pieces = decoder();
    let pieces = bytes.chunks(usize::from(*size) + 1);
    let pieces: Result<Vec<_>, _> = pieces.map(|piece| in_pieces.push(piece)).collect();
    let whole = decoder().push(bytes);
    assert_eq!(pieces.map(|messages| messages.concat()), whole);

    let mut core = node::member();
    core.set_etcd_peer(PEER, true);
    node::receive(&mut core, whole.unwrap_or_default());
});
