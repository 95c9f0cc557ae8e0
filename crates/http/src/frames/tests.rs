use hyper::rt::ReadBuf;

use super::check::corrected as pass;
use super::*;

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let mut out = BytesMut::new();
    let len = payload.len();
    FrameHeader {
        len,
        kind,
        flags,
        stream,
    }
    .write(&mut out);
    out.extend_from_slice(payload);
    out.to_vec()
}

fn connection(frames: &[Vec<u8>]) -> Vec<u8> {
    [PREFACE, &frames.concat()].concat()
}

/// `:method: POST`, `:path: /`, and `:scheme: http`.
const REQUEST: [u8; 3] = [0x83, 0x84, 0x86];

#[test]
fn what_is_good_passes_byte_for_byte() {
    let usual = connection(&[
        frame(4, 0, 0, b""),
        frame(HEADERS, END_HEADERS, 1, &REQUEST),
        frame(DATA, END_STREAM, 1, &[7; 300]),
        frame(
            HEADERS,
            END_HEADERS | PRIORITY | PADDED,
            3,
            b"\x02\0\0\0\0\x01\x83\x84\x86\0\0",
        ),
        frame(DATA, 0, 3, &[8; 16_384]),
        frame(DATA, END_STREAM | PADDED, 3, &[0; 10]),
        frame(6, 0, 0, &[1; 8]),
        frame(HEADERS, 0, 5, &REQUEST[..1]),
        frame(CONTINUATION, 0, 5, &REQUEST[1..2]),
        frame(CONTINUATION, END_HEADERS, 5, &REQUEST[2..]),
    ]);
    let page = b"GET /health HTTP/1.1\r\nHost: x\r\n\r\n";
    for bytes in [&usual[..], page, b"P", b"", b"PRI * HTTP/1.1\r\n\r\n"] {
        for (step, room) in [(1, 1), (7, 100), (1_000, 5), (100_000, 100_000)] {
            assert!(pass(bytes, step, room) == bytes, "{step} {room}");
        }
    }
}

#[test]
fn a_block_is_written_anew_in_frames_of_its_own() {
    // The block has no scheme, and a value as long as two frames.
    let mut block = vec![0x83, 0x84, 0x00, 0x01, b'a', 0x7f, 0x81, 0xfe, 0x01];
    block.resize(9 + 32_640, b'v');
    let header = [b"\x03\0\0\0\0\x01", &block[..10_000], b"\0\0\0"].concat();
    let sent = connection(&[
        frame(HEADERS, END_STREAM | PADDED | PRIORITY, 1, &header),
        frame(CONTINUATION, 0, 1, &block[10_000..26_000]),
        frame(CONTINUATION, END_HEADERS, 1, &block[26_000..]),
    ]);
    block.insert(0, 0x86);
    let wanted = connection(&[
        frame(HEADERS, END_STREAM, 1, &block[..16_384]),
        frame(CONTINUATION, END_HEADERS, 1, &block[16_384..]),
    ]);
    for step in [1_000, 100_000] {
        assert!(pass(&sent, step, 1_000) == wanted);
    }
}

#[test]
fn small_frames_of_a_stream_become_one() {
    let sent = connection(&[
        frame(DATA, 0, 1, b"one"),
        frame(DATA, 0, 1, b""),
        frame(DATA, 0, 1, b"two"),
        frame(DATA, 0, 3, b"three"),
        frame(DATA, 0, 3, b""),
        frame(DATA, 0, 1, b""),
        frame(DATA, END_STREAM, 1, b""),
        frame(DATA, 0, 3, b"four"),
    ]);
    let wanted = connection(&[
        frame(DATA, 0, 1, b"onetwo"),
        frame(DATA, 0, 3, b"three"),
        frame(DATA, END_STREAM, 1, b""),
        frame(DATA, 0, 3, b"four"),
    ]);
    assert_eq!(pass(&sent, 1_000, 1_000), wanted);
}

/// If a client sends headers without end, only a limited part of them is kept in memory.
#[test]
fn headers_without_end_are_not_kept() {
    let mut frames = Frames::default();
    frames.received().extend_from_slice(PREFACE);
    let field = [&[0, 1, b'a', 0x7f, 0x81, 0x7c][..], &[b'v'; 16_000]].concat();
    let (mut place, mut kind) = (vec![0; 100_000], HEADERS);
    for _ in 0..100 {
        frames
            .received()
            .extend_from_slice(&frame(kind, 0, 1, &field));
        kind = CONTINUATION;
        while frames.pass_to(&mut ReadBuf::new(&mut place).unfilled()) {}
        assert!(frames.received.len() <= BLOCK_BYTES_MAX + FRAME_BYTES_MAX);
    }
    assert!(frames.received.is_empty());
}

#[test]
fn no_bytes_are_too_bad() {
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..20_000 {
        let mut bytes = PREFACE.to_vec();
        for _ in 0..random.usize(0..6) {
            let payload: Vec<u8> = (0..random.usize(0..60)).map(|_| random.u8(..)).collect();
            let kind = *random
                .choice([DATA, HEADERS, CONTINUATION, 3].iter())
                .unwrap();
            bytes.extend(frame(kind, random.u8(..), random.u32(0..3), &payload));
        }
        bytes.truncate(random.usize(..=bytes.len()));
        pass(&bytes, random.usize(1..200), random.usize(1..200));
    }
}

#[test]
fn pings_are_counted_and_answers_to_pings_are_not() {
    let sent = connection(&[
        frame(PING, 0, 0, &[1; 8]),
        frame(HEADERS, END_HEADERS, 7, &REQUEST),
        frame(PING, ACK, 0, &[1; 8]),
        frame(PING, 0, 0, &[2; 8]),
    ]);
    let (mut frames, mut place) = (Frames::default(), vec![0; 1_000]);
    for part in sent.chunks(5) {
        frames.received().extend_from_slice(part);
        while frames.pass_to(&mut ReadBuf::new(&mut place).unfilled()) {}
    }
    assert_eq!((frames.take_pings(), frames.take_pings()), (2, 0));
    let text = b"\0\0\x16\x07\0\0\0\0\0\0\0\0\x07\0\0\0\x0btoo_many_pings";
    assert_eq!(&frames.too_many_pings()[..], text);
}
