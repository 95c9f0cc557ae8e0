//! Refuses entries that would stop a member or make members differ, before they are proposed.
//!
//! Once an entry is in the log, every member must apply it as etcd does, also after each restart.
//! What stops an etcd is refused even if there is none, because one may join.

use std::net::Ipv6Addr;

use ferrod_config::MemberUrl;
use ferrod_mvcc::backend::KEY_BYTES_MAX;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{
    AuthRoleAddRequest, AuthUserAddRequest, RequestOp, TxnRequest, request_op,
};
use ferrod_proto::{ApiError, Code};
use ferrod_requests::RequestError;
use ferrod_store::{Member, MemberChange, Members};

/// Checks a valid request. `has_only_ferrods` is only called if it matters.
pub(super) fn check_request(
    request: &Request,
    has_only_ferrods: impl FnOnce() -> bool,
) -> Result<(), RequestError> {
    match request {
        Request::Txn(txn) => match overwrite(txn, &mut None) {
            Overwrite::Keeping => Err(ApiError::DuplicateKey.into()),
            Overwrite::Plain if !has_only_ferrods() => Err(RequestError::peer(
                Code::FailedPrecondition,
                "etcdserver: txn deletes a key and then puts it, which is refused while a member may be an etcd",
            )),
            Overwrite::Plain | Overwrite::None => Ok(()),
        },
        Request::AuthUserAdd(AuthUserAddRequest { name, .. })
        | Request::AuthRoleAdd(AuthRoleAddRequest { name })
            if name.len() > KEY_BYTES_MAX =>
        {
            Err(ApiError::RequestTooLarge.into())
        }
        _ => Ok(()),
    }
}

/// Whether a transaction may put a key that it has deleted before. Validation finds that for all
/// deletes but those without an upper end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Overwrite {
    None,
    /// After a compaction at this revision, etcd loses the key at its next start.
    Plain,
    /// The put keeps the value or the lease, which are gone. etcd panics.
    Keeping,
}

/// Follows both branches. All keys from `deleted_from` on may have been deleted so far.
fn overwrite<'r>(txn: &'r TxnRequest, deleted_from: &mut Option<&'r [u8]>) -> Overwrite {
    let mut of_failure = *deleted_from;
    let success = overwrite_in(&txn.success, deleted_from);
    let failure = overwrite_in(&txn.failure, &mut of_failure);
    *deleted_from = deleted_from.iter().copied().chain(of_failure).min();
    success.max(failure)
}

fn overwrite_in<'r>(ops: &'r [RequestOp], deleted_from: &mut Option<&'r [u8]>) -> Overwrite {
    let mut worst = Overwrite::None;
    for op in ops {
        match &op.request {
            Some(request_op::Request::RequestDeleteRange(delete))
                if delete.range_end[..] == [0] =>
            {
                let key = &delete.key[..];
                *deleted_from = Some(deleted_from.map_or(key, |from| from.min(key)));
            }
            Some(request_op::Request::RequestPut(put))
                if deleted_from.is_some_and(|from| *from <= *put.key) =>
            {
                worst = worst.max(match put.ignore_value || put.ignore_lease {
                    true => Overwrite::Keeping,
                    false => Overwrite::Plain,
                });
            }
            Some(request_op::Request::RequestTxn(nested)) => {
                worst = worst.max(overwrite(nested, deleted_from));
            }
            _ => {}
        }
    }
    worst
}

/// Checks a membership change, and returns it in the form for the log.
pub(super) fn check_change(
    change: &MemberChange,
    members: &Members,
    has_only_ferrods: bool,
) -> Result<MemberChange, ApiError> {
    let check_urls = |member: &Member| {
        let is_valid = |text: &String| {
            MemberUrl::parse(text).is_ok_and(|url| has_only_ferrods || is_valid_in_go(&url))
        };
        let are_valid = !member.peer_urls.is_empty() && member.peer_urls.iter().all(is_valid);
        are_valid.then_some(()).ok_or(ApiError::BadMemberUrls)
    };
    let (learners, voters): (Vec<_>, Vec<_>) = members.present.values().partition(|m| m.is_learner);
    match change {
        MemberChange::Add(member) => check_urls(member)?,
        MemberChange::AddLearner(member, max) => {
            check_urls(member)?;
            // An etcd would judge the entry by its own limit.
            if learners.len() >= *max && !has_only_ferrods {
                return Err(ApiError::TooManyLearners);
            }
        }
        MemberChange::Update(member) => {
            check_urls(member)?;
            // Before version 3.6.12, etcd also stores the role that the entry contains.
            return Ok(MemberChange::Update(Member {
                is_learner: learners.iter().any(|learner| learner.id == member.id),
                ..member.clone()
            }));
        }
        MemberChange::Remove(id) if matches!(voters[..], [last] if last.id == *id) => {
            return Err(ApiError::NotEnoughStarted);
        }
        MemberChange::Remove(_) | MemberChange::Promote(_) => {}
    }
    Ok(change.clone())
}

/// Whether Go's parser is sure to accept a URL. It refuses more than ours: most signs in a host, and
/// a `%` that begins no escape.
fn is_valid_in_go(url: &MemberUrl) -> bool {
    let is_name = |text: &str| {
        let mut bytes = text.bytes();
        bytes.all(|byte| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte))
    };
    let address = url.address();
    let (authority, path) = address.split_once('/').unwrap_or((address, ""));
    let (host, port) = authority.rsplit_once(':').unwrap_or((authority, ""));
    let is_host = match host.strip_prefix('[').and_then(|ip| ip.strip_suffix(']')) {
        Some(ip) => match ip.split_once("%25") {
            Some((ip, zone)) => ip.parse::<Ipv6Addr>().is_ok() && !zone.is_empty() && is_name(zone),
            None => ip.parse::<Ipv6Addr>().is_ok(),
        },
        None => is_name(host),
    };
    is_host && port.bytes().all(|byte| byte.is_ascii_digit()) && !path.contains('%')
}

#[cfg(test)]
mod tests;
