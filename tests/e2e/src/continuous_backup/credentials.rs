//! Wrong and missing credentials, and that no secret is shown.

use std::io::ErrorKind;
use std::net::TcpListener;
use std::process::{Command, Output};

use anyhow::{Result, ensure};
use ferrod_harness::programs::{ends, refuses, text};
use ferrod_harness::s3::{ACCESS_KEY, Requests, SECRET_KEY};
use ferrod_harness::{Cluster, Program, Setup, run_test};

use super::bucket::KEY;
use super::{Programs, Storage, settle, wait_for_metric};

const TOKEN: &str = "session-token-0b52e8";
const WRONG: &str = "mistyped-91c7aa";

/// A member with the most detailed log has a wrong secret, then a wrong key id, and then the right
/// ones.
///
/// # Errors
/// If a denial stops writes or is not explained, or a program prints a secret.
pub fn wrong_ones_are_reported_and_not_shown(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?.encrypted(folder)?;
        let program = bucket
            .program(Program::new(programs.ferrod))
            .flag("--log-level=debug")
            .variable("AWS_SESSION_TOKEN", TOKEN);
        let ferroctl = |verb| {
            let mut command = bucket.command(&["--debug", "backup", verb]);
            command.env("AWS_SESSION_TOKEN", TOKEN);
            command
        };
        let mut cluster = Cluster::new(program.clone(), &folder.join("source"), 1)?;
        for variable in ["AWS_SECRET_ACCESS_KEY", "AWS_ACCESS_KEY_ID"] {
            cluster.configure(|_, setup| setup.program(program.clone().variable(variable, WRONG)));
            cluster.restart(0).await?;
            let denied = r#"ferrod_backup_error{cause="denied"}"#;
            wait_for_metric(&cluster, denied, |is_set| is_set == 1.0).await?;
            cluster.put(0, variable, "value").await?;
            cluster.wait_for_log(0, "check the credentials").await?;
            cluster.stop(0).await?;

            let mut list = ferroctl("list");
            list.env(variable, WRONG);
            let refused = run(list).await?;
            refuses(&refused, &["check the credentials"])?;
            check_no_secret(&text(&refused))?;
        }
        cluster.configure(|_, setup| setup.program(program.clone()));
        cluster.restart(0).await?;
        let (_, data) = settle(&cluster).await?;
        cluster.stop(0).await?;
        check_no_secret(&cluster.setup(0).log())?;
        let verified = run(ferroctl("verify")).await?;
        ensure!(verified.status.success(), "{}", text(&verified));
        check_no_secret(&text(&verified))?;
        programs.check_restore(&bucket, folder, &[], &data).await
    })
}

/// The programs have no credentials, and a port of this test stands for the cloud's metadata service.
///
/// # Errors
/// If one of them runs, or connects to that port or to the bucket.
pub fn those_of_the_machine_are_not_asked_for(programs: Programs) -> Result<()> {
    run_test(async |folder| {
        let bucket = programs.bucket(Storage::S3, folder)?;
        let metadata = TcpListener::bind("127.0.0.1:0")?;
        metadata.set_nonblocking(true)?;
        let metadata_url = format!("http://{}", metadata.local_addr()?);
        let member = Setup::new(bucket.program(Program::new(programs.ferrod)), folder)?;
        for mut command in [member.command(), bucket.command(&["backup", "list"])] {
            // No inherited variable may name another source of credentials.
            command
                .env_clear()
                .env("AWS_ENDPOINT_URL", bucket.s3()?.endpoint())
                .env("AWS_METADATA_ENDPOINT", &metadata_url);
            refuses(&run(command).await?, &["no credentials for the bucket"])?;
        }
        let accepted = metadata.accept().map(drop).map_err(|error| error.kind());
        ensure!(accepted == Err(ErrorKind::WouldBlock), "it was asked");
        ensure!(bucket.s3()?.requests() == Requests::default());
        Ok(())
    })
}

async fn run(mut command: Command) -> Result<Output> {
    tokio::task::spawn_blocking(move || ends(&mut command)).await?
}

fn check_no_secret(text: &str) -> Result<()> {
    for secret in [ACCESS_KEY, SECRET_KEY, TOKEN, WRONG, KEY] {
        let line = text.lines().find(|line| line.contains(secret));
        ensure!(line.is_none(), "{secret} is in {line:?}");
    }
    Ok(())
}
