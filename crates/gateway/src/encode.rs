//! Converts an encoded response to its JSON text.
//!
//! As in etcd, names are those of its definition, 64-bit numbers are strings, and fields with their
//! default value are left out.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ferrod_proto::internal::{FieldValue, Fields};
use ferrod_proto::schema::{FieldKind, MessageType};
use serde::Serialize;

/// How deep messages may nest. A transaction needs two levels.
const DEPTH_MAX: usize = 1000;

/// Why a response has no JSON text.
#[derive(Debug, thiserror::Error)]
pub enum EncodeError {
    /// The bytes are not an encoded message of this type.
    #[error("malformed message")]
    Malformed,
    /// A decoder's error, for callers to convert. [`encode`] returns `Malformed` instead.
    #[error("malformed message")]
    Number(#[from] prost::DecodeError),
    /// Messages are nested too deep.
    #[error("messages are nested too deep")]
    TooDeep,
}

/// Appends the JSON text of an encoded message to `out`.
///
/// # Errors
/// If the message is malformed. `out` then ends with a part of the text.
pub fn encode(message: &MessageType, encoded: &[u8], out: &mut Vec<u8>) -> Result<(), EncodeError> {
    write_message(message, encoded, out, DEPTH_MAX)
}

fn is_default(kind: &FieldKind, value: &FieldValue<'_>) -> bool {
    match value {
        FieldValue::Varint(number) => *number == 0,
        FieldValue::Bytes(bytes) => bytes.is_empty() && !matches!(kind, FieldKind::Message(_)),
        FieldValue::Other => false,
    }
}

fn write_message(
    message: &MessageType,
    encoded: &[u8],
    out: &mut Vec<u8>,
    depth_left: usize,
) -> Result<(), EncodeError> {
    let depth_left = depth_left.checked_sub(1).ok_or(EncodeError::TooDeep)?;
    out.push(b'{');
    let begin = out.len();
    // The number of the field whose list is open. The elements of a list follow one another.
    let mut open_list = None;
    for field in Fields::new(encoded) {
        let (number, value) = field.map_err(|_| EncodeError::Malformed)?;
        let Some(field) = message.field(number) else {
            continue;
        };
        if open_list == Some(number) {
            out.push(b',');
        } else {
            let may_be_left_out = !field.is_repeated && field.oneof.is_none();
            if may_be_left_out && is_default(&field.kind, &value) {
                continue;
            }
            if open_list.take().is_some() {
                out.push(b']');
            }
            if out.len() > begin {
                out.push(b',');
            }
            out.push(b'"');
            out.extend_from_slice(field.name.as_bytes());
            out.extend_from_slice(b"\":");
            if field.is_repeated {
                out.push(b'[');
                open_list = Some(number);
            }
        }
        write_value(&field.kind, &value, out, depth_left)?;
    }
    if open_list.is_some() {
        out.push(b']');
    }
    out.push(b'}');
    Ok(())
}

fn write_value(
    kind: &FieldKind,
    value: &FieldValue<'_>,
    out: &mut Vec<u8>,
    depth_left: usize,
) -> Result<(), EncodeError> {
    match (kind, value) {
        (FieldKind::Bool, FieldValue::Varint(number)) => write_plain(&(*number != 0), out),
        (FieldKind::Uint32, FieldValue::Varint(number)) => write_plain(number, out),
        (FieldKind::Int64, FieldValue::Varint(number)) => write_quoted(&number.cast_signed(), out),
        (FieldKind::Uint64, FieldValue::Varint(number)) => write_quoted(number, out),
        (FieldKind::Enum(values), FieldValue::Varint(number)) => {
            let number = *number as i32;
            match values.name(number) {
                Some(name) => write_plain(name, out),
                None => write_plain(&number, out),
            }
        }
        (FieldKind::String, FieldValue::Bytes(text)) => {
            write_plain(&String::from_utf8_lossy(text), out);
        }
        (FieldKind::Bytes, FieldValue::Bytes(bytes)) => write_base64(bytes, out),
        (FieldKind::Message(message), FieldValue::Bytes(encoded)) => {
            return write_message(message, encoded, out, depth_left);
        }
        _ => return Err(EncodeError::Malformed),
    }
    Ok(())
}

fn write_plain<T: Serialize + ?Sized>(value: &T, out: &mut Vec<u8>) {
    serde_json::to_writer(out, value).expect("numbers and texts have a JSON form");
}

fn write_quoted(number: &impl Serialize, out: &mut Vec<u8>) {
    out.push(b'"');
    write_plain(number, out);
    out.push(b'"');
}

fn write_base64(bytes: &[u8], out: &mut Vec<u8>) {
    out.push(b'"');
    let begin = out.len();
    out.resize(begin + bytes.len().div_ceil(3) * 4, 0);
    STANDARD
        .encode_slice(bytes, &mut out[begin..])
        .expect("four characters for three bytes are enough");
    out.push(b'"');
}

#[cfg(test)]
mod tests {
    use ferrod_proto::etcdserverpb::{
        AlarmMember, AlarmResponse, DeleteRangeResponse, HashKvResponse, Member,
        MemberListResponse, RangeResponse, ResponseHeader, ResponseOp, TxnResponse, WatchResponse,
        response_op::Response,
    };
    use ferrod_proto::mvccpb::{Event, KeyValue};
    use prost::Message;

    use super::*;
    use crate::method;

    fn text(path: &str, response: &impl Message) -> String {
        let mut out = Vec::new();
        let message = method(path).unwrap().response;
        encode(message, &response.encode_to_vec(), &mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    fn kv() -> KeyValue {
        KeyValue {
            key: "foo".into(),
            create_revision: 2,
            mod_revision: 3,
            version: 2,
            value: b"\xff\xef"[..].into(),
            lease: -1,
        }
    }

    const KV: &str = r#"{"key":"Zm9v","create_revision":"2","mod_revision":"3","version":"2","value":"/+8=","lease":"-1"}"#;

    #[test]
    fn responses_have_the_form_of_etcd() {
        let header = Some(ResponseHeader {
            cluster_id: u64::MAX,
            member_id: 1,
            revision: 3,
            raft_term: 0,
        });
        let head =
            r#"{"header":{"cluster_id":"18446744073709551615","member_id":"1","revision":"3"}"#;
        let range = RangeResponse {
            header,
            kvs: vec![kv(), KeyValue::default()],
            more: true,
            count: 5,
        };
        let wanted = format!(r#"{head},"kvs":[{KV},{{}}],"more":true,"count":"5"}}"#);
        assert_eq!(text("/v3/kv/range", &range), wanted);
        let hash = HashKvResponse {
            header,
            hash: u32::MAX,
            compact_revision: -1,
            hash_revision: 0,
        };
        let wanted = format!(r#"{head},"hash":4294967295,"compact_revision":"-1"}}"#);
        assert_eq!(text("/v3/maintenance/hashkv", &hash), wanted);
        let alarm = |alarm| AlarmMember {
            member_id: 0,
            alarm,
        };
        let alarms = AlarmResponse {
            header,
            alarms: vec![alarm(1), alarm(0), alarm(77)],
        };
        let wanted = format!(r#"{head},"alarms":[{{"alarm":"NOSPACE"}},{{}},{{"alarm":77}}]}}"#);
        assert_eq!(text("/v3/maintenance/alarm", &alarms), wanted);
    }

    #[test]
    fn names_are_those_of_the_definition() {
        let member = Member {
            id: 1,
            name: "a \"b\"\n\u{1}é".to_owned(),
            peer_urls: vec!["http://a:1".to_owned(), String::new()],
            client_urls: Vec::new(),
            is_learner: true,
        };
        let members = MemberListResponse {
            header: None,
            members: vec![member],
        };
        let wanted = r#"{"members":[{"ID":"1","name":"a \"b\"\n\u0001é","peerURLs":["http://a:1",""],"isLearner":true}]}"#;
        assert_eq!(text("/v3/cluster/member/list", &members), wanted);
    }

    #[test]
    fn the_chosen_field_of_a_union_is_never_left_out() {
        let op = |response| ResponseOp {
            response: Some(response),
        };
        let txn = TxnResponse {
            header: None,
            succeeded: false,
            responses: vec![
                op(Response::ResponseRange(RangeResponse::default())),
                op(Response::ResponseDeleteRange(DeleteRangeResponse {
                    prev_kvs: vec![kv()],
                    ..Default::default()
                })),
            ],
        };
        let wanted = format!(
            r#"{{"responses":[{{"response_range":{{}}}},{{"response_delete_range":{{"prev_kvs":[{KV}]}}}}]}}"#
        );
        assert_eq!(text("/v3/kv/txn", &txn), wanted);
        let watch = WatchResponse {
            watch_id: 5,
            events: vec![Event {
                r#type: 1,
                kv: Some(kv()),
                prev_kv: None,
            }],
            ..Default::default()
        };
        let wanted = format!(r#"{{"watch_id":"5","events":[{{"type":"DELETE","kv":{KV}}}]}}"#);
        assert_eq!(text("/v3/watch", &watch), wanted);
    }

    #[test]
    fn malformed_messages_are_errors() {
        let message = method("/v3/kv/txn").unwrap().response;
        for encoded in [
            &b"\x0a"[..],
            b"\x0a\x05",
            b"\x0a\x01\x08",
            b"\x10",
            b"\x12\x01a",
            b"\x0d1234",
        ] {
            assert!(
                encode(message, encoded, &mut Vec::new()).is_err(),
                "{encoded:?}"
            );
        }
        // Each level is a transaction in the response of another one.
        let mut nested = Vec::new();
        for _ in 0..DEPTH_MAX {
            for tag in [0x22, 0x1a] {
                let mut outer = vec![tag];
                prost::encoding::encode_varint(nested.len() as u64, &mut outer);
                outer.append(&mut nested);
                nested = outer;
            }
        }
        let error = encode(message, &nested, &mut Vec::new());
        assert!(matches!(error, Err(EncodeError::TooDeep)));
    }
}
