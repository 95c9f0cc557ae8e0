//! The audit log tells which requests were refused, and of no others.

use std::path::Path;

use anyhow::{Result, ensure};
use ferrod_harness::pages;
use ferrod_harness::users::{Admin, FORM_OF_ANN, log_in};
use ferrod_harness::{Client, Program, Setup, run_test};
use ferrod_proto::authpb::permission::Type;
use serde_json::Value;

use super::revoked::watch;

/// A user with the right to one directory works with it through the v2 API, which also tries to
/// read the names above. Then she asks for other keys.
///
/// # Errors
/// If the audit log has too many refusals, or too few.
pub fn audited(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let audit_log = folder.join("audit");
        let program = Program::new(ferrod)
            .flag("--bcrypt-cost=4")
            .flag(format!("--audit-log={}", audit_log.display()));
        let setup = Setup::new(program, folder)?;
        let member = setup.start()?;
        let url = setup.endpoint();
        let client = Client::connect(&url).await?;
        let admin = Admin::enable(client.clone()).await?;
        admin
            .add_user_with("ann", Type::Readwrite, "/app/", "/app0")
            .await?;
        for (method, path, status) in [
            ("PUT", "/v2/keys/app/a/b", 201),
            ("PUT", "/v2/keys/app/a/b", 200),
            ("GET", "/v2/keys/app?recursive=true", 200),
            ("GET", "/v2/keys/other", 401),
        ] {
            let page = pages::ask_with(&url, method, path, FORM_OF_ANN, b"value=1").await?;
            ensure!(page.status == status, "{method} {path}: {page:?}");
        }
        let token = log_in(&client, "ann").await?;
        let refused = watch(&client, "/other", "", Some(&token)).await;
        ensure!(refused.is_err(), "she may watch another key");
        drop((admin, client));
        tokio::task::spawn_blocking(move || member.stop()).await??;

        let text = std::fs::read_to_string(&audit_log)?;
        let mut refused = Vec::new();
        for line in text.lines() {
            let line: Value = serde_json::from_str(line)?;
            if line["code"] == "PermissionDenied" {
                refused.push(format!("{} {}", line["user"], line["method"]));
            }
        }
        let expected = [
            r#""ann" "/etcdserverpb.KV/Range""#,
            r#""ann" "/etcdserverpb.Watch/Watch""#,
        ];
        ensure!(refused == expected, "{refused:?}\n{text}");
        Ok(())
    })
}
