//! Proposes the requests of clients that go through the log.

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
use ferrod_requests::RequestError;
use ferrod_store::Answer;
use futures_util::FutureExt;

use super::dispatch::Call;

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
        let (engine, completions) = (&self.worker.engine, &self.worker.completions);
        engine.propose_as(&self.user, request, completions, self.options.timeout)
    }
}

/// The error if the answer does not belong to the request, which would be a bug of this server.
pub(super) fn mismatched() -> RequestError {
    RequestError::peer(Code::Internal, "the response belongs to another request")
}

/// A request that is applied by all members, and has one kind of response.
pub(super) trait LogRequest {
    type Response: prost::Message;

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
