//! Valid requests that ask for as much as they can, for each RPC and each route.

use anyhow::Result;
use ferrod_harness::Client;
use ferrod_proto::etcdserverpb::request_op::Request as Operation;
use ferrod_proto::etcdserverpb::{LeaseGrantRequest, PutRequest, RequestOp, TxnRequest};
use ferrod_proto::schema::{FieldKind, METHODS, MessageField, MessageType, ServiceMethod};

use super::requests::{Case, KEY, ROUTES, Request, field, field_paths, grpc, json_path, name_of};

/// The lease of all stored keys.
const LEASE: i64 = 1 << 40;

/// Stores what the requests ask for: at scale 1, a value of 100 KB and 1,000 of 1 KB below it.
pub(super) async fn store_data(client: &Client, scale: usize) -> Result<()> {
    let (id, ttl) = (LEASE, 3_600);
    client
        .lease()
        .lease_grant(LeaseGrantRequest { id, ttl })
        .await?;
    client
        .put(format!("{KEY}/large"), vec![b'v'; 100_000 * scale])
        .await?;
    for batch in 0..10 * scale {
        let put = |number: usize| RequestOp {
            request: Some(Operation::RequestPut(PutRequest {
                key: format!("{KEY}/{batch}-{number}").into(),
                value: vec![b'v'; 1_000].into(),
                lease: id,
                ..PutRequest::default()
            })),
        };
        let success = (0..100).map(put).collect();
        client
            .kv()
            .txn(TxnRequest {
                success,
                ..TxnRequest::default()
            })
            .await?;
    }
    Ok(())
}

/// All cases. The size is that of the values in a request.
pub(super) fn all() -> Vec<Case> {
    let of_methods = METHODS.iter().flat_map(of_method);
    let of_routes = ROUTES
        .iter()
        .flat_map(|(method, path, parameters)| of_route(method, path, parameters));
    of_methods.chain(of_routes).collect()
}

/// The request alone, and with each message that it can contain.
fn of_method(method: &'static ServiceMethod) -> Vec<Case> {
    let mut paths = field_paths(method.request, &[]);
    paths.retain(|path| {
        matches!(path[path.len() - 1].kind, FieldKind::Message(_)) && path[0].name != "failure"
    });
    paths.push(Vec::new());
    let mut cases = Vec::new();
    for path in paths {
        let name = name_of(&path);
        let message = move |bytes| filled(method.request, &path, bytes);
        if let Some(target) = json_path(method) {
            let message = message.clone();
            cases.push(Case {
                name: format!("JSON {target} {name}"),
                make: Box::new(move |bytes| {
                    let mut json = Vec::new();
                    ferrod_gateway::encode(method.request, &message(bytes), &mut json)
                        .expect("the message follows its schema");
                    Request::new("POST", target.clone(), json)
                }),
            });
        }
        cases.push(Case {
            name: format!("gRPC {} {name}", method.path),
            make: Box::new(move |bytes| grpc(method.path, &message(bytes))),
        });
    }
    cases
}

/// The route alone, and with each parameter that widens it.
fn of_route(method: &'static str, path: &str, parameters: &[&str]) -> Vec<Case> {
    let wide = ["prefix", "recursive", "verbose", "wait", "watch"];
    let wide = parameters.iter().filter(|name| wide.contains(name));
    let plain = match path.ends_with(KEY) && method != "POST" {
        true => format!("{path}/large"),
        false => path.to_owned(),
    };
    let case = |target: String| Case {
        name: format!("{method} {target}"),
        make: Box::new(move |bytes| match method {
            "PUT" | "POST" => Request::new(
                method,
                target.clone(),
                format!("value={}", "v".repeat(bytes)),
            )
            .with("content-type", "application/x-www-form-urlencoded"),
            _ => Request::new(method, target.clone(), ""),
        }),
    };
    wide.map(|name| format!("{path}?{name}=true"))
        .chain([plain])
        .map(case)
        .collect()
}

/// An encoded message that contains those on the path. Its fields are filled by their names.
fn filled(message: &MessageType, path: &[&'static MessageField], bytes: usize) -> Vec<u8> {
    let mut out = Vec::new();
    for MessageField {
        name, number, kind, ..
    } in message.fields
    {
        let mut integer = |value: i64| prost::encoding::int64::encode(*number, &value, &mut out);
        match (*name, kind) {
            ("prev_kv" | "keys" | "start_revision" | "linearizable", _) => integer(1),
            ("ID" | "lease", FieldKind::Int64) => integer(LEASE),
            ("TTL", _) => integer(60),
            ("key" | "name" | "password", _) => out.extend(field(*number, KEY.as_bytes())),
            ("range_end", _) => out.extend(field(*number, format!("{KEY}0").as_bytes())),
            ("value", _) => out.extend(field(*number, &vec![b'v'; bytes])),
            _ => {}
        }
    }
    if let [first, rest @ ..] = path
        && let FieldKind::Message(inner) = first.kind
    {
        out.extend(field(first.number, &filled(inner, rest, bytes)));
    }
    out
}
