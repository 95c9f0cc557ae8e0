//! A client that guesses passwords learns nothing about users, and disturbs no others.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::users::{Admin, log_in, log_in_with};
use ferrod_harness::{Client, Setup, run_test};
use ferrod_proto::authpb::permission::Type;
use ferrod_proto::etcdserverpb::PutRequest;
use futures_util::future::try_join_all;
use prost::Message;

/// Connections that guess at the same time.
const GUESSERS: usize = 12;

/// Guesses with the usual cost of a password, while others log in for the first time and write.
///
/// # Errors
/// When the responses tell which users exist, or another client is refused.
pub fn guessing(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let setup = Setup::new(ferrod, folder)?;
        let member = setup.start()?;
        let client = Client::connect(&setup.endpoint()).await?;
        let admin = Admin::enable(client.clone()).await?;
        admin.add_user_with("ann", Type::Readwrite, "a", "").await?;
        let mut texts = Vec::new();
        for name in ["ann", "unknown"] {
            let refused = log_in_with(&client, name, "guessed").await.err();
            let refused = refused.context("the password was guessed")?;
            texts.push((refused.code(), refused.message().to_owned()));
        }
        ensure!(texts[0] == texts[1], "{texts:?}");

        let guess = async |number: usize| -> Result<()> {
            let client = Client::connect(&setup.endpoint()).await?;
            let names = ["ann", "root", "unknown"];
            let guesses = (0..).map(|guess| format!("{number}.{guess}"));
            for (guess, name) in guesses.zip(names.into_iter().cycle()) {
                // It may take too long.
                let guessed = log_in_with(&client, name, &guess).await;
                ensure!(guessed.is_err(), "{name} has the password {guess}");
            }
            Ok(())
        };
        let work = async {
            let token = log_in(&client, "ann").await?;
            let put = PutRequest {
                key: "a".into(),
                ..PutRequest::default()
            };
            let put = put.encode_to_vec();
            for _ in 0..200 {
                let path = "/etcdserverpb.KV/Put";
                client.call_any(path, put.clone(), Some(&token)).await?;
            }
            // The password is known by now.
            for _ in 0..50 {
                log_in(&Client::connect(&setup.endpoint()).await?, "ann").await?;
            }
            anyhow::Ok(())
        };
        // Guesses end only with an error.
        tokio::select! {
            guessed = try_join_all((0..GUESSERS).map(guess)) => drop(guessed?),
            worked = work => worked?,
        }
        member.kill()
    })
}
