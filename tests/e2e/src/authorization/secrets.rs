//! Passwords and tokens are written nowhere.

use std::path::Path;

use anyhow::{Result, ensure};
use ferrod_harness::pages;
use ferrod_harness::users::{Admin, log_in, log_in_with, password_of};
use ferrod_harness::{Client, Program, Setup, run_test};
use ferrod_proto::etcdserverpb::{AuthUserChangePasswordRequest, PutRequest, RangeRequest};
use prost::Message;

const VALUE: &str = "confidential";

/// Uses passwords and tokens, right ones and wrong ones, with all log messages enabled. Then
/// searches everything that the member has written.
///
/// # Errors
/// The file with a secret.
pub fn secrets(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(ferrod)
            .flag("--bcrypt-cost=4")
            .flag("--log-level=debug")
            .flag(format!("--audit-log={}", folder.join("audit").display()))
            .flag("--audit-log-reads");
        let setup = Setup::new(program, folder)?;
        let member = setup.start()?;
        let admin = Admin::enable(Client::connect(&setup.endpoint()).await?).await?;
        admin.add_user("ann").await?;
        let changed = AuthUserChangePasswordRequest {
            name: "ann".to_owned(),
            password: "canary-changed".to_owned(),
            ..AuthUserChangePasswordRequest::default()
        };
        admin.call("UserChangePassword", changed).await?;
        let mut tokens = vec![
            log_in_with(&admin.client, "ann", "canary-changed").await?,
            log_in(&admin.client, "root").await?,
        ];
        tokens.extend(admin.token.clone());
        // Such mistakes are logged.
        ensure!(log_in(&admin.client, "ann").await.is_err());
        ensure!(
            log_in_with(&admin.client, "unknown", "canary-unknown")
                .await
                .is_err()
        );
        let range = RangeRequest::default().encode_to_vec();
        let path = "/etcdserverpb.KV/Range";
        let wrong = admin
            .client
            .call_any(path, range.clone(), Some("canary-token"))
            .await;
        ensure!(wrong.is_err());
        for token in &tokens {
            let refused = admin
                .client
                .call_any(path, range.clone(), Some(token))
                .await;
            ensure!(refused.is_err_and(|status| status.message().contains("key is not provided")));
        }
        let put = PutRequest {
            key: "key".into(),
            value: VALUE.into(),
            ..PutRequest::default()
        };
        let (path, put) = ("/etcdserverpb.KV/Put", put.encode_to_vec());
        admin
            .client
            .call_any(path, put, tokens.last().map(|token| &**token))
            .await?;
        let metrics = pages::get(&setup.endpoint(), "/metrics").await?.text();
        member.stop()?;

        // Only the client has the part before the dot.
        let secrets = tokens.iter().filter_map(|token| token.split('.').next());
        let mut secrets: Vec<String> = secrets.map(str::to_owned).collect();
        secrets.push("canary".to_owned());
        check("the metrics", metrics.as_bytes(), &secrets)?;
        let found = check_folder(folder, &secrets)?;
        ensure!(found > 3, "only {found} files");
        // Values are in the database, but no other person who reads messages may see them.
        let messages = [
            setup.log(),
            std::fs::read_to_string(folder.join("audit"))?,
            metrics,
        ];
        ensure!(messages[1].contains("key"), "the put is not recorded");
        for messages in &messages {
            check("the messages", messages.as_bytes(), &[VALUE.to_owned()])?;
        }
        // The search would find them.
        ensure!(check("", password_of("x").as_bytes(), &secrets).is_err());
        Ok(())
    })
}

/// Returns the number of files.
fn check_folder(folder: &Path, secrets: &[String]) -> Result<usize> {
    let mut files = 0;
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            files += check_folder(&path, secrets)?;
        } else {
            files += 1;
            check(&path.display().to_string(), &std::fs::read(&path)?, secrets)?;
        }
    }
    Ok(files)
}

fn check(place: &str, content: &[u8], secrets: &[String]) -> Result<()> {
    for secret in secrets {
        let found = memchr::memmem::find(content, secret.as_bytes());
        ensure!(found.is_none(), "{place} contains {secret}");
    }
    Ok(())
}
