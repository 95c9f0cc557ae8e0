//! What [`HelloFilter`] does to the bytes of a client. The client of rustls cannot send an odd name,
//! so whole handshakes are in `tests/e2e/src/tls/server_names.rs`.

use super::*;
use crate::odd_name::as_sent;

/// A hello with this server name, which must have nine bytes, without the header of its record.
fn hello(name: &str) -> Vec<u8> {
    let options = ClientOptions {
        skip_verification: true,
        ..ClientOptions::default()
    };
    let config = ClientTls::new(options).unwrap().config();
    let mut client = ClientConnection::new(config, "localhost".try_into().unwrap()).unwrap();
    let mut bytes = Vec::new();
    client.write_tls(&mut bytes).unwrap();
    let at = bytes
        .windows(9)
        .position(|word| word == b"localhost")
        .unwrap();
    bytes[at..at + 9].copy_from_slice(name.as_bytes());
    bytes.split_off(5)
}

fn records(message: &[u8], len: usize) -> Vec<u8> {
    let record =
        |piece: &[u8]| [&[22, 3, 1][..], &(piece.len() as u16).to_be_bytes(), piece].concat();
    message.chunks(len).flat_map(record).collect()
}

/// Offers one more byte each time, and returns what was released.
fn trickle(filter: &mut HelloFilter, bytes: &[u8]) -> Vec<u8> {
    let (mut held, mut released) = (Vec::new(), Vec::new());
    for byte in bytes {
        held.push(*byte);
        let count = filter.release(&mut held);
        released.extend(held.drain(..count));
    }
    released
}

#[test]
fn only_odd_names_are_hidden() {
    for (name, is_odd) in [
        ("localhost", false),
        ("127.0.0.1", false),
        ("etcd:2379", true),
        ("[fe80::1]", true),
        ("*.etcd.io", true),
    ] {
        let hello = hello(name);
        for len in [1000, 40] {
            let (mut filter, sent) = (HelloFilter::default(), records(&hello, len));
            let released = trickle(&mut filter, &sent);
            assert_eq!(
                (filter.has_hidden_name(), released != sent),
                (is_odd, is_odd),
                "{name}"
            );
            let mut acceptor = Acceptor::default();
            acceptor.read_tls(&mut &released[..]).unwrap();
            assert!(matches!(acceptor.accept(), Ok(Some(_))), "{name}");
            let pieces: Vec<_> = released
                .chunks(len + 5)
                .map(|record| &record[5..])
                .collect();
            assert_eq!(as_sent(&pieces.concat()), hello);
        }
    }
}

#[test]
fn damaged_hellos_are_passed_on_or_restored_whole() {
    let hello = hello("etcd:2379");
    for at in 0..hello.len() {
        for byte in [0, 1, 0x5e, 0xff] {
            let mut damaged = hello.clone();
            damaged[at] = byte;
            let mut received = records(&damaged, 1000);
            HelloFilter::default().release(&mut received);
            assert_eq!(as_sent(&received[5..]), damaged);
        }
    }
    let plain = b"GET / HTTP/1.1";
    assert_eq!(trickle(&mut HelloFilter::default(), plain), plain);
    let tiny = records(&hello, 1);
    assert_eq!(trickle(&mut HelloFilter::default(), &tiny), tiny);
}
