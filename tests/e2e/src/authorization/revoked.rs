//! Watches end with the right to watch.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::users::{Admin, log_in};
use ferrod_harness::{Client, Cluster, Messages, PATIENCE, Program, run_test};
use ferrod_proto::authpb::permission::Type;
use ferrod_proto::etcdserverpb::{
    AuthRoleRevokePermissionRequest, AuthUserDeleteRequest, AuthUserRevokeRoleRequest,
    WatchCreateRequest, WatchRequest, WatchResponse, watch_request::RequestUnion,
};
use prost::Message;
use tonic::Code;

const DENIED: &str = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";

/// A user's watch, of which the first response has arrived.
pub(super) async fn watch(
    client: &Client,
    key: &str,
    end: &str,
    token: Option<&str>,
) -> Result<Messages> {
    let create = WatchCreateRequest {
        key: key.to_owned().into(),
        range_end: end.to_owned().into(),
        ..WatchCreateRequest::default()
    };
    let request = WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(create)),
    };
    let path = "/etcdserverpb.Watch/Watch";
    let mut messages = client
        .stream_any(path, request.encode_to_vec(), token)
        .await?;
    let created = next(&mut messages).await?;
    ensure!(created.created && !created.canceled, "{created:?}");
    Ok(messages)
}

async fn next(messages: &mut Messages) -> Result<WatchResponse> {
    let message = tokio::time::timeout(PATIENCE, messages.message()).await??;
    Ok(WatchResponse::decode(
        &message.context("the stream has ended")?[..],
    )?)
}

/// Checks that a watch ends by itself, without an event.
async fn check_end(mut messages: Messages, what: &str) -> Result<()> {
    let ended = next(&mut messages).await.context(what.to_owned())?;
    let is_end = ended.canceled && !ended.created && ended.events.is_empty();
    ensure!(is_end && ended.cancel_reason == DENIED, "{what}: {ended:?}");
    Ok(())
}

/// Users lose their rights in all possible ways, at another member than the one on which they
/// watch.
///
/// # Errors
/// If a watch continues, or one ends although its user still has the right to it.
pub fn revoked(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(ferrod).flag("--bcrypt-cost=4");
        let cluster = Cluster::start(program, folder, 3).await?;
        let client = Client::connect(&cluster.setup(1).endpoint()).await?;
        let anonymous = watch(&client, "a", "", None).await?;
        let admin = Admin::enable(Client::connect(&cluster.setup(0).endpoint()).await?).await?;
        check_anonymous(anonymous).await?;

        for user in ["permission", "role", "deleted", "kept"] {
            admin.add_user_with(user, Type::Read, "a", "c").await?;
        }
        let mut watches = Vec::new();
        for user in ["permission", "role", "deleted", "kept"] {
            let token = log_in(&client, user).await?;
            watches.push(watch(&client, "a", "b", Some(&token)).await?);
        }
        let mut kept = watches.pop().context("there are four")?;
        let revoke = AuthRoleRevokePermissionRequest {
            role: "permission".to_owned(),
            key: "a".into(),
            range_end: "c".into(),
        };
        admin.call("RoleRevokePermission", revoke).await?;
        let (name, role) = ("role".to_owned(), "role".to_owned());
        admin
            .call("UserRevokeRole", AuthUserRevokeRoleRequest { name, role })
            .await?;
        let name = "deleted".to_owned();
        admin
            .call("UserDelete", AuthUserDeleteRequest { name })
            .await?;
        for (watch, what) in watches.into_iter().zip(["permission", "role", "deleted"]) {
            check_end(watch, what).await?;
        }
        let put = ferrod_proto::etcdserverpb::PutRequest {
            key: "a".into(),
            ..Default::default()
        };
        let (path, put) = ("/etcdserverpb.KV/Put", put.encode_to_vec());
        admin
            .client
            .call_any(path, put, admin.token.as_deref())
            .await?;
        let event = next(&mut kept).await?;
        ensure!(event.events.len() == 1, "{event:?}");
        Ok(())
    })
}

/// A stream from before authentication was enabled ends with an error after which clients connect
/// again.
async fn check_anonymous(mut messages: Messages) -> Result<()> {
    match tokio::time::timeout(Duration::from_secs(60), messages.message()).await? {
        Err(status) if status.code() == Code::Unavailable => Ok(()),
        other => bail!("the watch without a user goes on: {other:?}"),
    }
}
