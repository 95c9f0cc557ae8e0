//! Logins while the cluster has no leader.

use std::path::Path;

use anyhow::{Result, ensure};
use ferrod_harness::pages;
use ferrod_harness::users::{Admin, FORM_OF_ANN};
use ferrod_harness::{Client, Cluster, Program, run_test};
use ferrod_proto::authpb::permission::Type;

/// A member that cannot check a password says so. Otherwise scripts would take it for wrong.
///
/// # Errors
/// If it says anything else.
pub fn without_leader(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(ferrod).flag("--bcrypt-cost=4");
        let mut cluster = Cluster::start(program, folder, 2).await?;
        let url = cluster.setup(0).endpoint();
        let admin = Admin::enable(Client::connect(&url).await?).await?;
        admin
            .add_user_with("ann", Type::Readwrite, "/app/", "/app0")
            .await?;
        cluster.kill(1)?;
        let page = pages::ask_with(&url, "GET", "/kv/app/a", FORM_OF_ANN, b"").await?;
        ensure!(page.status == 503, "{page:?}");
        Ok(())
    })
}
