//! Invalid flags, and problems in the environment of the process.

use anyhow::{Context, Result, ensure};
use ferrod_harness::programs::{ends, refuses, text};
use ferrod_harness::{Client, Setup, block_on};

use super::{Ground, check_kept, put};

pub(super) fn unknown_flags(ground: &Ground) -> Result<()> {
    for flag in [
        "--no-such-flag",
        "-no-such-flag=1",
        "--experimental-no-such-flag",
    ] {
        let output = ends(ground.setup()?.command().arg(flag))?;
        refuses(&output, &["no-such-flag"])?;
        ensure!(output.status.code() == Some(2), "{flag}: {}", output.status);
    }
    let output = ends(ground.setup()?.command().arg("leftover"))?;
    refuses(&output, &["leftover"])?;
    Ok(())
}

pub(super) fn bad_values(ground: &Ground) -> Result<()> {
    for flag in [
        "--election-timeout=soon",
        "--quota-backend-bytes=much",
        "--listen-client-urls=nowhere",
        "--initial-cluster-state=maybe",
        "--heartbeat-interval=5000",
        "--config-file=/nowhere/at/all.yaml",
    ] {
        let output = ends(ground.setup()?.command().arg(flag))?;
        let (name, value) = flag[2..].split_once('=').context("a flag has a value")?;
        refuses(&output, &[name, value])?;
    }
    Ok(())
}

pub(super) fn port_in_use(ground: &Ground) -> Result<()> {
    let setup = ground.setup()?;
    let _taken = std::net::TcpListener::bind(("127.0.0.1", setup.client_port()))?;
    let output = ends(&mut setup.command())?;
    refuses(&output, &["in use"])?;
    ensure!(
        text(&output).contains(&setup.client_port().to_string()),
        "the port is not named"
    );
    Ok(())
}

pub(super) fn two_on_one_directory(ground: &Ground) -> Result<()> {
    let setup = ground.setup()?;
    let mut member = setup.start()?;
    block_on(async {
        let client = Client::connect(&setup.endpoint()).await?;
        Ok(put(&client, 0).await?)
    })?;
    // Other ports, the same data.
    let other = Setup::new(ground.program.clone(), &ground.path().join("other"))?
        .flag(format!("--data-dir={}", setup.data_dir().display()));
    let output = ends(&mut other.command())?;
    refuses(&output, &["lock", "in use", "another"])?;
    block_on(check_kept(&mut member, 1))?;
    Ok(())
}
