//! State of this member, alarms, digests, defragmentation.

use ferrod_config::version;
use ferrod_mvcc::Reader;
use ferrod_node::MemberId;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::alarm_request::AlarmAction;
use ferrod_proto::etcdserverpb::{
    AlarmMember, AlarmRequest, AlarmResponse, AlarmType, DefragmentRequest, DefragmentResponse,
    HashKvRequest, HashKvResponse, HashRequest, HashResponse, MoveLeaderRequest,
    MoveLeaderResponse, StatusRequest, StatusResponse,
};
use ferrod_requests::flush_applied;
use ferrod_store::Alarms;
use tonic::Status;

use super::dispatch::Call;
use super::downgrade;
use super::status::{of, of_read};
use crate::limits::read_kind::ReadKind;

pub(super) async fn alarm(call: &Call, request: AlarmRequest) -> Result<AlarmResponse, Status> {
    if request.action != AlarmAction::Get as i32 {
        call.confirm_root().await?;
    }
    Ok(call.propose(request).await?)
}

pub(super) async fn status(call: &Call, _request: StatusRequest) -> Result<StatusResponse, Status> {
    let engine = &call.worker.engine;
    let state = engine.node.status();
    let cluster = engine.cluster.load();
    let sizes = engine.backend_sizes()?;
    let mut errors = Vec::new();
    if state.soft.leader.known().is_none() {
        errors.push(ApiError::NoLeader.text().to_owned());
    }
    errors.extend(
        cluster
            .alarms
            .list(AlarmType::None as i32)
            .iter()
            .map(alarm_text),
    );
    Ok(StatusResponse {
        header: Some(engine.header(engine.views.load().revision())),
        version: version::ETCD_VERSION.to_owned(),
        db_size: signed(sizes.allocated_bytes),
        leader: state.soft.leader.0,
        raft_index: state.committed.0,
        raft_term: state.soft.term.0,
        raft_applied_index: state.applied.0,
        errors,
        db_size_in_use: signed(sizes.used_bytes),
        is_learner: engine.is_learner(),
        storage_version: cluster.storage_version().unwrap_or_default(),
        db_size_quota: engine.limits.quota_shown,
        downgrade_info: Some(downgrade::info(&cluster)),
    })
}

fn signed(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}

/// Source: protobuf's text form of `AlarmMember`.
fn alarm_text(alarm: &AlarmMember) -> String {
    format!("memberID:{} alarm:{}", alarm.member_id, Alarms::name(alarm))
}

pub(super) async fn move_leader(
    call: &Call,
    request: MoveLeaderRequest,
) -> Result<MoveLeaderResponse, Status> {
    let engine = &call.worker.engine;
    let target = MemberId(request.target_id);
    engine.move_leader(target, call.options.timeout).await?;
    // Clients know this answer without a header.
    Ok(MoveLeaderResponse { header: None })
}

pub(super) async fn defragment(
    call: &Call,
    _request: DefragmentRequest,
) -> Result<DefragmentResponse, Status> {
    let engine = &call.worker.engine;
    let permit = call.worker.services.defragmentation_permit.clone();
    let permit = permit.acquire_owned().await;
    let stopped = call.worker.services.serving.stop_for_defragmentation();
    let of_thread = engine.clone();
    // This runs on the other thread, which finishes even if the client cancels the call.
    let done = off_thread(move || {
        let _held = (stopped, permit);
        ferrod_engine::database::defragment(&of_thread)
    });
    let done = done.await?;
    done.map_err(|error| of_read(&engine.recovery, error))?;
    // Clients know this answer without a header.
    Ok(DefragmentResponse { header: None })
}

pub(super) async fn hash(call: &Call, _request: HashRequest) -> Result<HashResponse, Status> {
    let engine = call.worker.engine.clone();
    // Part of what is hashed is read from the backend alone.
    if !flush_applied(&engine.views, engine.limits.request_timeout).await {
        return Err(of(ApiError::Timeout));
    }
    let durations = engine.metrics.mvcc.hash_duration_seconds.clone();
    let walk = move |reader: &mut Reader| {
        let _timer = durations.start_timer();
        let view = reader.view();
        reader.digest(&view)
    };
    let digest = call.look_up(ReadKind::Hash, walk).await?;
    let digest = digest.map_err(|error| of_read(&engine.recovery, error))?;
    Ok(HashResponse {
        header: Some(engine.header(engine.views.load().revision())),
        hash: digest,
    })
}

pub(super) async fn hash_kv(call: &Call, request: HashKvRequest) -> Result<HashKvResponse, Status> {
    let engine = call.worker.engine.clone();
    let durations = engine.metrics.mvcc.hash_rev_duration_seconds.clone();
    let walk = move |reader: &mut Reader| {
        let _timer = durations.start_timer();
        let view = reader.view();
        reader.hash_kv(&view, request.revision)
    };
    let hash = call
        .look_up(ReadKind::Hash, walk)
        .await?
        .map_err(|error| of_read(&engine.recovery, error))?;
    Ok(HashKvResponse {
        header: Some(engine.header(engine.views.load().revision())),
        hash: hash.hash,
        compact_revision: hash.compact_revision,
        hash_revision: hash.hash_revision,
    })
}

/// Runs what walks over much data, away from the threads that serve.
async fn off_thread<R: Send + 'static>(
    work: impl FnOnce() -> R + Send + 'static,
) -> Result<R, Status> {
    tokio::task::spawn_blocking(work)
        .await
        .map_err(|_| of(ApiError::Stopped))
}
