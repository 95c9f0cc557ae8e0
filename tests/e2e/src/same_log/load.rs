//! Clients that send the random requests of the differential test at the same time.
//!
//! They share their tokens, so each is also used at the member that has not issued it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;

use anyhow::{Result, bail, ensure};
use fastrand::Rng;
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::{
    AlarmRequest, AlarmType, AuthRoleGrantPermissionRequest, AuthUserGrantRoleRequest,
    AuthenticateRequest, AuthenticateResponse, LeaseKeepAliveRequest, LeaseRevokeRequest,
    LeaseTimeToLiveRequest, MemberAddRequest, MemberListRequest, MemberPromoteRequest,
    MemberRemoveRequest, MemberUpdateRequest, TxnRequest,
};
use futures_util::future::try_join_all;
use prost::Message;
use tonic::{Code, Status};

use super::mixed::{ETCD, FERROD, Mixed, revision_in};
use crate::differential::generate::{ALARMED, Generator};
use crate::differential::op::Op;
use crate::differential::users::{Call, GrantCounts, call, enabling, login, pick, random_call};

const CLIENTS: u64 = 8;
const CALLERS: [&str; 8] = [
    "root",
    "root",
    "root",
    "root",
    "ann",
    "ann",
    "bob",
    "anonymous",
];
/// A cluster that leaves so many requests of a round without an answer has stopped.
const UNAVAILABLE_MAX: usize = 40;
/// No member has this id.
const UNKNOWN_MEMBER: u64 = 7;

/// What has become of the requests.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Counts {
    sent: usize,
    pub(super) succeeded: usize,
    denied: usize,
    /// Transactions that have written although a range was refused.
    half_refused: usize,
    unavailable: usize,
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} requests, of which {} succeeded, {} were denied, {} wrote despite a refused range, and {} timed out",
            self.sent, self.succeeded, self.denied, self.half_refused, self.unavailable
        )
    }
}

/// All clients.
pub(super) struct Load {
    clients: Vec<RandomClient>,
    shared: Shared,
}

#[derive(Default)]
struct Shared {
    tokens: RefCell<BTreeMap<String, String>>,
    /// Held while a role changes, so that the counts are exact.
    grants: tokio::sync::Mutex<GrantCounts>,
    counts: RefCell<Counts>,
}

struct RandomClient {
    rng: Rng,
    generator: Generator,
}

impl Load {
    pub(super) fn new(seed: u64) -> Load {
        let client = |number| {
            let seed = seed.wrapping_mul(CLIENTS).wrapping_add(number);
            RandomClient {
                rng: Rng::with_seed(!seed),
                generator: Generator::new(seed),
            }
        };
        Load {
            clients: (0..CLIENTS).map(client).collect(),
            shared: Shared::default(),
        }
    }

    pub(super) fn counts(&self) -> Counts {
        *self.shared.counts.borrow()
    }

    /// Sends at least so many requests. Leaves the cluster without authentication and alarms.
    pub(super) async fn round(&mut self, mixed: &Mixed, requests: usize) -> Result<()> {
        let (shared, before) = (&self.shared, self.counts());
        let clients = self.clients.iter_mut().map(async |client| {
            while shared.counts.borrow().sent < before.sent + requests {
                client.step(mixed, shared).await?;
                let unavailable = shared.counts.borrow().unavailable - before.unavailable;
                ensure!(unavailable < UNAVAILABLE_MAX, "the cluster does not answer");
            }
            Ok(())
        });
        try_join_all(clients).await?;
        mixed.disable_users().await?;
        for alarm in [AlarmType::Nospace, AlarmType::Corrupt] {
            let disarm = AlarmRequest {
                action: 2,
                member_id: ALARMED,
                alarm: alarm as i32,
            };
            mixed.clients[ETCD].maintenance().alarm(disarm).await?;
        }
        Ok(())
    }
}

impl RandomClient {
    async fn step(&mut self, mixed: &Mixed, shared: &Shared) -> Result<()> {
        let member = pick(&mut self.rng, &[ETCD, FERROD]);
        let caller = pick(&mut self.rng, &CALLERS);
        let has_users = mixed.version.checks_all_rights();
        let (caller, calls) = match self.rng.u32(..1000) {
            0..3 => (caller, vec![self.member_change(mixed, member).await?]),
            3..5 if has_users => ("root", enabling().collect()),
            5..6 if has_users => ("root", vec![call("/etcdserverpb.Auth/AuthDisable", ())]),
            6..30 if has_users => ("root", vec![self.right()]),
            30..200 if has_users => (caller, vec![random_call(&mut self.rng)]),
            _ => return self.use_keys(mixed, shared, member, caller).await,
        };
        for call in calls {
            shared.send(mixed, member, caller, &call).await?;
        }
        Ok(())
    }

    async fn use_keys(
        &mut self,
        mixed: &Mixed,
        shared: &Shared,
        member: usize,
        caller: &str,
    ) -> Result<()> {
        let op = self.generator.next_for_log();
        let caller = match &op {
            Op::Alarm(_) if !mixed.version.counts_nested_puts() => return Ok(()),
            // Otherwise alarms would last for most of a round.
            Op::Alarm(alarm) if alarm.action == 2 => "root",
            _ => caller,
        };
        let call = call_of(&op)?;
        if let Some(response) = shared.send(mixed, member, caller, &call).await? {
            self.generator.learn_success(&op, revision_in(&response));
        }
        if let Op::Revoke(id) = op {
            self.generator.forget_lease(id);
        }
        Ok(())
    }

    /// Lets the users do something with the keys of the generator.
    fn right(&mut self) -> Call {
        let role = pick(&mut self.rng, &["r", "s"]).to_owned();
        if self.rng.u8(..3) == 0 {
            let user = pick(&mut self.rng, &["ann", "bob"]).to_owned();
            let grant = AuthUserGrantRoleRequest { user, role };
            return call("/etcdserverpb.Auth/UserGrantRole", grant);
        }
        let grant = AuthRoleGrantPermissionRequest {
            name: role,
            perm: Some(self.generator.permission()),
        };
        call("/etcdserverpb.Auth/RoleGrantPermission", grant)
    }

    /// A change that is refused, or that concerns a learner which never starts.
    async fn member_change(&mut self, mixed: &Mixed, member: usize) -> Result<Call> {
        let mut cluster = mixed.clients[FERROD].cluster();
        // It needs a user while authentication is enabled.
        let listed = cluster.member_list(MemberListRequest::default()).await;
        let members = listed.map(|list| list.into_inner().members);
        let learner = members.iter().flatten().find(|member| member.is_learner);
        let id = learner.map_or(UNKNOWN_MEMBER, |learner| learner.id);
        let taken = mixed.cluster.setup(ETCD).peer_url();
        let peer_urls = vec![match self.rng.usize(..3) {
            2 => taken.clone(),
            which => mixed.silent_url(which)?,
        }];
        let add = |peer_urls, is_learner| {
            let request = MemberAddRequest {
                peer_urls,
                is_learner,
            };
            call("/etcdserverpb.Cluster/MemberAdd", request)
        };
        Ok(match self.rng.u8(..8) {
            0..3 => add(peer_urls, true),
            3 => add(vec![taken], false),
            4 => {
                let is_safe = member == FERROD || mixed.version.keeps_updated_learners();
                let id = if is_safe { id } else { UNKNOWN_MEMBER };
                let update = MemberUpdateRequest { id, peer_urls };
                call("/etcdserverpb.Cluster/MemberUpdate", update)
            }
            5 => call(
                "/etcdserverpb.Cluster/MemberPromote",
                MemberPromoteRequest { id },
            ),
            _ => call(
                "/etcdserverpb.Cluster/MemberRemove",
                MemberRemoveRequest { id },
            ),
        })
    }
}

impl Shared {
    /// Returns the response, if the call has succeeded.
    async fn send(
        &self,
        mixed: &Mixed,
        member: usize,
        caller: &str,
        call: &Call,
    ) -> Result<Option<Vec<u8>>> {
        let is_txn = call.path.ends_with("/Txn");
        let member = match is_txn && harms_etcd(&TxnRequest::decode(&call.message[..])?, mixed) {
            true => FERROD,
            false => member,
        };
        let mut grants = match call.path.contains("/Role") {
            true => Some(self.grants.lock().await),
            false => None,
        };
        if let Some(grants) = &grants
            && grants.is_too_many(call)?
        {
            return Ok(None);
        }
        let answer = self.ask(mixed, member, caller, call).await?;
        self.count(&answer, is_txn && mixed.version.is_3_6());
        match (&answer, &mut grants) {
            (Ok(_), Some(grants)) => grants.count(call)?,
            (Err(status), _) if needs_login(status) && caller != "anonymous" => {
                let _refused = self.ask(mixed, member, "", &login(caller, "one")).await?;
            }
            _ => {}
        }
        Ok(answer.ok())
    }

    /// Makes a call with the token of the caller, and keeps the token of a login.
    async fn ask(
        &self,
        mixed: &Mixed,
        member: usize,
        caller: &str,
        call: &Call,
    ) -> Result<Result<Vec<u8>, Status>> {
        let token = self.tokens.borrow().get(caller).cloned();
        let answer = mixed.ask(member, token.as_deref(), call).await;
        if let Ok(response) = &answer
            && call.path.ends_with("/Authenticate")
        {
            let name = AuthenticateRequest::decode(&call.message[..])?.name;
            let token = AuthenticateResponse::decode(&response[..])?.token;
            self.tokens.borrow_mut().insert(name, token);
        }
        Ok(answer)
    }

    fn count(&self, answer: &Result<Vec<u8>, Status>, may_be_half_refused: bool) {
        let mut counts = self.counts.borrow_mut();
        counts.sent += 1;
        match answer.as_ref().map_err(Status::code) {
            Ok(_) => counts.succeeded += 1,
            Err(Code::PermissionDenied) => counts.denied += 1,
            Err(Code::Unavailable) if may_be_half_refused => counts.half_refused += 1,
            Err(Code::Unavailable | Code::DeadlineExceeded) => counts.unavailable += 1,
            Err(_) => {}
        }
    }
}

fn needs_login(status: &Status) -> bool {
    status.code() == Code::Unauthenticated || status.message().ends_with("user name is empty")
}

/// Whether an etcd could come to differ from all other members, also from other etcds, if it
/// received this transaction. `docs/limits.md` explains both cases.
fn harms_etcd(txn: &TxnRequest, mixed: &Mixed) -> bool {
    let mut ops = txn.success.iter().chain(&txn.failure);
    let has_range = ops.any(|op| matches!(op.request, Some(Request::RequestRange(_))));
    (has_range && mixed.version.is_3_6()) || deletes_without_end(txn)
}

fn deletes_without_end(txn: &TxnRequest) -> bool {
    let mut ops = txn.success.iter().chain(&txn.failure);
    ops.any(|op| match &op.request {
        Some(Request::RequestDeleteRange(delete)) => delete.range_end[..] == [0],
        Some(Request::RequestTxn(nested)) => deletes_without_end(nested),
        _ => false,
    })
}

fn call_of(op: &Op) -> Result<Call> {
    Ok(match op.clone() {
        Op::Range(r) => call("/etcdserverpb.KV/Range", r),
        Op::Put(r) => call("/etcdserverpb.KV/Put", r),
        Op::Delete(r) => call("/etcdserverpb.KV/DeleteRange", r),
        Op::Txn(r) => call("/etcdserverpb.KV/Txn", r),
        Op::Compact(r) => call("/etcdserverpb.KV/Compact", r),
        Op::Grant(r) => call("/etcdserverpb.Lease/LeaseGrant", r),
        Op::Revoke(id) => call("/etcdserverpb.Lease/LeaseRevoke", LeaseRevokeRequest { id }),
        Op::KeepAlive(id) => call(
            "/etcdserverpb.Lease/LeaseKeepAlive",
            LeaseKeepAliveRequest { id },
        ),
        Op::TimeToLive { lease: id, keys } => call(
            "/etcdserverpb.Lease/LeaseTimeToLive",
            LeaseTimeToLiveRequest { id, keys },
        ),
        Op::Alarm(r) => call("/etcdserverpb.Maintenance/Alarm", r),
        other => bail!("{other:?} is not for a shared log"),
    })
}
