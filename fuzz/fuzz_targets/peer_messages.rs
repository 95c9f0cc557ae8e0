//! Sends any bytes as messages of a peer. Bytes that are no messages must be refused, and
//! impossible messages must be dropped before they reach raft-rs, which would panic.
//!
//! The input consists of the bytes of a connection after its hello, which are encoded
//! `ferrod.peer.v1.Messages`.
#![no_main]

mod node;

use bytes::Bytes;
use ferrod_peer::decode;
use ferrod_proto::peer::Messages;
use libfuzzer_sys::fuzz_target;
use node::{LOCAL, PEER};
use prost::Message;

fuzz_target!(|input: &[u8]| {
    let Ok(messages) = Messages::decode(Bytes::copy_from_slice(input)) else {
        return;
    };
    let messages = messages.messages.into_iter();
    let messages = messages.map_while(|message| decode(message, PEER, LOCAL).ok());
    node::receive(&mut node::member(), messages);
});
