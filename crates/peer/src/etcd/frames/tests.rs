use ferrod_node::{Entry, EntryKind, Forward, LogIndex, PeerBody, Term};

use super::*;

const FROM: MemberId = MemberId(1);
const TO: MemberId = MemberId(2);
const BYTES_MAX: usize = 1 << 16;

fn decode(stream: EtcdStream, bytes: &[u8]) -> Result<Vec<PeerMessage>, EtcdMessageError> {
    FrameDecoder::new(stream, FROM, TO, BYTES_MAX).push(bytes)
}

fn encode(stream: EtcdStream, messages: &[PeerMessage]) -> Bytes {
    let mut sent = Vec::new();
    for message in messages {
        Message::push_sent(message.clone(), &mut sent);
    }
    stream.encode(&sent)
}

fn message(term: u64, body: PeerBody) -> PeerMessage {
    PeerMessage {
        from: FROM,
        to: TO,
        term: Term(term),
        body,
    }
}

fn proposal(term: u64, payloads: &[&'static str]) -> PeerMessage {
    let proposals = payloads
        .iter()
        .map(|payload| (EntryKind::Normal, (*payload).into()));
    let forward = Forward {
        nonce: 0,
        number: 0,
        proposals: proposals.collect(),
    };
    message(term, PeerBody::Propose(forward))
}

/// What a real leader has written to a follower while it took the puts of `key-0` to `key-4`. A file
/// begins with the ids of the two.
#[test]
fn the_streams_of_real_etcds_are_read_in_pieces_of_any_size() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata");
    for version in ["3.6.4", "3.6.18", "3.7.1", "3.7.5"] {
        let [others, appends] = [
            (EtcdStream::Message, "message"),
            (EtcdStream::Append, "msgapp"),
        ]
        .map(|(stream, name)| {
            let mut bytes =
                Bytes::from(std::fs::read(folder.join(format!("etcd-{version}.{name}"))).unwrap());
            let (from, to) = (MemberId(bytes.get_u64()), MemberId(bytes.get_u64()));
            let in_pieces = |size| {
                let mut decoder = FrameDecoder::new(stream, from, to, BYTES_MAX);
                let messages = bytes
                    .chunks(size)
                    .flat_map(|piece| decoder.push(piece).unwrap());
                messages.collect::<Vec<_>>()
            };
            let messages = in_pieces(bytes.len());
            assert!([1, 7, 100].iter().all(|size| in_pieces(*size) == messages));
            assert!(
                messages
                    .iter()
                    .all(|message| (message.from, message.to) == (from, to))
            );
            messages
        });
        assert!(
            others
                .iter()
                .any(|message| matches!(message.body, PeerBody::Heartbeat { .. }))
        );
        let mut log: Vec<Entry> = Vec::new();
        for append in appends {
            let PeerBody::Append {
                prev_index,
                prev_term,
                entries,
                ..
            } = append.body
            else {
                panic!("{version}: {append:?}");
            };
            assert!(
                log.last()
                    .is_none_or(|last| (last.index, last.term) == (prev_index, prev_term))
            );
            log.extend(entries);
        }
        assert_eq!(log.len(), 5, "{version}");
        for (number, entry) in log.iter().enumerate() {
            let key = format!("key-{number}");
            assert!(
                entry
                    .payload
                    .windows(key.len())
                    .any(|bytes| bytes == key.as_bytes())
            );
        }
    }
}

#[test]
fn each_message_is_read_as_it_was_written() {
    let (none, context) = (LogIndex::ZERO, Bytes::from_static(b"context"));
    let entry = Entry {
        index: LogIndex(5),
        term: Term(3),
        kind: EntryKind::ConfChange,
        payload: "change".into(),
    };
    let mut bodies = vec![
        PeerBody::Append {
            prev_index: LogIndex(4),
            prev_term: Term(2),
            commit: LogIndex(1),
            entries: vec![entry],
        },
        PeerBody::Accepted {
            index: LogIndex(5),
            commit: none,
        },
        PeerBody::Rejected {
            index: LogIndex(5),
            hint_index: LogIndex(4),
            hint_term: Term(2),
            commit: none,
        },
        PeerBody::Heartbeat {
            commit: LogIndex(4),
            context: context.clone(),
        },
        PeerBody::HeartbeatResponse {
            commit: none,
            context: context.clone(),
        },
        PeerBody::TimeoutNow,
        PeerBody::ReadIndex {
            context: context.clone(),
        },
        PeerBody::ReadIndexResponse {
            index: LogIndex(4),
            context,
        },
    ];
    for pre in [true, false] {
        let (commit, commit_term) = (none, Term(0));
        bodies.push(PeerBody::Vote {
            pre,
            last_index: LogIndex(4),
            last_term: Term(2),
            commit,
            commit_term,
            transfer: !pre,
        });
        bodies.push(PeerBody::VoteResponse {
            pre,
            granted: pre,
            commit,
            commit_term,
        });
    }
    let messages: Vec<_> = bodies.into_iter().map(|body| message(3, body)).collect();
    for stream in [EtcdStream::Message, EtcdStream::Append] {
        let bytes = [stream.sign_of_life(), encode(stream, &messages)].concat();
        assert_eq!(decode(stream, &bytes).unwrap(), messages);
    }
}

#[test]
fn proposals_go_one_by_one_and_numbered_ones_not_at_all() {
    let bytes = encode(
        EtcdStream::Message,
        &[proposal(0, &["a", "b"]), proposal(3, &["c"])],
    );
    let expected = [proposal(0, &["a"]), proposal(0, &["b"])];
    assert_eq!(decode(EtcdStream::Message, &bytes).unwrap(), expected);
}

#[test]
fn only_proposals_and_reads_may_have_another_sender() {
    let passed_on = |message| {
        let message = PeerMessage {
            from: TO,
            ..message
        };
        decode(
            EtcdStream::Message,
            &encode(EtcdStream::Message, &[message]),
        )
    };
    assert_eq!(
        passed_on(proposal(0, &["a"])),
        Ok(vec![proposal(0, &["a"])])
    );
    let context = Bytes::from_static(b"8 bytes.");
    assert_eq!(
        passed_on(message(0, PeerBody::ReadIndex { context })),
        Ok(Vec::new())
    );
    assert_eq!(
        passed_on(message(3, PeerBody::TimeoutNow)),
        Err(EtcdMessageError::Sender)
    );
}

#[test]
fn impossible_frames_are_refused_before_their_bytes_arrive() {
    let number = |number: usize| (number as u64).to_be_bytes().to_vec();
    let entry = [number(BYTES_MAX / 2), b"\x08\x00".repeat(BYTES_MAX / 4)].concat();
    let too_long = EtcdMessageError::TooLong(BYTES_MAX);
    for (stream, bytes, error) in [
        (EtcdStream::Message, number(BYTES_MAX + 1), too_long),
        (
            EtcdStream::Message,
            [number(1), vec![0x80]].concat(),
            EtcdMessageError::Malformed,
        ),
        (EtcdStream::Append, vec![3], EtcdMessageError::FrameType(3)),
        (
            EtcdStream::Append,
            [vec![WHOLE], number(usize::MAX)].concat(),
            too_long,
        ),
        (
            EtcdStream::Append,
            [vec![CONTINUED], number(ITEMS_MAX + 1)].concat(),
            EtcdMessageError::TooMany,
        ),
        (
            EtcdStream::Append,
            [vec![CONTINUED], number(3), entry.repeat(2), number(1)].concat(),
            too_long,
        ),
    ] {
        assert_eq!(decode(stream, &bytes), Err(error));
    }
    let empty_entries = b"\x3a\x00".repeat(ITEMS_MAX + 1);
    assert_eq!(
        Message::read(empty_entries.into()),
        Err(EtcdMessageError::TooMany)
    );
}
