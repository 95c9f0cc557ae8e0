//! Users and roles: random requests of the auth service, and requests of users whose rights change
//! all the time, to both servers.
//!
//! Each server has its own tokens, so the callers are known by their names.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use bytes::Bytes;
use fastrand::Rng;
use ferrod_harness::Client;
use ferrod_proto::authpb::{Permission, UserAddOptions};
use ferrod_proto::etcdserverpb::{
    AlarmRequest, AuthEnableResponse, AuthRoleAddRequest, AuthRoleDeleteRequest,
    AuthRoleGetRequest, AuthRoleGrantPermissionRequest, AuthRoleRevokePermissionRequest,
    AuthUserAddRequest, AuthUserChangePasswordRequest, AuthUserDeleteRequest, AuthUserGetRequest,
    AuthUserGrantRoleRequest, AuthUserRevokeRoleRequest, AuthenticateRequest, AuthenticateResponse,
    Compare, DeleteRangeRequest, LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest,
    LeaseTimeToLiveRequest, PutRequest, RangeRequest, RequestOp, TxnRequest, request_op::Request,
};
use prost::Message;
use prost::encoding::{DecodeContext, WireType, decode_key, skip_field};

const USERS: [&str; 4] = ["root", "ann", "bob", ""];
const ROLES: [&str; 4] = ["root", "r", "s", ""];
/// Mostly the same one, so that most logins succeed.
const PASSWORDS: [&str; 8] = ["one", "one", "one", "one", "one", "one", "two", ""];
const KEYS: [&str; 4] = ["u/a", "u/b", "u/c", ""];
const ENDS: [&str; 6] = ["", "", "u/b", "u/c", "u0", "\0"];
/// Leases of these tests.
const LEASES: [i64; 2] = [901, 902];

/// A call of any method.
pub(crate) struct Call {
    pub(crate) path: &'static str,
    pub(crate) message: Vec<u8>,
    shown: String,
}

pub(crate) fn call(path: &'static str, message: impl Message + std::fmt::Debug) -> Call {
    Call {
        path,
        shown: format!("{path} {message:?}"),
        message: message.encode_to_vec(),
    }
}

/// What a server has answered: the revision in the header and the other fields, or code and text of
/// the error.
type Answer = Result<(i64, Vec<u8>), (tonic::Code, String)>;

/// A server with the tokens that it has given out.
struct Server<'c> {
    client: &'c Client,
    tokens: BTreeMap<&'static str, String>,
}

impl Server<'_> {
    async fn ask(&mut self, call: &Call, caller: &'static str) -> Result<Answer> {
        let token = self.tokens.get(caller).map(String::as_str);
        let called = self.client.call_any(call.path, call.message.clone(), token);
        let response = match called.await {
            Ok(response) => response,
            Err(status) => return Ok(Err((status.code(), status.message().to_owned()))),
        };
        if call.path.ends_with("/Authenticate") {
            let name = AuthenticateRequest::decode(&call.message[..])?.name;
            let token = AuthenticateResponse::decode(&response[..])?.token;
            let name = USERS.into_iter().find(|known| *known == name);
            self.tokens.insert(name.unwrap_or_default(), token);
            return Ok(Ok((0, Vec::new())));
        }
        // All responses have their header in the same place.
        let header = AuthEnableResponse::decode(&response[..])?.header;
        Ok(Ok((
            header.map_or(0, |header| header.revision),
            without_header(&response)?,
        )))
    }
}

/// The grants of each role since it was added.
#[derive(Default)]
pub(crate) struct GrantCounts(BTreeMap<String, usize>);

impl GrantCounts {
    /// Go's sort is stable only up to this length. Beyond it, etcd mixes up permissions with the
    /// same key, see `docs/compatibility.md`.
    const MAX: usize = 12;

    pub(crate) fn is_too_many(&self, call: &Call) -> Result<bool> {
        let role = GrantCounts::granted_role(call)?;
        Ok(role.is_some_and(|role| self.0.get(&role) == Some(&GrantCounts::MAX)))
    }

    pub(crate) fn count(&mut self, call: &Call) -> Result<()> {
        if let Some(role) = GrantCounts::granted_role(call)? {
            *self.0.entry(role).or_default() += 1;
        } else if call.path.ends_with("/RoleDelete") {
            self.0
                .remove(&AuthRoleDeleteRequest::decode(&call.message[..])?.role);
        }
        Ok(())
    }

    fn granted_role(call: &Call) -> Result<Option<String>> {
        let is_grant = call.path.ends_with("/RoleGrantPermission");
        let grant = is_grant.then(|| AuthRoleGrantPermissionRequest::decode(&call.message[..]));
        Ok(grant.transpose()?.map(|grant| grant.name))
    }
}

/// The response without its first field.
fn without_header(response: &[u8]) -> Result<Vec<u8>> {
    const HEADER: u32 = 1;
    let mut rest = response;
    if !rest.is_empty() {
        let (tag, wire_type) = decode_key(&mut rest)?;
        if tag != HEADER || wire_type != WireType::LengthDelimited {
            return Ok(response.to_vec());
        }
        skip_field(wire_type, tag, &mut rest, DecodeContext::default())?;
    }
    Ok(rest.to_vec())
}

/// Sends `count` random requests to both servers.
///
/// # Errors
/// The first difference, with the requests before it.
pub(super) async fn compare(clients: [&Client; 2], seed: u64, count: usize) -> Result<()> {
    let mut random = Rng::with_seed(seed);
    let mut servers = clients.map(|client| Server {
        client,
        tokens: BTreeMap::new(),
    });
    let mut trace: Vec<String> = Vec::new();
    let mut grants = GrantCounts::default();
    let mut random_calls = |count| {
        let callers = ["root", "root", "root", "ann", "bob", "anonymous"];
        let calls = (0..count).map(|_| (pick(&mut random, &callers), random_call(&mut random)));
        calls.collect::<Vec<_>>()
    };
    let mut calls = random_calls(count / 5);
    for _ in 0..4 {
        calls.extend(enabling().map(|call| ("root", call)));
        calls.extend(random_calls(count / 5));
    }
    for (caller, call) in calls {
        if grants.is_too_many(&call)? {
            continue;
        }
        let [reference, subject] = &mut servers;
        let (expected, answer) = (
            reference.ask(&call, caller).await?,
            subject.ask(&call, caller).await?,
        );
        trace.push(format!("{caller:?}: {} -> {expected:?}", call.shown));
        if expected != answer {
            let before = trace[trace.len().saturating_sub(25)..].join("\n");
            bail!("{before}\nbut ferrod answers {answer:?}");
        }
        if answer.is_ok() {
            grants.count(&call)?;
        }
    }
    let answered = trace.iter().filter(|line| line.contains("-> Ok")).count();
    let denied = trace
        .iter()
        .filter(|line| line.contains("permission denied"));
    let denied = denied.count();
    ensure!(
        answered.min(denied) >= count / 50,
        "{answered} of {count} requests succeed, {denied} are denied"
    );
    disable(&mut servers).await
}

/// The servers are used further without users.
async fn disable(servers: &mut [Server<'_>; 2]) -> Result<()> {
    for server in servers {
        // Either this works, or authentication is disabled.
        for password in PASSWORDS {
            let login = login("root", password);
            let _wrong = server.ask(&login, "anonymous").await?;
        }
        let disable = call("/etcdserverpb.Auth/AuthDisable", ());
        let disabled = server.ask(&disable, "root").await?;
        ensure!(
            disabled.is_ok(),
            "authentication stays enabled: {disabled:?}"
        );
    }
    Ok(())
}

pub(crate) fn pick<T: Copy>(random: &mut Rng, from: &[T]) -> T {
    from[random.usize(..from.len())]
}

pub(crate) fn login(name: &str, password: &str) -> Call {
    let request = AuthenticateRequest {
        name: name.to_owned(),
        password: password.to_owned(),
    };
    Call {
        shown: format!("log in as {name:?} with {password:?}"),
        ..call("/etcdserverpb.Auth/Authenticate", request)
    }
}

/// Enables authentication, with a user who has logged in. Some seeds never get there by chance.
pub(crate) fn enabling() -> impl Iterator<Item = Call> {
    let add = |name: &str| {
        let request = AuthUserAddRequest {
            name: name.to_owned(),
            password: "one".to_owned(),
            options: Some(UserAddOptions::default()),
            ..AuthUserAddRequest::default()
        };
        call("/etcdserverpb.Auth/UserAdd", request)
    };
    let delete = |name: &str| {
        let name = name.to_owned();
        call(
            "/etcdserverpb.Auth/UserDelete",
            AuthUserDeleteRequest { name },
        )
    };
    let (user, role) = ("root".to_owned(), "root".to_owned());
    let grant = AuthUserGrantRoleRequest { user, role };
    [
        add("root"),
        call("/etcdserverpb.Auth/UserGrantRole", grant),
        call("/etcdserverpb.Auth/AuthEnable", ()),
        login("root", "one"),
        delete("ann"),
        add("ann"),
        login("ann", "one"),
    ]
    .into_iter()
}

pub(crate) fn random_call(random: &mut Rng) -> Call {
    match random.u8(..100) {
        0..12 => {
            let (name, password) = (pick(random, &USERS), pick(random, &PASSWORDS));
            login(name, password)
        }
        12..55 => management(random),
        55..70 => leases(random),
        _ => keys(random),
    }
}

fn management(random: &mut Rng) -> Call {
    let (user, role) = (
        pick(random, &USERS).to_string(),
        pick(random, &ROLES).to_string(),
    );
    // The test could not go on without `root`.
    let is_root = user == "root";
    let password = if is_root {
        "one"
    } else {
        pick(random, &PASSWORDS)
    };
    let password = password.to_owned();
    let (key, range_end) = (pick(random, &KEYS), pick(random, &ENDS));
    match random.u8(..30) {
        0 | 1 => call("/etcdserverpb.Auth/AuthEnable", ()),
        2 if random.u8(..4) == 0 => call("/etcdserverpb.Auth/AuthDisable", ()),
        2 | 3 => call("/etcdserverpb.Auth/AuthStatus", ()),
        4..7 => {
            let no_password = !is_root && random.u8(..4) == 0;
            let request = AuthUserAddRequest {
                name: user,
                password,
                options: Some(UserAddOptions { no_password }),
                ..AuthUserAddRequest::default()
            };
            call("/etcdserverpb.Auth/UserAdd", request)
        }
        7 => {
            // etcd looks for a user without a name if the caller has none.
            let name = if user.is_empty() {
                "ann".to_owned()
            } else {
                user
            };
            call("/etcdserverpb.Auth/UserGet", AuthUserGetRequest { name })
        }
        8 => call("/etcdserverpb.Auth/UserList", ()),
        9 => call(
            "/etcdserverpb.Auth/UserDelete",
            AuthUserDeleteRequest { name: user },
        ),
        10 => {
            let request = AuthUserChangePasswordRequest {
                name: user,
                password,
                ..AuthUserChangePasswordRequest::default()
            };
            call("/etcdserverpb.Auth/UserChangePassword", request)
        }
        11..15 => call(
            "/etcdserverpb.Auth/UserGrantRole",
            AuthUserGrantRoleRequest { user, role },
        ),
        15 => {
            let request = AuthUserRevokeRoleRequest { name: user, role };
            call("/etcdserverpb.Auth/UserRevokeRole", request)
        }
        16..18 => call(
            "/etcdserverpb.Auth/RoleAdd",
            AuthRoleAddRequest { name: role },
        ),
        18 => call("/etcdserverpb.Auth/RoleGet", AuthRoleGetRequest { role }),
        19 => call("/etcdserverpb.Auth/RoleList", ()),
        20 => call(
            "/etcdserverpb.Auth/RoleDelete",
            AuthRoleDeleteRequest { role },
        ),
        21..28 => {
            let permission = Permission {
                perm_type: random.i32(0..4),
                key: key.into(),
                range_end: range_end.into(),
            };
            let request = AuthRoleGrantPermissionRequest {
                name: role,
                perm: (random.u8(..9) > 0).then_some(permission),
            };
            call("/etcdserverpb.Auth/RoleGrantPermission", request)
        }
        _ => {
            let request = AuthRoleRevokePermissionRequest {
                role,
                key: key.into(),
                range_end: range_end.into(),
            };
            call("/etcdserverpb.Auth/RoleRevokePermission", request)
        }
    }
}

fn leases(random: &mut Rng) -> Call {
    let id = pick(random, &LEASES);
    match random.u8(..6) {
        0 => call(
            "/etcdserverpb.Lease/LeaseGrant",
            LeaseGrantRequest { id, ttl: 3600 },
        ),
        1 => call("/etcdserverpb.Lease/LeaseRevoke", LeaseRevokeRequest { id }),
        2 => call(
            "/etcdserverpb.Lease/LeaseKeepAlive",
            LeaseKeepAliveRequest { id },
        ),
        // With its remaining time, the response would be another each time.
        3 => {
            let request = LeaseTimeToLiveRequest {
                id: 900,
                keys: true,
            };
            call("/etcdserverpb.Lease/LeaseTimeToLive", request)
        }
        4 => call("/etcdserverpb.Maintenance/Alarm", AlarmRequest::default()),
        _ => {
            let put = PutRequest {
                lease: id,
                ..put(random)
            };
            call("/etcdserverpb.KV/Put", put)
        }
    }
}

/// Requests with an empty key fail before their user is checked.
fn key(random: &mut Rng) -> Bytes {
    (pick(random, &KEYS[..3])).into()
}

fn put(random: &mut Rng) -> PutRequest {
    PutRequest {
        key: key(random),
        value: "v".into(),
        prev_kv: random.u8(..3) == 0,
        ..PutRequest::default()
    }
}

/// A range that may be empty, but is never inverted. etcd allows or denies an inverted one by the
/// order of the user's permissions, see `docs/compatibility.md`.
fn key_range(random: &mut Rng) -> (Bytes, Bytes) {
    let key = key(random);
    let end = match pick(random, &ENDS) {
        end @ ("" | "\0") => end.into(),
        end => Bytes::from(end).max(key.clone()),
    };
    (key, end)
}

fn range(random: &mut Rng) -> RangeRequest {
    let (key, range_end) = key_range(random);
    RangeRequest {
        key,
        range_end,
        serializable: random.bool(),
        ..RangeRequest::default()
    }
}

fn delete(random: &mut Rng) -> DeleteRangeRequest {
    let (key, range_end) = key_range(random);
    DeleteRangeRequest {
        key,
        range_end,
        prev_kv: random.u8(..3) == 0,
    }
}

fn keys(random: &mut Rng) -> Call {
    match random.u8(..5) {
        0 => call("/etcdserverpb.KV/Put", put(random)),
        1 => call("/etcdserverpb.KV/Range", range(random)),
        2 => call("/etcdserverpb.KV/DeleteRange", delete(random)),
        _ => {
            let RangeRequest { key, range_end, .. } = range(random);
            let compare = Compare {
                key,
                range_end,
                ..Compare::default()
            };
            let op = match random.u8(..4) {
                0 => Request::RequestPut(put(random)),
                1 => Request::RequestDeleteRange(delete(random)),
                2 => Request::RequestRange(range(random)),
                _ => {
                    let op = Request::RequestRange(range(random));
                    let success = vec![RequestOp { request: Some(op) }];
                    Request::RequestTxn(TxnRequest {
                        success,
                        ..TxnRequest::default()
                    })
                }
            };
            let ops = vec![RequestOp { request: Some(op) }];
            let (success, failure) = if random.bool() {
                (ops, Vec::new())
            } else {
                (Vec::new(), ops)
            };
            let txn = TxnRequest {
                compare: vec![compare],
                success,
                failure,
            };
            call("/etcdserverpb.KV/Txn", txn)
        }
    }
}
