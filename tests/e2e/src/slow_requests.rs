//! The lines of the log by which operators find what loads a member.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::pages;
use ferrod_harness::users::{Admin, log_in};
use ferrod_harness::{Client, PATIENCE, Program, Setup, run_test};
use ferrod_proto::authpb::permission::Type;
use ferrod_proto::etcdserverpb::DefragmentRequest;

/// On a member for which every request is too slow, the log names keys, users and clients, and no
/// value or password.
///
/// # Errors
/// If a line is missing, or has a secret.
pub fn are_named_in_the_log(program: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(program)
            .flag("--bcrypt-cost=4")
            .flag("--warning-apply-duration=1ns")
            .flag("--warning-unary-request-duration=1ns");
        let member = Setup::new(program, folder)?.start()?;
        let (setup, url) = (member.setup(), member.setup().endpoint());
        let client = Client::connect(&url).await?;
        client
            .maintenance()
            .defragment(DefragmentRequest {})
            .await?;
        let admin = Admin::enable(client.clone()).await?;
        admin
            .add_user_with("ann", Type::Readwrite, "job", "")
            .await?;
        let token = format!("authorization: {}\r\n", log_in(&client, "ann").await?);
        // The key is `job`, and the value `canary`.
        for (path, json) in [
            ("put", r#"{"key":"am9i","value":"Y2FuYXJ5"}"#),
            ("range", r#"{"key":"am9i"}"#),
            (
                "txn",
                r#"{"compare":[{"key":"am9i","target":"VALUE","value":"Y2FuYXJ5"}]}"#,
            ),
        ] {
            let path = format!("/v3/kv/{path}");
            let page = pages::ask_with(&url, "POST", &path, &token, json.as_bytes()).await?;
            ensure!(page.status == 200, "{page:?}");
        }
        let (slow, client) = ("apply request took too long", r#""remote":"127.0.0.1:"#);
        let key = r#"key:\"job\""#;
        for parts in [
            &[
                "finished defragmenting directory",
                "current-db-size-bytes-diff",
            ][..],
            &[slow, r#"username:\"ann\""#, "put:<", key, "value_size:6"],
            &[
                slow,
                "read-only range ",
                key,
                "range_response_count:1",
                client,
            ],
            &[slow, "read-only txn ", key, r#""user":"ann""#],
            &[
                "request stats",
                "/etcdserverpb.KV/Put",
                key,
                "time spent",
                client,
            ],
        ] {
            let has_all = |line: &str| parts.iter().all(|part| line.contains(part));
            let found = poll(PATIENCE, async || {
                setup.log().lines().any(has_all).then_some(())
            });
            found
                .await
                .with_context(|| format!("no line has {parts:?}"))?;
        }
        ensure!(!setup.log().contains("canary"), "the log has a secret");
        Ok(())
    })
}
