//! What must hold for the correction of any bytes. A fuzz target and a test with random input use it.

use hyper::rt::ReadBuf;

use super::{
    BLOCK_BYTES_MAX, CONTINUATION, DATA, END_STREAM, FRAME_BYTES_MAX, FRAME_HEADER_BYTES,
    FrameHeader, Frames, HEADERS, PREFACE,
};

/// Corrects `sent` as HTTP/1, and as the frames of an HTTP/2 connection. It arrives in parts of `step`
/// bytes, and is read `room` bytes at a time; both must be positive.
///
/// # Panics
/// If too much is held back or added, anything but headers and targets changes its meaning, or the
/// result depends on the parts.
#[cfg_attr(
    not(feature = "fuzzing"),
    expect(unreachable_pub, reason = "it is only exported with the feature")
)]
pub fn check_corrections(sent: &[u8], step: usize, room: usize) {
    let at_once = |bytes: &[u8]| corrected(bytes, usize::MAX, 4096);

    let http1 = [b"G", sent].concat();
    let got = corrected(&http1, step, room);
    assert_eq!(got, at_once(&http1));
    assert!(is_escaped_form(&got, &http1));

    let http2 = [PREFACE, sent].concat();
    let got = corrected(&http2, step, room);
    // A byte of a path can become three.
    assert!(got.len() <= 5 * http2.len());
    assert_eq!(meaning(&got, |_| true), meaning(&at_once(&http2), |_| true));
    let is_no_header = |kind| !matches!(kind, HEADERS | CONTINUATION);
    assert_eq!(meaning(&got, is_no_header), meaning(&http2, is_no_header));
}

/// The bytes that hyper reads, if `bytes` arrive in parts of `step` bytes and are read into a buffer
/// of `room` bytes.
pub(super) fn corrected(bytes: &[u8], step: usize, room: usize) -> Vec<u8> {
    let (mut frames, mut got, mut place) = (Frames::default(), Vec::new(), vec![0; room]);
    let mut take = |frames: &mut Frames| {
        loop {
            let mut out = ReadBuf::new(&mut place);
            if !frames.pass_to(&mut out.unfilled()) {
                break;
            }
            got.extend_from_slice(out.filled());
        }
    };
    for part in bytes.chunks(step) {
        frames.received().extend_from_slice(part);
        take(&mut frames);
        assert!(frames.received.len() <= BLOCK_BYTES_MAX + FRAME_BYTES_MAX);
        frames.free_if_empty();
    }
    frames.pass_all();
    take(&mut frames);
    got
}

/// Whether `got` is `sent` with some bytes percent-encoded.
fn is_escaped_form(mut got: &[u8], sent: &[u8]) -> bool {
    for byte in sent {
        let rest = got.strip_prefix(&[*byte]);
        match rest.or_else(|| got.strip_prefix(format!("%{byte:02X}").as_bytes())) {
            Some(rest) => got = rest,
            None => return false,
        }
    }
    got.is_empty()
}

/// A frame, or consecutive DATA frames of one stream.
#[derive(Debug, PartialEq, Eq)]
struct Message {
    kind: u8,
    flags: u8,
    stream: u32,
    payload: Vec<u8>,
}

/// The complete frames of some kinds, regardless of how data are divided into them.
fn meaning(connection: &[u8], is_wanted: impl Fn(u8) -> bool) -> Vec<Message> {
    let mut rest = connection.strip_prefix(PREFACE).expect("the preface stays");
    let mut messages: Vec<Message> = Vec::new();
    while let Some(header) = FrameHeader::read(rest)
        && let Some(payload) = rest.get(FRAME_HEADER_BYTES..header.end())
    {
        rest = &rest[header.end()..];
        let FrameHeader {
            kind,
            flags,
            stream,
            len,
        } = header;
        let is_plain_data = kind == DATA && flags & !END_STREAM == 0;
        if !is_wanted(kind) || (kind, flags, len) == (DATA, 0, 0) {
            continue;
        }
        match messages.last_mut() {
            Some(last)
                if is_plain_data && (last.kind, last.flags, last.stream) == (DATA, 0, stream) =>
            {
                last.payload.extend_from_slice(payload);
                last.flags = flags;
            }
            _ => messages.push(Message {
                kind,
                flags,
                stream,
                payload: payload.to_vec(),
            }),
        }
    }
    messages
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;
    use fastrand::Rng;

    use super::super::{END_HEADERS, PADDED, PING, PRIORITY};
    use super::*;

    /// Headers that are corrected, and some that are not.
    const HEADER_FIELDS: [&[u8]; 9] = [
        b"\x83",
        b"\x84",
        b"\x81",
        b"\xbe",
        b"\x41\x03a,b",
        b"\x04\x04/?\"<",
        b"\x04\x83\x63\xf9\xff",
        b"\x5c\x017",
        b"\x40\x07upgrade\x01x",
    ];
    const WORDS: [&[u8]; 10] = [
        b"ET /",
        b"PUT /\"a\xff",
        b" HTTP/1.1\r\n",
        b"\r\n",
        b"\n",
        b"Content-Length: 3\r\n",
        b"Transfer-Encoding: chunked\r\n",
        b"2\r\n<>\r\n",
        b"0\r\n\r\n",
        b" #",
    ];

    fn words(random: &mut Rng, words: &[&[u8]], count_max: usize) -> Vec<u8> {
        let count = random.usize(..count_max);
        let chosen = (0..count).flat_map(|_| words[random.usize(..words.len())]);
        chosen.copied().collect()
    }

    fn frames(random: &mut Rng) -> Vec<u8> {
        let mut out = BytesMut::new();
        for _ in 0..random.usize(..10) {
            let payload = words(random, &HEADER_FIELDS, 6);
            let flags = [0, 0, END_STREAM, END_HEADERS, END_HEADERS, PADDED, PRIORITY];
            let header = FrameHeader {
                len: payload.len(),
                kind: random
                    .choice([DATA, DATA, HEADERS, HEADERS, CONTINUATION, PING])
                    .unwrap(),
                flags: random.choice(flags).unwrap() | random.choice(flags).unwrap(),
                stream: random.u32(1..3),
            };
            header.write(&mut out);
            out.extend_from_slice(&payload);
        }
        out.to_vec()
    }

    #[test]
    fn random_connections_keep_their_meaning() {
        let mut random = Rng::with_seed(1);
        for round in 0..10_000 {
            let mut sent = match round % 4 {
                0 => words(&mut random, &WORDS, 20),
                _ => frames(&mut random),
            };
            if !sent.is_empty() && random.bool() {
                let at = random.usize(..sent.len());
                sent[at] = random.u8(..);
            }
            check_corrections(&sent, random.usize(1..100), random.usize(1..100));
        }
    }

    #[test]
    fn a_path_is_corrected_with_and_without_huffman_coding() {
        let connection = |path: &[u8]| {
            let (mut out, len) = (BytesMut::from(PREFACE), path.len() + 2);
            FrameHeader {
                len,
                kind: HEADERS,
                flags: END_HEADERS,
                stream: 1,
            }
            .write(&mut out);
            [&out[..], b"\x86\x04", path].concat()
        };
        for byte in 0..=u8::MAX {
            let (plain, mut coded) = ([b'/', byte], Vec::new());
            httlib_huffman::encode(&plain, &mut coded).unwrap();
            let coded = [&[0x80 | coded.len() as u8], &coded[..]].concat();
            for path in [&[2, b'/', byte][..], &coded] {
                let wanted = match b"\"#<>`".contains(&byte) || !byte.is_ascii() {
                    true => connection(format!("\x04/%{byte:02X}").as_bytes()),
                    false => connection(path),
                };
                assert_eq!(corrected(&connection(path), 100, 100), wanted, "{byte}");
            }
        }
    }
}
