//! Reads requests of clients that Go's decoders accept and prost does not.
//!
//! etcd copies what it does not understand in a request into the log: fields of the wrong type, and
//! unknown ones of any form. Transactions may have any depth, and version 3.6 also takes texts that
//! are not UTF-8. It logs them before it checks any rights, so without this every client of an etcd
//! could stop the ferrods beside it.

use bytes::Bytes;
use ferrod_proto::etcdserverpb::InternalRaftRequest;
use ferrod_proto::nested::decode_entry;
use ferrod_proto::schema::{FieldKind, METHODS, MessageField, MessageType};
use prost::encoding::{WireType, encode_varint};

use crate::names;
use crate::txn::flat::TREE_TXNS_MAX;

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

// The other messages of an entry that contain names.
static HEADER: MessageType = MessageType {
    fields: &[
        field(1, FieldKind::Uint64),
        text(2),
        field(3, FieldKind::Uint64),
    ],
};
static LOGIN: MessageType = MessageType {
    fields: &[text(1), text(2), text(3)],
};
static PUBLICATION: MessageType = MessageType {
    fields: &[
        field(1, FieldKind::Uint64),
        field(2, FieldKind::Message(&ATTRIBUTES)),
    ],
};
static ATTRIBUTES: MessageType = MessageType {
    fields: &[text(1), text(2)],
};

/// Returns what takes the place of a nested transaction, the only kind of message that can recur.
type Nested<'f, 'm> = &'f mut dyn FnMut(&MessageType, &'m [u8]) -> Option<Vec<u8>>;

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
        match (message_type(number), value) {
            (Some(of), Value::Bytes(request)) => {
                put_bytes(
                    number,
                    &clean(of, request, &mut clean_nested)?,
                    &mut cleaned,
                );
            }
            (None, Value::Bytes(bytes)) => put_bytes(number, bytes, &mut cleaned),
            (None, Value::Number(value)) => put_number(number, value, &mut cleaned),
            _ => return None,
        }
    }
    decode_entry(Bytes::from(cleaned)).ok()
}

fn message_type(number: u32) -> Option<&'static MessageType> {
    match number {
        100 => Some(&HEADER),
        1012 => Some(&LOGIN),
        1301 => Some(&PUBLICATION),
        _ => request_type(number),
    }
}

const fn text(number: u32) -> MessageField {
    field(number, FieldKind::String)
}

const fn field(number: u32, kind: FieldKind) -> MessageField {
    MessageField {
        number,
        name: "",
        camel_name: "",
        kind,
        is_repeated: false,
        oneof: None,
    }
}

fn request_type(number: u32) -> Option<&'static MessageType> {
    let (_, name) = REQUESTS.iter().find(|(known, _)| *known == number)?;
    let mut methods = METHODS.iter();
    let method = methods.find(|method| method.path.strip_prefix("/etcdserverpb.") == Some(name));
    Some(method?.request)
}

/// Encodes the known fields of a message anew.
fn clean<'m>(of: &MessageType, mut message: &'m [u8], nested: Nested<'_, 'm>) -> Option<Vec<u8>> {
    let mut cleaned = Vec::new();
    while !message.is_empty() {
        let (number, value) = take_field(&mut message)?;
        let Some(field) = of.field(number) else {
            continue;
        };
        match (&field.kind, value) {
            (FieldKind::Message(of), Value::Bytes(txn)) if field.name == "request_txn" => {
                put_bytes(number, &nested(of, txn)?, &mut cleaned);
            }
            (FieldKind::Message(of), Value::Bytes(inner)) => {
                put_bytes(number, &clean(of, inner, nested)?, &mut cleaned);
            }
            (FieldKind::String, Value::Bytes(text)) => {
                put_bytes(number, names::from_bytes(text).as_bytes(), &mut cleaned);
            }
            (FieldKind::Bytes, Value::Bytes(bytes)) => {
                put_bytes(number, bytes, &mut cleaned);
            }
            (FieldKind::Message(_) | FieldKind::String | FieldKind::Bytes, _) => {}
            (_, Value::Number(value)) => put_number(number, value, &mut cleaned),
            _ => {}
        }
    }
    Some(cleaned)
}

/// Encodes a nested transaction anew, in the [flat form](crate::txn::flat) if it contains many.
fn clean_nested(of: &MessageType, txn: &[u8]) -> Option<Vec<u8>> {
    const SUCCESS: u32 = 2;
    const FAILURE: u32 = 3;
    const REQUEST_TXN: u32 = 4;
    let (mut found, mut done, mut flat) = (vec![txn], 0, Vec::new());
    while let Some(&next) = found.get(done) {
        let alone = clean(of, next, &mut |_, nested| {
            found.push(nested);
            Some(Vec::new())
        })?;
        let mut op = Vec::new();
        put_bytes(REQUEST_TXN, &alone, &mut op);
        put_bytes(SUCCESS, &op, &mut flat);
        done += 1;
    }
    if done <= TREE_TXNS_MAX {
        return clean_tree(of, txn);
    }
    put_bytes(FAILURE, &[], &mut flat);
    Some(flat)
}

fn clean_tree(of: &MessageType, txn: &[u8]) -> Option<Vec<u8>> {
    clean(of, txn, &mut clean_tree)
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
