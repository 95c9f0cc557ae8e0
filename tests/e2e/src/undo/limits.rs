//! Limits of requests and responses.

use anyhow::{Result, ensure};
use bytes::Bytes;

use super::testbed::{Programs, numbered};

/// Values close to the default limit of a request are set back, also by a client whose limit for
/// responses is below a page of them.
///
/// # Errors
/// If not.
pub fn large_values(programs: &Programs) -> Result<()> {
    programs.test(async |testbed| {
        let sizes = [1_500_000, 10, 700_000, 700_000, 1_500_000, 10];
        for (number, size) in sizes.into_iter().enumerate() {
            let value = Bytes::from(vec![number as u8; size]);
            testbed.client.put(numbered("/a/", number), value).await?;
        }
        let (revision, expected) = (testbed.revision().await?, testbed.content().await?);
        testbed.delete("/a/").await?;
        let line = format!("--prefix /a/ --yes --to-revision {revision} --max-recv-bytes 2000000");
        testbed.undo(&line).await?.check(0, &["Set 6 keys back"])?;
        testbed.check(&expected).await
    })
}

/// A server with low limits gets smaller transactions. A key that fits a put but no transaction is
/// reported, and does not hold up the others.
///
/// # Errors
/// If not.
pub fn small_limits(programs: &Programs) -> Result<()> {
    let programs = programs.with_flag("--max-txn-ops=10");
    let programs = programs.with_flag("--max-request-bytes=4000");
    programs.test(async |testbed| {
        for number in 0..60 {
            let value = "v".repeat(if number < 30 { 1 } else { 900 });
            testbed.client.put(numbered("/a/", number), value).await?;
        }
        let expected = testbed.content().await?;
        // A transaction has the key twice.
        let long = format!("/a/0000040{}", "k".repeat(3000));
        testbed.client.put(long.clone(), "v").await?;
        let revision = testbed.revision().await?;
        testbed.delete("/a/").await?;

        let line = format!("--prefix /a/ --yes --to-revision {revision}");
        let skipped = format!("skipped \"{long}\" (too large for a transaction)");
        let said = [&skipped, "Set 60 keys back", "--max-request-bytes"];
        testbed.undo(&line).await?.check(1, &said)?;
        let transactions = testbed.revision().await? - revision - 1;
        ensure!(transactions < 40, "{transactions} transactions for 60 keys");
        testbed.check(&expected).await
    })
}
