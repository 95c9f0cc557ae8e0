//! The KV service: reads from the newest view, and proposes writes.

use std::collections::VecDeque;
use std::time::Duration;

use ferrod_framing::PREFIX_BYTES;
use ferrod_metrics::Operation;
use ferrod_mvcc::{RangeResult, Reader};
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::request_op::Request as Op;
use ferrod_proto::etcdserverpb::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp,
    TxnRequest,
};
use ferrod_requests::RequestError;
use ferrod_store::quota::{TxnKind, put_cost, txn_cost, txn_kind};
use ferrod_store::{authorize, trial, validate};
use http::Response;
use tonic::Status;

use super::dispatch::Call;
use super::range_reply::RangeReply;
use super::reply::{self, ReplyBody};
use super::slow_calls::ReadResponse;
use super::status;
use crate::limits::read_kind::ReadKind;
use ferrod_engine::Engine;

pub(super) async fn range(
    call: &Call,
    request: RangeRequest,
) -> Result<Response<ReplyBody>, Status> {
    let engine = &call.worker.engine;
    if call.is_at_learner() && !request.serializable {
        return Err(status::of(ApiError::NotSupportedForLearner));
    }
    validate::range(&request).map_err(status::of)?;
    if !request.serializable {
        call.worker.barrier(call.options.timeout).await?;
    }
    let right = call.begin_read(|user| authorize::range(user, &request));
    let right = right.await?;
    let before = engine.clock.now();
    let read = call.look_up(ReadKind::of_range(&request), move |reader| {
        read_range(reader, &request)
    });
    let read = read.await.and_then(|read| {
        let refuse = |error| status::of_store(&engine.recovery, error);
        read.map_err(refuse)
    });
    let now = note_range(engine, before, read.is_ok());
    let took = now.saturating_sub(call.began);
    let durations = &engine.metrics.server.request_duration_seconds;
    durations.observe(Operation::Range, read.is_ok(), took.as_secs_f64());
    let (rows, found) = read?;
    let response = ReadResponse::Range {
        rows: rows.rows(),
        bytes: rows.row_bytes(),
    };
    call.warn_if_slow_read(took, response);
    right.confirm(engine)?;
    let header = engine.header(found.revision);
    let pieces = rows.finish(Some(&header), found.more, found.count)?;
    Ok(call.encoded(pieces))
}

/// Records the duration of a range in the metrics, and returns the time.
pub fn note_range(engine: &Engine, began: Duration, success: bool) -> Duration {
    let now = engine.clock.now();
    engine.metrics.mvcc.range_total.inc();
    let took = now.saturating_sub(began).as_secs_f64();
    let durations = &engine.metrics.server.range_duration_seconds;
    durations.observe(success, took);
    now
}

fn read_range(
    reader: &mut Reader,
    request: &RangeRequest,
) -> Result<(RangeReply, RangeResult), ferrod_store::Error> {
    let query = ferrod_store::query(request)?;
    let view = reader.view();
    let mut rows = RangeReply::new();
    let found = reader
        .range_into(&view, &query, &mut rows)
        .map_err(ferrod_store::Error::Storage)?;
    Ok((rows, found))
}

pub(super) async fn put(call: &Call, request: PutRequest) -> Result<Response<ReplyBody>, Status> {
    let worker = &call.worker;
    worker
        .engine
        .make_room(put_cost(&request), &worker.completions)
        .await?;
    validate::put(&request).map_err(status::of)?;
    // These are boxed, so that they take no space in the future of each put.
    if (request.prev_kv || request.ignore_value) && call.is_cold() {
        Box::pin(call.fetch_rows_of(Op::RequestPut(request.clone()))).await;
    }
    if request.prev_kv {
        return Box::pin(call.propose_for_rows(request)).await;
    }
    reply::message(&call.propose(request).await?)
}

pub(super) async fn delete_range(
    call: &Call,
    request: DeleteRangeRequest,
) -> Result<Response<ReplyBody>, Status> {
    validate::delete_range(&request).map_err(status::of)?;
    if request.prev_kv && call.is_cold() {
        Box::pin(call.fetch_rows_of(Op::RequestDeleteRange(request.clone()))).await;
    }
    call.propose_for_rows(request).await
}

pub(super) async fn txn(call: &Call, request: TxnRequest) -> Result<Response<ReplyBody>, Status> {
    let worker = &call.worker;
    let engine = &worker.engine;
    engine
        .make_room(txn_cost(&request), &worker.completions)
        .await?;
    validate::txn(&request, engine.limits.txn_ops_max).map_err(status::of)?;
    let kind = txn_kind(&request);
    if kind == TxnKind::Write {
        if has_unchecked_ranges(engine, &request) {
            Box::pin(check_ranges(call, &request)).await?;
        }
        if trial::is_needed(&request) {
            Box::pin(call.try_txn(&request)).await?;
        } else if call.is_cold() {
            Box::pin(call.fetch_rows(request.clone())).await;
        }
        return call.propose_for_rows(request).await;
    }
    if kind == TxnKind::LinearizableRead {
        worker.barrier(call.options.timeout).await?;
    }
    let right = call.begin_read(|user| authorize::txn(user, &engine.leases.read(), &request));
    let right = right.await?;
    // The response is encoded within the read, because encoding a long one takes time.
    let for_header = engine.clone();
    let before = engine.clock.now();
    let read = call.look_up(ReadKind::of_txn(&request), move |reader| {
        let (mut answer, operations) = ferrod_store::read_txn(reader, &request)?;
        for_header.fill(&mut answer.header);
        Ok((ferrod_framing::encode_frame(&answer), operations))
    });
    let read = read.await?;
    let now = engine.clock.now();
    let took = now.saturating_sub(before).as_secs_f64();
    let durations = &engine.metrics.server.request_duration_seconds;
    durations.observe(Operation::ReadonlyTxn, read.is_ok(), took);
    let (frame, operations) = read.map_err(|error| status::of_store(&engine.recovery, error))?;
    right.confirm(engine)?;
    engine.count(&operations);
    let frame = frame?;
    let response = ReadResponse::Txn {
        bytes: frame.len() - PREFIX_BYTES,
    };
    call.warn_if_slow_read(now.saturating_sub(call.began), response);
    Ok(call.encoded(VecDeque::from([frame])))
}

/// Whether a range on the top level of a transaction may be refused, in a cluster whose members
/// would then write nevertheless.
fn has_unchecked_ranges(engine: &Engine, request: &TxnRequest) -> bool {
    let mut ops = request.success.iter().chain(&request.failure);
    let may_be_refused = |op: &RequestOp| {
        matches!(&op.request, Some(Op::RequestRange(range))
            if range.revision != 0 || engine.cluster.auth_version().0)
    };
    ops.any(may_be_refused) && engine.cluster.load().ignores_ranges_in_txns()
}

/// Refuses a transaction whose ranges are forbidden, or cannot be read now.
async fn check_ranges(call: &Call, request: &TxnRequest) -> Result<(), Status> {
    let engine = &call.worker.engine;
    engine.barrier_across_leaders(call.options.timeout).await?;
    let right = call
        .begin_read(|user| authorize::txn(&user.as_in_etcd_3_6(), &engine.leases.read(), request));
    // No row reaches the client from here.
    drop(right.await?);
    let request = request.clone();
    let checked = call.look_up(ReadKind::of_txn(&request), move |reader| {
        ferrod_store::check_ranges(reader, &request)
    });
    let refuse = |error| status::of_store(&engine.recovery, error);
    checked.await?.map_err(refuse)
}

pub(super) async fn compact(
    call: &Call,
    request: CompactionRequest,
) -> Result<CompactionResponse, Status> {
    let engine = call.worker.engine.clone();
    let physical = request.physical;
    call.confirm_root().await?;
    let answer = call.propose(request).await;
    // If the revision was already compacted, the deletes of that compaction may still be running.
    let waits = match &answer {
        Ok(_) => physical,
        Err(error) => physical && *error == RequestError::Api(ApiError::Compacted),
    };
    if waits {
        engine.wait_compacted(engine.views.load().compacted()).await;
    }
    Ok(answer?)
}
