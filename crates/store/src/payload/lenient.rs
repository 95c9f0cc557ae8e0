//! Reads requests of clients that Go's decoders accept and prost does not.
//!
//! etcd copies what it does not understand in a request into the log: fields of the wrong type, and
//! unknown ones of any form. Version 3.6 also takes texts that are not UTF-8. It does so before it
//! checks any rights, so without this every client of an etcd could stop the ferrods beside it.

use bytes::Bytes;
use ferrod_mvcc::backend::KEY_BYTES_MAX;
use ferrod_proto::etcdserverpb::InternalRaftRequest;
use ferrod_proto::nested::{TXN_DEPTH_MAX, decode_entry};
use ferrod_proto::schema::{FieldKind, METHODS, MessageType};
use prost::encoding::{WireType, encode_varint};

/// The fields of an entry that contain the request of a client, with its method.
const REQUESTS: [(u32, &str); 23] = [
    (4, "KV/Put"),
    (5, "KV/DeleteRange"),
    (6, "KV/Txn"),
    (7, "KV/Compact"),
    (8, "Lease/LeaseGrant"),
    (9, "Lease/LeaseRevoke"),
    (10, "Maintenance/Alarm"),
    (1000, "Auth/AuthEnable"),
    (1011, "Auth/AuthDisable"),
    (1013, "Auth/AuthStatus"),
    (1100, "Auth/UserAdd"),
    (1101, "Auth/UserDelete"),
    (1102, "Auth/UserGet"),
    (1103, "Auth/UserChangePassword"),
    (1104, "Auth/UserGrantRole"),
    (1105, "Auth/UserRevokeRole"),
    (1106, "Auth/UserList"),
    (1107, "Auth/RoleList"),
    (1200, "Auth/RoleAdd"),
    (1201, "Auth/RoleDelete"),
    (1202, "Auth/RoleGet"),
    (1203, "Auth/RoleGrantPermission"),
    (1204, "Auth/RoleRevokePermission"),
];

/// A transaction and its operation are two messages.
const DEPTH_MAX: usize = 2 * TXN_DEPTH_MAX + 1;

/// The value of a field.
#[derive(Clone, Copy)]
enum Value<'m> {
    Number(u64),
    Bytes(&'m [u8]),
    /// Of a type that no request has.
    Other,
    GroupStart,
    GroupEnd,
}

/// Decodes a payload without the fields that etcd ignores; `None` if that is not possible either.
pub(super) fn decode(mut payload: &[u8]) -> Option<InternalRaftRequest> {
    let mut cleaned = Vec::with_capacity(payload.len());
    while !payload.is_empty() {
        let (number, value) = take_field(&mut payload)?;
        match (request_type(number), value) {
            (Some(of), Value::Bytes(request)) => {
                put_bytes(number, &clean(of, request, DEPTH_MAX)?, &mut cleaned);
            }
            (None, Value::Bytes(bytes)) => put_bytes(number, bytes, &mut cleaned),
            (None, Value::Number(value)) => put_number(number, value, &mut cleaned),
            _ => return None,
        }
    }
    decode_entry(Bytes::from(cleaned)).ok()
}

fn request_type(number: u32) -> Option<&'static MessageType> {
    let (_, name) = REQUESTS.iter().find(|(known, _)| *known == number)?;
    let mut methods = METHODS.iter();
    let method = methods.find(|method| method.path.strip_prefix("/etcdserverpb.") == Some(name));
    Some(method?.request)
}

/// Encodes the known fields of a message anew.
///
/// A text that is not UTF-8 becomes one that is too long for a name, and no base64. So it has the
/// same effect as in etcd, unless a user or a role would get it as its name, which stops the member.
fn clean(of: &MessageType, mut message: &[u8], depth_left: usize) -> Option<Vec<u8>> {
    let depth_left = depth_left.checked_sub(1)?;
    let mut cleaned = Vec::new();
    while !message.is_empty() {
        let (number, value) = take_field(&mut message)?;
        let Some(field) = of.field(number) else {
            continue;
        };
        match (&field.kind, value) {
            (FieldKind::Message(of), Value::Bytes(inner)) => {
                put_bytes(number, &clean(of, inner, depth_left)?, &mut cleaned);
            }
            (FieldKind::String, Value::Bytes(text)) if std::str::from_utf8(text).is_err() => {
                put_bytes(number, &[b'?'; KEY_BYTES_MAX + 1], &mut cleaned);
            }
            (FieldKind::String | FieldKind::Bytes, Value::Bytes(bytes)) => {
                put_bytes(number, bytes, &mut cleaned);
            }
            (FieldKind::Message(_) | FieldKind::String | FieldKind::Bytes, _) => {}
            (_, Value::Number(value)) => put_number(number, value, &mut cleaned),
            _ => {}
        }
    }
    Some(cleaned)
}

/// Takes the next field. A group is taken with all that it contains.
fn take_field<'m>(message: &mut &'m [u8]) -> Option<(u32, Value<'m>)> {
    let (number, value) = take_item(message)?;
    let mut open_groups = match value {
        Value::GroupStart => 1_usize,
        Value::GroupEnd => return None,
        _ => return Some((number, value)),
    };
    while open_groups > 0 {
        match take_item(message)?.1 {
            Value::GroupStart => open_groups += 1,
            Value::GroupEnd => open_groups -= 1,
            _ => {}
        }
    }
    Some((number, Value::Other))
}

fn take_item<'m>(message: &mut &'m [u8]) -> Option<(u32, Value<'m>)> {
    let key = take_number(message)?;
    let value = match key & 7 {
        0 => Value::Number(take_number(message)?),
        1 => message.split_off(..8).map(|_| Value::Other)?,
        2 => {
            let len = usize::try_from(take_number(message)?).ok()?;
            Value::Bytes(message.split_off(..len)?)
        }
        3 => Value::GroupStart,
        4 => Value::GroupEnd,
        5 => message.split_off(..4).map(|_| Value::Other)?,
        _ => return None,
    };
    Some(((key >> 3) as u32, value))
}

/// Takes a varint, without the bits beyond 64.
fn take_number(message: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let byte = *message.split_off_first()?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

fn put_number(number: u32, value: u64, message: &mut Vec<u8>) {
    put_key(number, WireType::Varint, message);
    encode_varint(value, message);
}

fn put_bytes(number: u32, bytes: &[u8], message: &mut Vec<u8>) {
    put_key(number, WireType::LengthDelimited, message);
    encode_varint(bytes.len() as u64, message);
    message.extend_from_slice(bytes);
}

/// Also takes a number that no field can have, which the decoder then refuses.
fn put_key(number: u32, wire_type: WireType, message: &mut Vec<u8>) {
    encode_varint(u64::from(number) << 3 | wire_type as u64, message);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_request_has_a_type() {
        for (number, name) in REQUESTS {
            assert!(request_type(number).is_some(), "{name}");
        }
    }
}
