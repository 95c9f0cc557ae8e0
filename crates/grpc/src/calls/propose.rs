//! Proposes the requests of clients that go through the log, each when it has its turn.

use std::sync::Arc;
use std::time::Duration;

use ferrod_proto::Code;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{
    AlarmRequest, AlarmResponse, AuthDisableRequest, AuthDisableResponse, AuthEnableRequest,
    AuthEnableResponse, AuthRoleAddRequest, AuthRoleAddResponse, AuthRoleDeleteRequest,
    AuthRoleDeleteResponse, AuthRoleGetRequest, AuthRoleGetResponse,
    AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse, AuthRoleListRequest,
    AuthRoleListResponse, AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse,
    AuthStatusRequest, AuthStatusResponse, AuthUserAddRequest, AuthUserAddResponse,
    AuthUserChangePasswordRequest, AuthUserChangePasswordResponse, AuthUserDeleteRequest,
    AuthUserDeleteResponse, AuthUserGetRequest, AuthUserGetResponse, AuthUserGrantRoleRequest,
    AuthUserGrantRoleResponse, AuthUserListRequest, AuthUserListResponse,
    AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse, CompactionRequest, CompactionResponse,
    DeleteRangeRequest, DeleteRangeResponse, LeaseGrantRequest, LeaseGrantResponse,
    LeaseRevokeRequest, LeaseRevokeResponse, PutRequest, PutResponse, ResponseHeader, TxnRequest,
    TxnResponse,
};
use ferrod_replica::ResponseMeter;
use ferrod_requests::RequestError;
use ferrod_store::Answer;
use futures_util::FutureExt;
use futures_util::future::Either;

use super::dispatch::{Call, CallKind};
use crate::limits::unsent::Headroom;
use crate::limits::write_cost::WriteCost;
use crate::limits::write_window::WriteTurn;

impl Call {
    /// Proposes a request of the user, waits until it is applied, and returns its response.
    ///
    /// # Errors
    /// The error of the request, or of the proposal.
    pub(super) fn propose<Q: LogRequest>(
        &self,
        request: Q,
    ) -> impl Future<Output = Result<Q::Response, RequestError>> + Send + use<'_, Q> {
        let proposed = self.propose_any(request.into_request());
        proposed.map(|answer| {
            let mut response = Q::response_in(answer?).ok_or_else(mismatched)?;
            self.worker.engine.fill(Q::header_of(&mut response));
            Ok(response)
        })
    }

    /// As [`Call::propose`], for a request without a response of its own, or with several.
    ///
    /// # Errors
    /// As [`Call::propose`].
    pub(super) fn propose_any(
        &self,
        request: Request,
    ) -> impl Future<Output = Result<Answer, RequestError>> + Send {
        self.propose_metered(request, None)
    }

    /// As [`Call::propose_any`], with a meter for the rows of the response.
    pub(super) fn propose_metered<'c>(
        &'c self,
        request: Request,
        meter: Option<&'c Arc<dyn ResponseMeter>>,
    ) -> impl Future<Output = Result<Answer, RequestError>> + Send {
        let window = &self.worker.services.write_window;
        let (bytes, views) = (self.request_bytes().len(), &self.worker.engine.views);
        let cost = WriteCost::of(&request, bytes, views).filter(|_| self.kind != CallKind::Cleanup);
        let Some(cost) = cost else {
            return Either::Left(self.propose_in(
                window.bypass(),
                request,
                self.options.timeout,
                meter,
            ));
        };
        let is_certain = cost.headroom() == Headroom::Little;
        match is_certain
            .then(|| self.try_turn(cost, meter.is_some()))
            .flatten()
        {
            Some(turn) if !window.wants_sample(self.began) => {
                Either::Left(self.propose_in(turn, request, self.options.timeout, meter))
            }
            // Boxed, so that it takes no space in the futures of most writes.
            turn => Either::Right(self.propose_timed(turn, cost, request, meter).boxed()),
        }
    }

    fn try_turn(&self, cost: WriteCost, returns_rows: bool) -> Option<WriteTurn<'_>> {
        let has_room = !returns_rows || self.limits.unsent_of_writes.has_room(cost.headroom());
        has_room.then(|| self.worker.services.write_window.try_turn(cost))?
    }

    async fn propose_timed(
        &self,
        turn: Option<WriteTurn<'_>>,
        mut cost: WriteCost,
        request: Request,
        meter: Option<&Arc<dyn ResponseMeter>>,
    ) -> Result<Answer, RequestError> {
        let (clock, window) = (
            &self.worker.engine.clock,
            &self.worker.services.write_window,
        );
        // The index knows neither the branch that a transaction takes, nor the rows within a limit.
        if let (Request::Txn(txn), Headroom::Much) = (&request, cost.headroom())
            && let Some(rows) = window
                .park(self.turn_request(), self.fetch_rows(txn.clone()))
                .await?
        {
            cost = cost.with_rows(rows as u64, self.request_bytes().len());
        }
        let is_sample = turn.is_some();
        let turn = turn.or_else(|| self.try_turn(cost, meter.is_some()));
        let queued = turn.is_none().then_some(cost);
        let (turn, timeout) = match turn {
            Some(turn) => (turn, self.options.timeout),
            None => self.wait_for_turn(cost, meter.is_some()).await?,
        };
        let (began, ahead) = (clock.now(), window.used().saturating_sub(cost.size));
        let answer = self.propose_in(turn, request, timeout, meter).await?;
        if is_sample || queued.is_some() || window.wants_sample(began) {
            window.note_latency(clock.now().saturating_sub(began), ahead, queued);
        }
        Ok(answer)
    }

    /// Waits for a turn at which the response has room too. Also returns the time that is left.
    async fn wait_for_turn(
        &self,
        cost: WriteCost,
        returns_rows: bool,
    ) -> Result<(WriteTurn<'_>, Option<Duration>), RequestError> {
        let (engine, window) = (&self.worker.engine, &self.worker.services.write_window);
        let unsent = &self.limits.unsent_of_writes;
        let has_room = || !returns_rows || unsent.has_room(cost.headroom());
        loop {
            let mut queued = self.turn_request();
            if !has_room() {
                let _timer = queued.time_wait(&engine.metrics.queue.write_wait_seconds);
                window.park(queued, unsent.room(cost.headroom())).await?;
            }
            let latest = engine.clock.now() + engine.limits.request_timeout;
            queued.deadline = Some(queued.deadline.map_or(latest, |own| own.min(latest)));
            let turn = window.turn(queued, cost).await?;
            if has_room() {
                return Ok((turn, queued.time_left()));
            }
            turn.end(None);
        }
    }

    fn propose_in<'c>(
        &'c self,
        turn: WriteTurn<'c>,
        request: Request,
        timeout: Option<Duration>,
        meter: Option<&'c Arc<dyn ResponseMeter>>,
    ) -> impl Future<Output = Result<Answer, RequestError>> + Send {
        let (engine, completions) = (&self.worker.engine, &self.worker.completions);
        let proposed = engine.propose_metered(&self.user, request, completions, timeout, meter);
        proposed.inspect(|outcome| turn.end(outcome.as_ref().err()))
    }
}

/// The error if the answer does not belong to the request, which would be a bug of this server.
pub(super) fn mismatched() -> RequestError {
    RequestError::peer(Code::Internal, "the response belongs to another request")
}

/// A request that is applied by all members, and has one kind of response.
pub(super) trait LogRequest {
    type Response: prost::Message + 'static;

    fn into_request(self) -> Request;

    /// `None` if it is the answer to another request.
    fn response_in(answer: Answer) -> Option<Self::Response>;

    fn header_of(response: &mut Self::Response) -> &mut Option<ResponseHeader>;
}

macro_rules! log_requests {
    ($($request:ident => $variant:ident($response:ident),)*) => {
        $(impl LogRequest for $request {
            type Response = $response;

            fn into_request(self) -> Request {
                Request::$variant(self)
            }

            fn response_in(answer: Answer) -> Option<$response> {
                match answer {
                    Answer::$variant(response) => Some(response),
                    _ => None,
                }
            }

            fn header_of(response: &mut $response) -> &mut Option<ResponseHeader> {
                &mut response.header
            }
        })*
    };
}

log_requests! {
    PutRequest => Put(PutResponse),
    TxnRequest => Txn(TxnResponse),
    DeleteRangeRequest => DeleteRange(DeleteRangeResponse),
    CompactionRequest => Compaction(CompactionResponse),
    LeaseGrantRequest => LeaseGrant(LeaseGrantResponse),
    LeaseRevokeRequest => LeaseRevoke(LeaseRevokeResponse),
    AlarmRequest => Alarm(AlarmResponse),
    AuthEnableRequest => AuthEnable(AuthEnableResponse),
    AuthDisableRequest => AuthDisable(AuthDisableResponse),
    AuthStatusRequest => AuthStatus(AuthStatusResponse),
    AuthUserAddRequest => AuthUserAdd(AuthUserAddResponse),
    AuthUserGetRequest => AuthUserGet(AuthUserGetResponse),
    AuthUserListRequest => AuthUserList(AuthUserListResponse),
    AuthUserDeleteRequest => AuthUserDelete(AuthUserDeleteResponse),
    AuthUserChangePasswordRequest => AuthUserChangePassword(AuthUserChangePasswordResponse),
    AuthUserGrantRoleRequest => AuthUserGrantRole(AuthUserGrantRoleResponse),
    AuthUserRevokeRoleRequest => AuthUserRevokeRole(AuthUserRevokeRoleResponse),
    AuthRoleAddRequest => AuthRoleAdd(AuthRoleAddResponse),
    AuthRoleGetRequest => AuthRoleGet(AuthRoleGetResponse),
    AuthRoleListRequest => AuthRoleList(AuthRoleListResponse),
    AuthRoleDeleteRequest => AuthRoleDelete(AuthRoleDeleteResponse),
    AuthRoleGrantPermissionRequest => AuthRoleGrantPermission(AuthRoleGrantPermissionResponse),
    AuthRoleRevokePermissionRequest => AuthRoleRevokePermission(AuthRoleRevokePermissionResponse),
}
