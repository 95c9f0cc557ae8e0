//! ferrod's own service `Backup`.

use ferrod_proto::backup::{WriteFullRequest, WriteFullResponse, WritersRequest, WritersResponse};
use tonic::Status;

use super::dispatch::Call;

pub(super) async fn write_full(
    call: &Call,
    request: WriteFullRequest,
) -> Result<WriteFullResponse, Status> {
    // After this, the member has also applied every write that the caller knows of.
    call.confirm_root().await?;
    let requests = &call.worker.services.full_requests;
    requests.wait(request.ticket).await
}

pub(super) async fn writers(call: &Call, _: WritersRequest) -> Result<WritersResponse, Status> {
    Ok(WritersResponse {
        ids: call.worker.engine.peers.known_starts(),
    })
}
