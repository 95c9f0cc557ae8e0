//! Short texts about encoded requests, for logs.
//!
//! They have the form of etcd's log, such as `put:<key:"a" value_size:6 >`. They show keys, names and
//! numbers, but never a value, a password or a token, and have at most about 2 KiB.

use std::fmt::Write;

use prost::Message;

use crate::etcdserverpb::RequestHeader;
use crate::fields::{FieldValue, Fields};
use crate::schema::{FieldKind, METHODS, MessageField, MessageType};

/// No field begins after so many bytes. This also limits how deep messages are followed.
const TEXT_BYTES_MAX: usize = 1 << 10;
/// Limit of the bytes that are shown of a key or a name.
const SHOWN_BYTES_MAX: usize = 256;
/// The only texts that are shown.
const SHOWN: [&str; 5] = ["key", "range_end", "name", "user", "role"];

const ENTRY_HEADER: u32 = 100;
/// The fields of a log entry, with the methods of etcd's services that have the same requests.
const ENTRY_FIELDS: &[(u32, &str, &str)] = &[
    (4, "put", "KV/Put"),
    (5, "delete_range", "KV/DeleteRange"),
    (6, "txn", "KV/Txn"),
    (7, "compaction", "KV/Compact"),
    (8, "lease_grant", "Lease/LeaseGrant"),
    (9, "lease_revoke", "Lease/LeaseRevoke"),
    (10, "alarm", "Maintenance/Alarm"),
    (1012, "authenticate", "Auth/Authenticate"),
    (1100, "auth_user_add", "Auth/UserAdd"),
    (1101, "auth_user_delete", "Auth/UserDelete"),
    (1103, "auth_user_change_password", "Auth/UserChangePassword"),
    (1104, "auth_user_grant_role", "Auth/UserGrantRole"),
    (1105, "auth_user_revoke_role", "Auth/UserRevokeRole"),
    (1200, "auth_role_add", "Auth/RoleAdd"),
    (1201, "auth_role_delete", "Auth/RoleDelete"),
    (
        1203,
        "auth_role_grant_permission",
        "Auth/RoleGrantPermission",
    ),
    (
        1204,
        "auth_role_revoke_permission",
        "Auth/RoleRevokePermission",
    ),
];

/// Describes a request to the method at `path`, such as `/etcdserverpb.KV/Put`. The text is empty for
/// an unknown method, and ends early where the request is invalid.
#[must_use]
pub fn of_request(path: &str, request: &[u8]) -> String {
    let mut text = String::new();
    if let Some(method) = METHODS.iter().find(|method| method.path == path) {
        write_message(&mut text, method.request, request);
    }
    text.trim_end().to_owned()
}

/// Describes the payload of a log entry: its id and user, and its request if that changes keys,
/// leases, alarms, users or roles.
#[must_use]
pub fn of_entry(payload: &[u8]) -> String {
    let (mut header, mut request) = (RequestHeader::default(), String::new());
    for (number, bytes) in Fields::new(payload).delimited() {
        if number == ENTRY_HEADER {
            header = RequestHeader::decode(bytes).unwrap_or_default();
        } else if let Some((_, name, method)) = ENTRY_FIELDS.iter().find(|field| field.0 == number)
        {
            let fields = of_request(&format!("/etcdserverpb.{method}"), bytes);
            request = format!(" {name}:<{fields} >");
        }
    }
    let mut text = format!("header:<ID:{} ", header.id);
    if !header.username.is_empty() {
        write_text(&mut text, "username", header.username.as_bytes());
    }
    text + ">" + &request
}

fn write_message(text: &mut String, message: &MessageType, encoded: &[u8]) {
    for (number, value) in Fields::new(encoded).map_while(Result::ok) {
        if text.len() > TEXT_BYTES_MAX {
            return text.push('…');
        }
        if let Some(field) = message.field(number) {
            write_field(text, field, &value);
        }
    }
}

fn write_field(text: &mut String, field: &MessageField, value: &FieldValue<'_>) {
    let name = field.name;
    let shown = match (&field.kind, value) {
        (FieldKind::Message(message), FieldValue::Bytes(encoded)) => {
            write!(text, "{name}:<").expect("a String takes any text");
            write_message(text, message, encoded);
            return text.push_str("> ");
        }
        (_, FieldValue::Bytes(bytes)) if SHOWN.contains(&name) => {
            return write_text(text, name, bytes);
        }
        (_, FieldValue::Bytes(bytes)) if name == "value" => format!("value_size:{} ", bytes.len()),
        (FieldKind::Bool, FieldValue::Varint(number)) => format!("{name}:{} ", *number != 0),
        (FieldKind::Int64, FieldValue::Varint(number)) => {
            format!("{name}:{} ", number.cast_signed())
        }
        (FieldKind::Enum(values), FieldValue::Varint(number)) => {
            let known = i32::try_from(*number)
                .ok()
                .and_then(|number| values.name(number));
            format!("{name}:{} ", known.unwrap_or("?"))
        }
        (_, FieldValue::Varint(number)) => format!("{name}:{number} "),
        (_, FieldValue::Bytes(_) | FieldValue::Other) => return,
    };
    text.push_str(&shown);
}

fn write_text(text: &mut String, name: &str, bytes: &[u8]) {
    let shown = &bytes[..bytes.len().min(SHOWN_BYTES_MAX)];
    let more = if shown.len() < bytes.len() { "…" } else { "" };
    write!(text, "{name}:\"{}{more}\" ", shown.escape_ascii()).expect("a String takes any text");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcdserverpb::internal_raft_request::Request;
    use crate::etcdserverpb::{
        AuthUserAddRequest, Compare, InternalAuthenticateRequest, InternalRaftRequest, PutRequest,
        RequestOp, TxnRequest, compare, request_op,
    };

    fn text(request: Request) -> String {
        let header = RequestHeader {
            id: 7,
            username: "ann".into(),
            auth_revision: 1,
        };
        let entry = InternalRaftRequest {
            header: Some(header),
            id: 0,
            request: Some(request),
        };
        let text = of_entry(&entry.encode_to_vec());
        text.strip_prefix("header:<ID:7 username:\"ann\" > ")
            .unwrap()
            .to_owned()
    }

    fn txn(request: request_op::Request, count: usize) -> TxnRequest {
        let success = vec![
            RequestOp {
                request: Some(request)
            };
            count
        ];
        TxnRequest {
            success,
            ..TxnRequest::default()
        }
    }

    fn put(key: Vec<u8>) -> request_op::Request {
        let (key, value) = (key.into(), "secret".into());
        request_op::Request::RequestPut(PutRequest {
            key,
            value,
            lease: -1,
            ..PutRequest::default()
        })
    }

    #[test]
    fn keys_and_names_are_shown_and_no_secrets() {
        let mut txn = txn(put(b"a\"\xff".to_vec()), 1);
        txn.compare.push(Compare {
            target: compare::CompareTarget::Value as i32,
            target_union: Some(compare::TargetUnion::Value("secret".into())),
            ..Compare::default()
        });
        assert_eq!(
            text(Request::Txn(txn)),
            r#"txn:<compare:<target:VALUE value_size:6 > success:<request_put:<key:"a\"\xff" value_size:6 lease:-1 > > >"#
        );
        let secret = || "secret".to_owned();
        let user = AuthUserAddRequest {
            name: "bo".into(),
            password: secret(),
            hashed_password: secret(),
            options: None,
        };
        assert_eq!(
            text(Request::AuthUserAdd(user)),
            r#"auth_user_add:<name:"bo" >"#
        );
        let login = InternalAuthenticateRequest {
            name: "bo".into(),
            password: secret(),
            simple_token: secret(),
        };
        assert_eq!(
            text(Request::Authenticate(login)),
            r#"authenticate:<name:"bo" >"#
        );
    }

    #[test]
    fn long_wide_and_deep_requests_have_short_texts() {
        let wide = txn(put(vec![0xff; 10_000]), 100);
        let nest = |inner, _| txn(request_op::Request::RequestTxn(inner), 1);
        let deep = (0..200).fold(wide.clone(), nest);
        for request in [wide, deep] {
            let text = text(Request::Txn(request));
            assert!(text.len() < 2_500 && text.contains('…'), "{text}");
        }
    }

    #[test]
    fn each_field_of_an_entry_has_its_method() {
        for (_, _, method) in ENTRY_FIELDS {
            let path = format!("/etcdserverpb.{method}");
            assert!(METHODS.iter().any(|known| known.path == path), "{path}");
        }
    }
}
