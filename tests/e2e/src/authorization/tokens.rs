//! How long tokens are valid, and what happens to users and roles after restarts and backups.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::users::{Admin, log_in, log_in_with};
use ferrod_harness::{Client, Cluster, PATIENCE, Program, Setup, run_test};
use ferrod_proto::authpb::permission::Type;
use ferrod_proto::etcdserverpb::{
    AuthUserChangePasswordRequest, LeaseGrantRequest, LeaseTimeToLiveRequest, PutRequest,
};
use prost::Message;
use tonic::Status;

const BAD_TOKEN: &str = "etcdserver: invalid auth token";
const OLD: &str = "etcdserver: revision of auth store is old";

async fn put(client: &Client, token: &str) -> Result<(), Status> {
    let put = PutRequest {
        key: "a".into(),
        ..PutRequest::default()
    };
    let put = put.encode_to_vec();
    client
        .call_any("/etcdserverpb.KV/Put", put, Some(token))
        .await
        .map(drop)
}

async fn check_refused(client: &Client, token: &str, text: &str) -> Result<()> {
    let refused = put(client, token)
        .await
        .err()
        .context("the token is valid")?;
    ensure!(refused.message() == text, "{refused}");
    Ok(())
}

/// A simple token works on all members, until it is not used any more, its user gets another
/// password, or the member restarts. Users and roles survive that, on a member that was down while
/// they were made, too.
///
/// # Errors
/// When a token or a right lasts too long, or not long enough.
pub fn simple(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(ferrod)
            .flag("--bcrypt-cost=4")
            .flag("--auth-token-ttl=3");
        let mut cluster = Cluster::start(program, folder, 3).await?;
        cluster.kill(2)?;
        let admin = Admin::enable(Client::connect(&cluster.setup(0).endpoint()).await?).await?;
        admin.add_user_with("ann", Type::Readwrite, "a", "").await?;
        cluster.restart(2).await?;
        let mut clients = Vec::new();
        for member in cluster.members() {
            clients.push(Client::connect(&cluster.setup(member).endpoint()).await?);
        }
        let token = log_in(&clients[2], "ann").await?;
        for client in &clients {
            put(client, &token).await?;
        }

        let unused = log_in(&clients[0], "ann").await?;
        // Each use extends the life of the other token.
        for _ in 0..20 {
            tokio::time::sleep(Duration::from_millis(200)).await;
            put(&clients[0], &token).await?;
        }
        check_refused(&clients[0], &unused, BAD_TOKEN).await?;

        let root = log_in(&clients[0], "root").await?;
        let admin = Admin {
            client: clients[0].clone(),
            token: Some(root),
        };
        let changed = AuthUserChangePasswordRequest {
            name: "ann".to_owned(),
            password: "canary-changed".to_owned(),
            ..AuthUserChangePasswordRequest::default()
        };
        admin.call("UserChangePassword", changed).await?;
        check_refused(&clients[0], &token, BAD_TOKEN).await?;
        ensure!(
            log_in(&clients[0], "ann").await.is_err(),
            "the old password is right"
        );
        let token = log_in_with(&clients[0], "ann", "canary-changed").await?;
        put(&clients[2], &token).await?;

        cluster.kill_all()?;
        cluster.start_all().await?;
        let client = Client::connect(&cluster.setup(1).endpoint()).await?;
        let refused = client
            .get("a")
            .await
            .err()
            .context("no token is needed any more")?;
        ensure!(
            refused.message() == "etcdserver: user name is empty",
            "{refused}"
        );
        let token = log_in_with(&client, "ann", "canary-changed").await?;
        put(&client, &token).await?;
        Ok(())
    })
}

/// A signed token becomes invalid with each change of users. New signing keys are used while the
/// member runs.
///
/// # Errors
/// When a token is valid for too long, or not long enough.
pub fn signed(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let key = folder.join("secret");
        std::fs::write(&key, "first")?;
        let kind = format!(
            "--auth-token=jwt,sign-method=HS256,priv-key={},ttl=1h",
            key.display()
        );
        let program = Program::new(ferrod).flag("--bcrypt-cost=4").flag(kind);
        let setup = Setup::new(program, folder)?;
        let member = setup.start()?;
        let client = Client::connect(&setup.endpoint()).await?;
        let admin = Admin::enable(client.clone()).await?;
        admin.add_user_with("ann", Type::Readwrite, "a", "").await?;
        let token = log_in(&client, "ann").await?;
        put(&client, &token).await?;
        let root = log_in(&client, "root").await?;
        let grant = LeaseGrantRequest { ttl: 60, id: 7 }.encode_to_vec();
        let path = "/etcdserverpb.Lease/LeaseGrant";
        client.call_any(path, grant, Some(&root)).await?;
        admin.add_role("other").await?;
        check_refused(&client, &token, OLD).await?;
        // As in etcd, root may read leases with an older token.
        let request = LeaseTimeToLiveRequest { id: 7, keys: true };
        let path = "/etcdserverpb.Lease/LeaseTimeToLive";
        let request = request.encode_to_vec();
        client.call_any(path, request, Some(&root)).await?;
        let path = "/etcdserverpb.Lease/LeaseLeases";
        client.call_any(path, Vec::new(), Some(&root)).await?;

        let token = log_in(&client, "ann").await?;
        std::fs::write(&key, "second")?;
        // The signature shows which key was used.
        let renewed = async || {
            let token = log_in(&client, "ann").await.ok()?;
            setup
                .log()
                .contains("new keys for auth tokens")
                .then_some(token)
        };
        let renewed = poll(PATIENCE, renewed)
            .await
            .context("the new key is not used")?;
        put(&client, &token).await?;
        put(&client, &renewed).await?;
        member.kill()?;

        // After a restart, only the new key is known.
        let member = setup.start()?;
        let client = Client::connect(&setup.endpoint()).await?;
        check_refused(&client, &token, BAD_TOKEN).await?;
        put(&client, &log_in(&client, "ann").await?).await?;
        member.stop()?;
        Ok(())
    })
}
