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
        let turn = match WriteCost::of(&request, bytes, views) {
            Some(cost) if self.kind != CallKind::Cleanup => window.try_turn(cost).ok_or(cost),
            _ => Ok(window.bypass()),
        };
        match turn {
            Ok(turn) => Either::Left(self.propose_in(turn, request, self.options.timeout, meter)),
            // Boxed, so that it takes no space in the futures of writes that need not wait.
            Err(cost) => Either::Right(self.wait_and_propose(cost, request, meter).boxed()),
        }
    }

    async fn wait_and_propose(
        &self,
        cost: WriteCost,
        request: Request,
        meter: Option<&Arc<dyn ResponseMeter>>,
    ) -> Result<Answer, RequestError> {
        let (engine, window) = (&self.worker.engine, &self.worker.services.write_window);
        let queued = self.turn_request();
        let latest = engine.clock.now() + engine.limits.request_timeout;
        let deadline = queued.deadline.map_or(latest, |own| own.min(latest));
        let turn = window.turn(queued, cost, deadline).await?;
        let left = deadline.saturating_sub(engine.clock.now());
        self.propose_in(turn, request, Some(left), meter).await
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
