//! The cluster service: lists and changes the members.

use ferrod_config::MemberUrl;
use ferrod_config::ids::added_member_id;
use ferrod_node::MemberId;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{
    self, MemberAddRequest, MemberAddResponse, MemberListRequest, MemberListResponse,
    MemberPromoteRequest, MemberPromoteResponse, MemberRemoveRequest, MemberRemoveResponse,
    MemberUpdateRequest, MemberUpdateResponse, ResponseHeader,
};
use ferrod_store::{Member, MemberChange};
use tonic::Status;

use super::dispatch::Call;
use super::status;
use ferrod_engine::Engine;
use ferrod_engine::internal::Need;

pub(super) async fn member_list(
    call: &Call,
    request: MemberListRequest,
) -> Result<MemberListResponse, Status> {
    let engine = &call.worker.engine;
    if request.linearizable {
        call.require(Need::Log)?;
        call.worker.barrier(call.options.timeout).await?;
    }
    let (header, members) = answer(engine);
    Ok(MemberListResponse { header, members })
}

pub(super) async fn member_add(
    call: &Call,
    request: MemberAddRequest,
) -> Result<MemberAddResponse, Status> {
    let engine = &call.worker.engine;
    let urls = peer_urls(&request.peer_urls)?;
    let listing = call.worker.services.listing.lock().clone();
    let listed = listing.map(|listing| Vec::from_iter(listing.members.into_values()));
    // A process with the file draws its own id, and only a leader can put it in the place of this one.
    let has_one_voter = engine
        .cluster
        .load()
        .members
        .present
        .values()
        .filter(|it| !it.is_learner)
        .count()
        == 1;
    let is_learner = request.is_learner || (listed.is_some() && has_one_voter);
    let learners_max = match listed {
        Some(listed) if !urls.iter().any(|url| listed.contains(url)) => {
            return Err(Status::failed_precondition(
                "the members file does not list this peer URL: add it there, and the leader adds the member",
            ));
        }
        // An etcd would judge the entry by its own limit.
        Some(listed) if engine.has_only_ferrods() => listed.len(),
        _ => engine.limits.learners_max,
    };
    engine.check_strictly(|reachable| reachable.check_add(is_learner))?;
    let member = Member {
        id: added_member_id(&urls, engine.unix_seconds()).0,
        peer_urls: urls,
        is_learner,
        ..Member::default()
    };
    let added = member.to_wire();
    let change = if is_learner {
        MemberChange::AddLearner(member, learners_max)
    } else {
        MemberChange::Add(member)
    };
    let timeout = call.options.timeout;
    engine.change_members(&call.user, &change, timeout).await?;
    let (header, members) = answer(engine);
    Ok(MemberAddResponse {
        header,
        member: Some(added),
        members,
    })
}

/// Checks the URLs, and sorts them as etcd does.
fn peer_urls(urls: &[String]) -> Result<Vec<String>, Status> {
    let parsed: Result<Vec<_>, _> = urls.iter().map(|url| MemberUrl::parse(url)).collect();
    let mut urls = parsed.map_err(|_| status::of(ApiError::BadMemberUrls))?;
    if urls.is_empty() {
        return Err(status::of(ApiError::BadMemberUrls));
    }
    urls.sort();
    Ok(urls.iter().map(|url| url.as_str().to_owned()).collect())
}

pub(super) async fn member_remove(
    call: &Call,
    request: MemberRemoveRequest,
) -> Result<MemberRemoveResponse, Status> {
    let engine = &call.worker.engine;
    engine.check_strictly(|reachable| reachable.check_remove(MemberId(request.id)))?;
    let change = MemberChange::Remove(named(request.id)?);
    let timeout = call.options.timeout;
    engine.change_members(&call.user, &change, timeout).await?;
    let (header, members) = answer(engine);
    Ok(MemberRemoveResponse { header, members })
}

pub(super) async fn member_update(
    call: &Call,
    request: MemberUpdateRequest,
) -> Result<MemberUpdateResponse, Status> {
    let engine = &call.worker.engine;
    // As in etcd, the URLs are stored as they are given.
    let change = MemberChange::Update(Member {
        id: named(request.id)?,
        peer_urls: request.peer_urls,
        ..Member::default()
    });
    let timeout = call.options.timeout;
    engine.change_members(&call.user, &change, timeout).await?;
    let (header, members) = answer(engine);
    Ok(MemberUpdateResponse { header, members })
}

pub(super) async fn member_promote(
    call: &Call,
    request: MemberPromoteRequest,
) -> Result<MemberPromoteResponse, Status> {
    let engine = &call.worker.engine;
    let id = MemberId(named(request.id)?);
    let (token, timeout) = (call.credentials.token(), call.options.timeout);
    engine.promote_as(token, id, timeout).await?;
    let (header, members) = answer(engine);
    Ok(MemberPromoteResponse { header, members })
}

/// Refuses 0, which is no member, but means "no leader" in raft.
fn named(id: u64) -> Result<u64, Status> {
    match id {
        0 => Err(status::of(ApiError::MemberNotFound)),
        id => Ok(id),
    }
}

/// Response headers of this service have no revision.
fn answer(engine: &Engine) -> (Option<ResponseHeader>, Vec<etcdserverpb::Member>) {
    let members = engine.cluster.load().members.to_wire();
    (Some(engine.header(0)), members)
}
