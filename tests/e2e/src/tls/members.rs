//! Members that speak TLS with each other, and callers that are no members.

use std::path::Path;

use anyhow::{Context, Result, anyhow, ensure};
use ferrod_harness::certificates::{Certificates, connect, issue, new_ca, replace, replace_pair};
use ferrod_harness::clock::poll;
use ferrod_harness::pages;
use ferrod_harness::{Cluster, PATIENCE, Program, Setup, run_test};
use ferrod_tls::KeyPair;
use ferrod_tls::sets::{Ca, Files, Purpose};

use super::page;

/// Three members whose connections all use TLS. Strangers cannot call them, whatever certificate
/// they have. The members get certificates of a new CA while they run, each of them is lost once,
/// and one with certificates of another CA is kept out.
///
/// # Errors
/// If a write is lost, or a stranger is accepted.
pub fn between_members(ferrod: &Path) -> Result<()> {
    let clients = Certificates::new()?;
    run_test(async |folder| {
        let ca = new_ca("peer-ca")?;
        let ca_file = folder.join("peer-ca.pem");
        std::fs::write(&ca_file, ca.pem())?;
        let pair = issue(&ca, Purpose::Both, 1, folder, "etcd")?;
        let KeyPair { cert, key } = &clients.files.server;
        let mut program = Program::new(ferrod)
            .clients_over_tls()
            .peers_over_tls()
            .flag(format!("--cert-file={}", cert.display()))
            .flag(format!("--key-file={}", key.display()))
            .flag(format!("--trusted-ca-file={}", clients.files.ca.display()))
            .flag("--peer-cert-allowed-cn=etcd");
        for flag in certificate_flags(&ca_file, &pair) {
            program = program.flag(flag);
        }
        let mut cluster = Cluster::start(program, folder, 3).await?;
        write(&cluster, 0, &clients.files).await?;
        strangers(cluster.setup(0), &ca, &ca_file, &pair, &clients.files).await?;

        let next = new_ca("peer-ca-2")?;
        replace(&ca_file, (ca.pem() + &next.pem()).as_bytes())?;
        replace_pair(&next, Purpose::Both, 4, folder, "etcd")?;
        replace(&ca_file, next.pem().as_bytes())?;
        for member in cluster.members() {
            cluster.kill(member)?;
            write(&cluster, cluster.other_than(member), &clients.files).await?;
            cluster.restart(member).await?;
            write(&cluster, member, &clients.files).await?;
        }

        let other = new_ca("other-ca")?;
        let other_file = folder.join("other-ca.pem");
        std::fs::write(&other_file, other.pem())?;
        let other = issue(&other, Purpose::Both, 5, &folder.join("m3"), "etcd")?;
        cluster.kill(2)?;
        cluster.configure(|member, setup| match member {
            2 => certificate_flags(&other_file, &other)
                .into_iter()
                .fold(setup, Setup::flag),
            _ => setup,
        });
        cluster.spawn(2)?;
        cluster.wait_for_log(0, "other-ca").await?;
        write(&cluster, 0, &clients.files).await
    })
}

pub(super) fn certificate_flags(ca: &Path, KeyPair { cert, key }: &KeyPair) -> [String; 3] {
    [
        format!("--peer-trusted-ca-file={}", ca.display()),
        format!("--peer-cert-file={}", cert.display()),
        format!("--peer-key-file={}", key.display()),
    ]
}

/// Writes at a member as soon as there is a leader.
async fn write(cluster: &Cluster, member: usize, files: &Files) -> Result<()> {
    let endpoint = cluster.setup(member).endpoint();
    let written = poll(PATIENCE, async || {
        let client = connect(&endpoint, &files.ca, Some(files.client.clone())).await;
        client.ok()?.put("key", "value").await.ok()
    });
    let log = || format!("member {member} takes no writes\n{}", cluster.log_tail(8));
    written.await.map(drop).with_context(log)
}

/// Only a member can call the port for members. All others are refused, and the log says why.
async fn strangers(
    setup: &Setup,
    ca: &Ca,
    ca_file: &Path,
    member: &KeyPair,
    clients: &Files,
) -> Result<()> {
    let folder = ca_file.parent().context("a file is in a folder")?;
    let ask = |pair: Option<&KeyPair>| page(setup.peer_port(), "/members", ca_file, pair);
    ask(Some(member))?;
    let other_name = issue(ca, Purpose::Both, 2, folder, "stranger")?;
    let elsewhere = ca.issue("etcd", Purpose::Both, |params| {
        // Only the last host, which is `::1`.
        params.subject_alt_names = params.subject_alt_names.split_off(2);
    });
    let elsewhere = elsewhere.and_then(|issued| issued.write(folder, "elsewhere"));
    let elsewhere = elsewhere.map_err(|error| anyhow!(error))?;
    for (pair, reason) in [
        (None, "didn't provide a certificate"),
        (Some(&clients.client), "not among the trusted CAs"),
        (Some(&other_name), "is not allowed"),
        (Some(&elsewhere), "lists the member's address"),
    ] {
        refused(setup, reason, async || ask(pair).is_ok()).await?;
    }
    let plain = format!("http://127.0.0.1:{}", setup.peer_port());
    let ask_plainly = async || pages::get(&plain, "/members").await.is_ok();
    refused(setup, "does not speak TLS", ask_plainly).await
}

/// Asks until the log has the reason of the refusal, because only one refusal per second is logged.
pub(super) async fn refused(
    setup: &Setup,
    reason: &str,
    ask: impl AsyncFn() -> bool,
) -> Result<()> {
    let logged = poll(PATIENCE, async || match ask().await {
        true => Some(false),
        false => setup.log().contains(reason).then_some(true),
    });
    let logged = logged.await;
    ensure!(
        logged == Some(true),
        "{reason:?}: {logged:?}\n{}",
        setup.log_tail(8)
    );
    Ok(())
}

/// Members encrypt their connections with certificates that they have made themselves.
///
/// # Errors
/// When they do not find each other.
pub fn made_by_members(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(ferrod)
            .peers_over_tls()
            .flag("--peer-auto-tls")
            // No CA has signed these certificates, so the flag has no effect.
            .flag("--peer-client-cert-auth");
        let cluster = Cluster::start(program, folder, 2).await?;
        cluster.put(0, "key", "value").await?;
        let found = cluster.get(1, "key").await?;
        ensure!(found.is_some_and(|value| value == "value"), "another value");
        Ok(())
    })
}
