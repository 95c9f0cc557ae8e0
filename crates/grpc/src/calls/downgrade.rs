//! `Maintenance.Downgrade`: prepares the cluster for members of the previous version.

use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::downgrade_request::DowngradeAction;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{DowngradeInfo, DowngradeRequest, DowngradeResponse};
use ferrod_proto::membershippb::DowngradeInfoSetRequest;
use ferrod_store::{Cluster, MinorVersion};
use tonic::Status;

use super::dispatch::Call;
use super::status::of;

pub(super) async fn downgrade(
    call: &Call,
    request: DowngradeRequest,
) -> Result<DowngradeResponse, Status> {
    let action = DowngradeAction::try_from(request.action)
        .map_err(|_| Status::unknown("etcdserver: unknown method"))?;
    match action {
        DowngradeAction::Validate => {
            check(call, &request.version).await?;
        }
        DowngradeAction::Enable => {
            let checked = check(call, &request.version).await;
            let target = checked.inspect_err(|error| {
                tracing::warn!(error = error.message(), "reject downgrade request")
            })?;
            set(call, Some(target)).await?;
        }
        // As in etcd, the client gets no error.
        DowngradeAction::Cancel => {
            if let Err(error) = cancel(call).await {
                tracing::warn!(error = error.message(), "failed to cancel downgrade");
            }
        }
    }
    let engine = &call.worker.engine;
    let version = engine.cluster.load().decided_version();
    Ok(DowngradeResponse {
        header: Some(engine.header(engine.views.load().revision())),
        version: version.map_or_else(String::new, |version| version.to_string()),
    })
}

/// Returns the target, if the newest state allows a downgrade to it.
async fn check(call: &Call, target: &str) -> Result<MinorVersion, Status> {
    let target = MinorVersion::parse(target).ok_or_else(|| of(ApiError::WrongDowngradeFormat))?;
    let engine = &call.worker.engine;
    engine.barrier(call.options.timeout).await?;
    engine.cluster.load().check_downgrade(target).map_err(of)?;
    Ok(target)
}

async fn cancel(call: &Call) -> Result<(), Status> {
    let engine = &call.worker.engine;
    engine.barrier(call.options.timeout).await?;
    if engine.cluster.load().downgrade.is_none() {
        return Err(of(ApiError::NoInflightDowngrade));
    }
    set(call, None).await
}

async fn set(call: &Call, target: Option<MinorVersion>) -> Result<(), Status> {
    let request = Request::DowngradeInfoSet(DowngradeInfoSetRequest {
        enabled: target.is_some(),
        ver: target.map_or_else(String::new, MinorVersion::with_patch),
    });
    call.confirm_root().await?;
    call.propose_any(request).await?;
    Ok(())
}

/// The downgrade in the response to `Status`.
pub(super) fn info(cluster: &Cluster) -> DowngradeInfo {
    DowngradeInfo {
        enabled: cluster.downgrade.is_some(),
        target_version: cluster.downgrade.clone().unwrap_or_default(),
    }
}
