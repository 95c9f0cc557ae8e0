//! Kubernetes on members with a continuous backup.

mod lost_machines;
mod lost_namespace;

use std::path::Path;

use anyhow::{Context, Result};
use ferrod_client::{Client, KeyRange};
use ferrod_harness::clock::poll;
use ferrod_harness::programs::tool;
use ferrod_harness::{PATIENCE, binaries, run_test};
use serde_json::Value;

use super::members::Server;
use super::{ControlPlane, Members, add_addresses, on_three_members_of};

/// Runs both scenarios.
///
/// # Errors
/// If a program is missing, or something does not return.
pub(in crate::users) fn run() -> Result<()> {
    add_addresses()?;
    run_test(async |folder| lost_namespace::run(folder).await)?;
    run_test(async |folder| lost_machines::run(folder).await)
}

/// A folder that all machines share.
struct Bucket {
    url: String,
}

/// Starts three members that write to a bucket, and a control plane.
async fn start(folder: &Path) -> Result<(Members, ControlPlane, Bucket)> {
    let url = format!("file://{}", folder.join("bucket").display());
    let setting = format!("ETCD_BACKUP_URL={url}\n");
    let (members, mut control_plane) = on_three_members_of(folder, Server::Ferrod, &setting)?;
    control_plane.start().await?;
    Ok((members, control_plane, Bucket { url }))
}

impl Bucket {
    /// The newest revision that can be restored.
    fn last_revision(&self) -> Result<u64> {
        let words = ["backup", "list", &self.url, "--write-out=json"];
        let list: Value = serde_json::from_str(&tool(&binaries::ferroctl()?, &words)?)?;
        let newest = list["windows"].as_array().and_then(|all| all.last());
        let revision = newest.and_then(|window| window["last_revision"].as_u64());
        revision.context("the bucket has no window")
    }

    /// Waits until the present revision of the cluster can be restored, and returns it.
    async fn wait_for(&self, client: &Client) -> Result<u64> {
        let header = client.get(KeyRange::single("any")).await?.header;
        let revision = u64::try_from(header.unwrap_or_default().revision)?;
        let shipped = poll(PATIENCE, async || {
            (self.last_revision().ok()? >= revision).then_some(revision)
        });
        shipped.await.context("the backup does not follow")
    }
}
