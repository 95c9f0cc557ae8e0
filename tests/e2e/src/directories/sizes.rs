//! Large requests and responses of `/v2` and `/kv`.

use std::path::Path;

use anyhow::{Result, ensure};
use ferrod_harness::pages;
use ferrod_harness::{Client, Setup, run_test};
use futures_util::future::try_join_all;

use super::requests::{node, send};

/// All ways to write have the same limit, and a listing is limited by the size of its response.
///
/// # Errors
/// If not.
pub fn limits(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let member = Setup::new(ferrod, folder)?.start()?;
        let url = member.setup().endpoint();
        for (bytes, status) in [(1_500_000, 201), (1_600_000, 400), (2_500_000, 400)] {
            for request in ["PUT /file", "POST /queue"] {
                let request = format!("{request} value={}", "x".repeat(bytes));
                let (got, _) = send(&url, &request).await?;
                ensure!(got == status, "{request:.11}, {bytes} bytes: {got}");
            }
        }
        let largest_body = vec![b'x'; 2 << 20];
        let refused = pages::ask(&url, "PUT", "/kv/file", &largest_body).await?;
        ensure!(refused.status == 413, "{}", refused.status);
        let request = format!("POST /queue value={}", "x".repeat(10_000));
        try_join_all((0..50).map(|_| node(&url, &request))).await?;

        for path in ["/v2/keys/file", "/v2/keys/none", "/kv/file"] {
            let length = pages::get(&url, path).await?.body.len();
            let head = pages::ask(&url, "HEAD", path, b"").await?;
            let has_length = head.head.contains(&format!("content-length: {length}"));
            ensure!(has_length && head.body.is_empty(), "{}", head.head);
        }

        // Each of the directories repeats the name, and JSON needs six bytes for each of its own.
        let client = Client::connect(&url).await?;
        let name = format!("/deep/{}{}", "\u{1}".repeat(400_000), "/a".repeat(37));
        client.put(name, "").await?;
        let (status, body) = send(&url, "GET /deep?recursive=true").await?;
        let is_refused = status == 400 && body["cause"] == "/deep has more than 64 MiB";
        ensure!(is_refused, "{status}");
        node(&url, "GET /deep").await.map(drop)
    })
}
