//! A user without rights has a certificate of X.509 version 1, as plain `openssl x509 -req` makes
//! it, and signs other certificates with its key.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use ferrod_harness::certificates::{Certificates, connect, issue};
use ferrod_harness::proxy::Proxy;
use ferrod_harness::{Program, Setup, block_on};
use ferrod_proto::etcdserverpb::AuthUserAddRequest;
use ferrod_tls::KeyPair;
use ferrod_tls::sets::{Files, Purpose};

use super::members::{certificate_flags, refused};
use super::{page, setup};

const REASON: &str = "it is not a CA";

/// Her certificate for `root` is refused by the client port, the peer port and the gRPC proxy, and
/// by a client whose server shows it.
///
/// # Errors
/// If one of them accepts it.
pub fn forged_certificates(ferrod: &Path) -> Result<()> {
    let Certificates { folder, ca, files } = Certificates::new()?;
    let folder = folder.path();
    let root = issue(&ca, Purpose::Both, 3, folder, "root")?;
    let user = ca.version_1("user").map_err(|error| anyhow!(error))?;
    let elsewhere = tempfile::tempdir()?;
    let forged = issue(&user, Purpose::Both, 4, elsewhere.path(), "root")?;
    let own = user.into_issued().write(folder, "user");
    let own = own.map_err(|error| anyhow!(error))?;

    let data = tempfile::tempdir()?;
    at_client_port(ferrod, data.path(), &files, [&root, &own, &forged])?;
    let data = tempfile::tempdir()?;
    at_peer_port_and_proxy(ferrod, data.path(), &files, [&root, &forged])?;
    let false_server = Files {
        server: forged,
        ..files
    };
    let setup = setup(ferrod, elsewhere.path(), &false_server)?;
    let member = setup.start()?;
    let asked = page(
        setup.client_port(),
        "/health",
        &false_server.ca,
        Some(&root),
    );
    let error = asked.unwrap_or_else(|error| error.to_string());
    ensure!(error.contains("NotCa"), "a false server: {error}");
    member.stop()?;
    Ok(())
}

fn at_client_port(
    ferrod: &Path,
    data: &Path,
    files: &Files,
    [root, own, forged]: [&KeyPair; 3],
) -> Result<()> {
    let setup = setup(ferrod, data, files)?.flag("--client-cert-auth");
    let member = setup.start()?;
    block_on(async {
        let endpoint = setup.endpoint();
        let client = async |pair: &KeyPair| connect(&endpoint, &files.ca, Some(pair.clone())).await;
        let root = client(root).await?;
        for name in ["root", "user"] {
            let request = AuthUserAddRequest {
                name: name.to_owned(),
                password: "password".to_owned(),
                ..AuthUserAddRequest::default()
            };
            root.user_add(request).await?;
        }
        root.role_add("root").await?;
        root.user_grant_role("root", "root").await?;
        root.auth_enable().await?;
        root.put("key", "value").await?;
        let denied = client(own).await?.put("key", "hers").await;
        let denied = denied.map_or_else(|error| error.to_string(), |_| "written".to_owned());
        ensure!(denied.contains("permission denied"), "as herself: {denied}");
        let forged = client(forged).await?;
        let forged = forged.with_call_timeout(Some(Duration::from_secs(2)));
        refused(&setup, REASON, async || {
            forged.put("key", "hers").await.is_ok()
        })
        .await
    })?;
    member.stop()?;
    Ok(())
}

fn at_peer_port_and_proxy(
    ferrod: &Path,
    data: &Path,
    files: &Files,
    [root, forged]: [&KeyPair; 2],
) -> Result<()> {
    let program = Program::new(ferrod)
        .peers_over_tls()
        .flag("--peer-cert-allowed-cn=root");
    let flags = certificate_flags(&files.ca, root).into_iter();
    let setup = Setup::new(flags.fold(program, Program::flag), data)?;
    let member = setup.start()?;
    let ask = |port, path, pair| page(port, path, &files.ca, Some(pair));
    ask(setup.peer_port(), "/members", root)?;
    let is_heard = async || ask(setup.peer_port(), "/members", forged).is_ok();
    block_on(refused(&setup, REASON, is_heard))?;

    let flags = [
        format!("--cert-file={}", files.server.cert.display()),
        format!("--key-file={}", files.server.key.display()),
        format!("--trusted-ca-file={}", files.ca.display()),
    ];
    let flags = flags.each_ref().map(String::as_str);
    let proxy = Proxy::start(ferrod, "grpc-proxy", &[setup.endpoint()], &flags)?;
    ask(proxy.port()?, "/metrics", root)?;
    let is_heard = ask(proxy.port()?, "/metrics", forged).is_ok();
    ensure!(!is_heard, "the proxy accepts the forged certificate");
    member.stop()?;
    Ok(())
}
