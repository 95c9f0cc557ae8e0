//! The sizes that `ferroctl tree` shows.

use std::path::Path;

use anyhow::{Result, ensure};
use ferrod_client::proto::{PutRequest, RequestOp, TxnRequest, request_op};
use ferrod_client::{Client, Config};
use ferrod_harness::{Setup, run_test};

use super::{Ferroctl, at};

/// The first keys are small, so a sample of them says nothing about the directory behind them.
///
/// # Errors
/// When a directory has another size than its entries together.
pub fn tree_adds_up(ferrod: &Path, ferroctl: &Path) -> Result<()> {
    let ctl = &Ferroctl(ferroctl);
    run_test(async |folder| {
        let setup = Setup::new(ferrod, folder)?;
        let _member = setup.start()?;
        let config = Config {
            call_timeout: None,
            ..Config::new([setup.endpoint()])
        };
        let client = Client::connect(config).await?;
        // Each key has 10 bytes.
        for (directory, value_bytes) in [("/r/a/", 0), ("/r/b/", 990)] {
            let put = |number| RequestOp {
                request: Some(request_op::Request::RequestPut(PutRequest {
                    key: format!("{directory}{number:05}").into(),
                    value: vec![0; value_bytes].into(),
                    ..PutRequest::default()
                })),
            };
            let success = (0..100).map(put).collect();
            client
                .txn(TxnRequest {
                    success,
                    ..TxnRequest::default()
                })
                .await?;
        }
        for key in ["/r/0000000", "/r/a000000", "/r/z000000"] {
            client.put(key, vec![0; 9_990]).await?;
        }
        let tree = ctl
            .succeeds(&format!("{} tree --depth=2", at(&setup)))
            .await?;
        let top = "all keys  203 keys, 131 kB\n└── /r/  203 keys, 131 kB\n";
        ensure!(tree.starts_with(top), "{tree}");
        // The size of the entries that are not shown is estimated.
        let tree = ctl
            .succeeds(&format!("{} tree --depth=3 --limit=3", at(&setup)))
            .await?;
        let sizes = tree
            .lines()
            .filter_map(|line| line.split_once("  203 keys, "));
        let sizes: Vec<&str> = sizes.map(|(_, size)| size).collect();
        ensure!(matches!(sizes[..], [all, child] if all == child), "{tree}");
        Ok(())
    })
}
