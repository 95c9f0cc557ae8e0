//! Users work while their rights change. A model decides which verdicts are possible. covers: C-07

use std::cell::{Cell, RefCell};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use fastrand::Rng;
use ferrod_harness::users::{Admin, log_in};
use ferrod_harness::{Client, Cluster, Program, run_test};
use ferrod_proto::authpb::permission::Type;
use ferrod_proto::etcdserverpb::{
    AuthRoleRevokePermissionRequest, AuthUserRevokeRoleRequest, DeleteRangeRequest, PutRequest,
    RangeRequest, RequestOp, TxnRequest, request_op::Request,
};
use futures_util::future::try_join_all;
use prost::Message;

const NAMES: [&str; 3] = ["u", "v", "w"];
const KEYS: [&str; 4] = ["a", "b", "c", "d"];
/// Ranges that roles may have. Some overlap, and some touch.
const RANGES: [(&str, &str); 7] = [
    ("a", ""),
    ("b", ""),
    ("a", "b"),
    ("a", "c"),
    ("b", "d"),
    ("c", "e"),
    ("b", "\0"),
];
const CHANGES: usize = 120;

/// A permission: its role, whether it allows writes instead of reads, and its range.
type Permission = (usize, bool, usize);

/// All rights at a certain time.
#[derive(Debug, Clone, Default)]
struct Rights {
    /// User and role.
    grants: Vec<(usize, usize)>,
    /// No role has two kinds of permissions for the same range, because the second would replace
    /// the first.
    permissions: Vec<Permission>,
}

impl Rights {
    fn may(&self, user: usize, write: bool, key: &str, end: &str) -> bool {
        let has = |role: usize| self.grants.contains(&(user, role));
        let permits = |one: &str| {
            let mut permissions = self.permissions.iter();
            permissions.any(|&(role, kind, range)| {
                has(role) && kind == write && contains(RANGES[range], one)
            })
        };
        // No range begins or ends between these keys.
        let all = ["a", "b", "c", "d", "e"]
            .into_iter()
            .flat_map(|key| [key.to_owned(), format!("{key}\0")]);
        let mut all = all.filter(|one| contains((key, end), one));
        all.all(|one| permits(&one))
    }
}

fn contains((key, end): (&str, &str), one: &str) -> bool {
    match end {
        "" => one == key,
        "\0" => one >= key,
        end => key <= one && one < end,
    }
}

/// The rights after each change, the last of which may not be in force yet.
#[derive(Default)]
struct History {
    rights: RefCell<Vec<Rights>>,
    /// Number of changes that are certainly in force.
    done: Cell<usize>,
    allowed: Cell<usize>,
    denied: Cell<usize>,
}

/// On one member.
///
/// # Errors
/// A verdict that was wrong at any time during its call.
pub fn on_one_member(ferrod: &Path) -> Result<()> {
    run(ferrod, 1)
}

/// Tests three members, each of which applies the changes at a different time.
///
/// # Errors
/// As [`on_one_member`].
pub fn on_three_members(ferrod: &Path) -> Result<()> {
    run(ferrod, 3)
}

fn run(ferrod: &Path, members: usize) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(ferrod).flag("--bcrypt-cost=4");
        let cluster = Cluster::start(program, folder, members).await?;
        let connect = async |member: usize| {
            let endpoint = cluster.setup(member % members).endpoint();
            Client::connect(&endpoint).await
        };
        let admin = Admin::enable(connect(0).await?).await?;
        for name in NAMES {
            admin.add_user(name).await?;
            admin.add_role(name).await?;
        }
        let history = History::default();
        history.rights.borrow_mut().push(Rights::default());
        let mut workers = Vec::new();
        for number in 0..6 {
            let client = connect(number).await?;
            let user = number % NAMES.len();
            let token = log_in(&client, NAMES[user]).await?;
            let random = Rng::with_seed(number as u64);
            workers.push(work(client, user, token, random, &history));
        }
        tokio::try_join!(change(&admin, &history), try_join_all(workers))?;
        let (allowed, denied) = (history.allowed.get(), history.denied.get());
        ensure!(
            allowed > 50 && denied > 50,
            "{allowed} allowed, {denied} denied"
        );
        Ok(())
    })
}

async fn change(admin: &Admin, history: &History) -> Result<()> {
    let mut random = Rng::with_seed(7);
    for _ in 0..CHANGES {
        let mut next = history
            .rights
            .borrow()
            .last()
            .context("it is never empty")?
            .clone();
        let (user, role) = (random.usize(..NAMES.len()), random.usize(..NAMES.len()));
        let (write, range) = (random.bool(), random.usize(..RANGES.len()));
        let (key, end) = RANGES[range];
        let granted = next.grants.iter().position(|grant| *grant == (user, role));
        let permitted = next
            .permissions
            .iter()
            .position(|known| (known.0, known.2) == (role, range));
        let is_grant = random.bool();
        match (is_grant, granted, permitted) {
            (true, Some(at), _) => drop(next.grants.remove(at)),
            (true, None, _) => next.grants.push((user, role)),
            (false, _, Some(at)) => drop(next.permissions.remove(at)),
            (false, _, None) => next.permissions.push((role, write, range)),
        }
        history.rights.borrow_mut().push(next);
        match (is_grant, granted, permitted) {
            (true, None, _) => admin.grant_role(NAMES[user], NAMES[role]).await?,
            (true, Some(_), _) => {
                let (name, role) = (NAMES[user].to_owned(), NAMES[role].to_owned());
                let request = AuthUserRevokeRoleRequest { name, role };
                admin.call("UserRevokeRole", request).await?;
            }
            (false, _, None) => {
                let kind = if write { Type::Write } else { Type::Read };
                admin.grant(NAMES[role], kind, key, end).await?;
            }
            (false, _, Some(_)) => {
                let request = AuthRoleRevokePermissionRequest {
                    role: NAMES[role].to_owned(),
                    key: key.into(),
                    range_end: end.into(),
                };
                admin.call("RoleRevokePermission", request).await?;
            }
        }
        history.done.set(history.rights.borrow().len() - 1);
    }
    Ok(())
}

/// Makes random requests until all changes are made.
async fn work(
    client: Client,
    user: usize,
    token: String,
    mut random: Rng,
    history: &History,
) -> Result<()> {
    while history.done.get() < CHANGES {
        let key = KEYS[random.usize(..KEYS.len())];
        let end = ["", "", "b", "c", "d", "e", "\0"][random.usize(..7)];
        if !end.is_empty() && end != "\0" && end <= key {
            continue;
        }
        let range = Request::RequestRange(RangeRequest {
            key: key.into(),
            range_end: end.into(),
            ..RangeRequest::default()
        });
        let (write, end, request) = match random.u8(..4) {
            0 | 1 => (false, end, range),
            2 => {
                let put = PutRequest {
                    key: key.into(),
                    ..PutRequest::default()
                };
                (true, "", Request::RequestPut(put))
            }
            _ => {
                let delete = DeleteRangeRequest {
                    key: key.into(),
                    range_end: end.into(),
                    prev_kv: false,
                };
                (true, end, Request::RequestDeleteRange(delete))
            }
        };
        let (path, message) = call(request, random.u8(..3));
        let first = history.done.get();
        let called = client.call_any(path, message, Some(&token)).await;
        let last = history.rights.borrow().len() - 1;
        let is_allowed = match called {
            Ok(_) => true,
            Err(status) if status.message() == "etcdserver: permission denied" => false,
            // The rights have changed meanwhile, and the client may try again.
            Err(status) if status.message() == "etcdserver: revision of auth store is old" => {
                continue;
            }
            Err(status) => return Err(status.into()),
        };
        let count = if is_allowed {
            &history.allowed
        } else {
            &history.denied
        };
        count.set(count.get() + 1);
        let rights = history.rights.borrow();
        let mut possible = rights[first..=last].iter();
        let is_possible = possible.any(|rights| rights.may(user, write, key, end) == is_allowed);
        ensure!(
            is_possible,
            "{} {} {key:?} {end:?}: allowed {is_allowed}, with the rights {:?}",
            NAMES[user],
            if write { "writes" } else { "reads" },
            &rights[first..=last]
        );
    }
    Ok(())
}

/// Returns the same request alone, in a transaction, or in a branch that does not run.
fn call(request: Request, form: u8) -> (&'static str, Vec<u8>) {
    const TXN: &str = "/etcdserverpb.KV/Txn";
    let op = |request| {
        vec![RequestOp {
            request: Some(request),
        }]
    };
    match (form, request) {
        (0, Request::RequestRange(r)) => ("/etcdserverpb.KV/Range", r.encode_to_vec()),
        (0, Request::RequestPut(r)) => ("/etcdserverpb.KV/Put", r.encode_to_vec()),
        (0, Request::RequestDeleteRange(r)) => ("/etcdserverpb.KV/DeleteRange", r.encode_to_vec()),
        (1, request) => {
            let txn = TxnRequest {
                success: op(request),
                ..TxnRequest::default()
            };
            (TXN, txn.encode_to_vec())
        }
        (_, request) => {
            let nested = TxnRequest {
                failure: op(request),
                ..TxnRequest::default()
            };
            let success = op(Request::RequestTxn(nested));
            (
                TXN,
                TxnRequest {
                    success,
                    ..TxnRequest::default()
                }
                .encode_to_vec(),
            )
        }
    }
}
