//! A user who may not set passwords keeps no thread busy with hashing them.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::users::{Admin, log_in};
use ferrod_harness::{Client, PATIENCE, Setup, run_test};
use ferrod_proto::authpb::permission::Type;
use ferrod_proto::etcdserverpb::{AuthUserAddRequest, AuthUserChangePasswordRequest};
use prost::Message;
use tokio::time::timeout;
use tonic::Code;

/// The member hashes new passwords for days each, and refuses these at once.
///
/// # Errors
/// When it does not.
pub fn hashing(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let setup = Setup::new(ferrod, folder)?;
        let member = setup.start()?;
        let admin = Admin::enable(Client::connect(&setup.endpoint()).await?).await?;
        admin.add_user_with("ann", Type::Readwrite, "a", "").await?;
        member.kill()?;

        let setup = setup.flag("--bcrypt-cost=31");
        let member = setup.start()?;
        let client = Client::connect(&setup.endpoint()).await?;
        let token = log_in(&client, "ann").await?;
        let add = AuthUserAddRequest {
            name: "bob".to_owned(),
            password: "new".to_owned(),
            ..AuthUserAddRequest::default()
        };
        let change = AuthUserChangePasswordRequest {
            name: "ann".to_owned(),
            password: "new".to_owned(),
            ..AuthUserChangePasswordRequest::default()
        };
        for (method, request) in [
            ("UserAdd", add.encode_to_vec()),
            ("UserChangePassword", change.encode_to_vec()),
        ] {
            let path = format!("/etcdserverpb.Auth/{method}");
            let called = client.call_any(&path, request, Some(&token));
            let called = timeout(PATIENCE, called).await;
            let called = called.with_context(|| format!("{method} hashes a password"))?;
            let refused = called.err().context("a password was set")?;
            ensure!(refused.code() == Code::PermissionDenied, "{refused}");
        }
        member.kill()
    })
}
