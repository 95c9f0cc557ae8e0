//! OpenStack's libraries tooz and oslo.cache, by the program `tests/python/openstack.py`.

use std::process::Command;

use anyhow::Result;
use ferrod_harness::binaries;
use ferrod_harness::proxy::Proxy;
use ferrod_harness::{Cluster, Program, run_test};

use super::documented::configuration;
use crate::worker::work;

/// Takes locks, joins groups and stores values through the gateway, because the libraries know only
/// one address.
pub(super) fn run() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(Program::ferrod()?, folder, 3).await?;
        let members: Vec<String> = cluster
            .members()
            .map(|member| cluster.setup(member).endpoint())
            .collect();
        let ferrod = binaries::ferrod()?;
        let gateway = Proxy::start(&ferrod, "gateway", &members, &["--retry-delay=1s"])?;
        let port = gateway.address().rsplit(':').next().unwrap_or_default();
        let mut settings = configuration("openstack.md", &cluster, &[("23790", port)])?;
        // Values must last until the end, when they are compared.
        settings += "backend_argument = timeout:600\n";
        let file = folder.join("openstack.conf");
        std::fs::write(&file, settings)?;

        let program = binaries::workspace().join("tests/python/openstack.py");
        let python = binaries::target_dir().join("tools/openstack/bin/python");
        work(&mut cluster, Command::new(python).arg(program).arg(file)).await
    })
}
