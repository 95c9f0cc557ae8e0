//! What ferrod, etcd, ferroctl and etcdctl say to certificates of all origins.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, anyhow, ensure};
use clap::Args;
use ferrod_harness::binaries;
use ferrod_harness::certificates::new_ca;
use ferrod_tls::KeyPair;
use ferrod_tls::sets::{Ca, Files, Purpose, Set, make};

use super::{setup, silent};

/// Options of the suite.
#[derive(Debug, Clone, Default, Args)]
pub struct Options {
    /// Only write the certificates to this folder
    #[arg(long)]
    pub write: Option<PathBuf>,
    /// Only let so many clients connect and say nothing, while others write
    #[arg(long)]
    pub silent: Option<usize>,
    /// Be these clients, of this server
    #[arg(long, hide = true, requires = "silent_from")]
    pub silent_to: Option<SocketAddr>,
    /// The address from which they connect
    #[arg(long, hide = true)]
    pub silent_from: Option<IpAddr>,
}

/// The certificate of a client, and whether a server must accept it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Identity {
    Known,
    Anonymous,
    SelfMade,
    OtherCa,
    Expired,
    NotYetValid,
    Revoked,
    ForServers,
}

const IDENTITIES: [(Identity, bool); 8] = [
    (Identity::Known, true),
    (Identity::Anonymous, false),
    (Identity::SelfMade, false),
    (Identity::OtherCa, false),
    (Identity::Expired, false),
    (Identity::NotYetValid, false),
    (Identity::Revoked, false),
    (Identity::ForServers, false),
];

/// Uses each set with both servers and both clients, and then each identity.
///
/// # Errors
/// When one of them does not do what etcd does.
pub fn run(options: &Options) -> Result<()> {
    if let Some(folder) = &options.write {
        for set in Set::ALL {
            let folder = folder.join(format!("{set:?}").to_lowercase());
            make(set, &folder).map_err(|error| anyhow!(error))?;
            println!("{}", folder.display());
        }
        return Ok(());
    }
    if let Some(connections) = options.silent {
        if let Some((server, from)) = options.silent_to.zip(options.silent_from) {
            return silent::stay_silent(server, from, connections);
        }
        silent::crowd(connections)?;
        println!("clients wrote beside {connections} silent connections");
        return Ok(());
    }
    let servers = [binaries::ferrod()?, binaries::etcd("etcd")?];
    let clients = [binaries::ferroctl()?, binaries::etcd("etcdctl")?];
    for set in Set::ALL {
        for server in &servers {
            let folder = tempfile::tempdir()?;
            let files = make(set, &folder.path().join("tls")).map_err(|error| anyhow!(error))?;
            let setup = setup(server, folder.path(), &files)?;
            let member = setup.start().with_context(|| format!("{set:?}"))?;
            for client in &clients {
                let put = put(
                    client,
                    &setup.endpoint(),
                    &files.ca,
                    Some(&files.client),
                    true,
                );
                put.with_context(|| format!("{set:?}, {}, {}", name(server), name(client)))?;
            }
            member.kill()?;
        }
        println!("{set:?}: accepted by both servers and both clients");
    }
    for server in &servers {
        identities(server, &clients)?;
    }
    Ok(())
}

fn name(program: &Path) -> String {
    let name = program.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

fn identities(server: &Path, clients: &[PathBuf]) -> Result<()> {
    let certificates = super::Certificates::new()?;
    let (folder, files) = (certificates.folder.path(), &certificates.files);
    let revoked = certificates
        .ca
        .revoke(&[7])
        .map_err(|error| anyhow!(error))?;
    let crl_file = folder.join("crl.der");
    std::fs::write(&crl_file, revoked)?;
    let setup = setup(server, folder, files)?;
    let setup = setup.flag(format!("--client-crl-file={}", crl_file.display()));
    let member = setup.start()?;
    for (identity, is_accepted) in IDENTITIES {
        let pair = certificate(identity, &certificates.ca, files, folder);
        let pair = pair.map_err(|error| anyhow!(error))?;
        for client in clients {
            let outcome = put(
                client,
                &setup.endpoint(),
                &files.ca,
                pair.as_ref(),
                is_accepted,
            );
            let what = || format!("{identity:?}, {}, {}", name(server), name(client));
            ensure!(outcome.is_ok() == is_accepted, "{}: {outcome:?}", what());
        }
    }
    println!(
        "{}: refuses all certificates that it must refuse",
        name(server)
    );
    member.kill()
}

fn certificate(
    identity: Identity,
    ca: &Ca,
    files: &Files,
    folder: &Path,
) -> Result<Option<KeyPair>, Box<dyn std::error::Error + Send + Sync>> {
    let issued = match identity {
        Identity::Known => return Ok(Some(files.client.clone())),
        Identity::Anonymous => return Ok(None),
        Identity::SelfMade => {
            let files = make(Set::SelfSigned, &folder.join("self-made"))?;
            return Ok(Some(files.client));
        }
        Identity::OtherCa => new_ca("other")?.issue("root", Purpose::Client, |_| {})?,
        Identity::Expired => ca.issue("root", Purpose::Client, |params| {
            params.not_after = params.not_before;
        })?,
        Identity::NotYetValid => ca.issue("root", Purpose::Client, |params| {
            params.not_before = params.not_after;
        })?,
        Identity::Revoked => ca.issue("root", Purpose::Client, |params| {
            params.serial_number = Some(7_u64.into());
        })?,
        Identity::ForServers => ca.issue("root", Purpose::Server, |_| {})?,
    };
    issued.write(folder, "identity").map(Some)
}

/// Writes a key through the command line.
fn put(
    client: &Path,
    endpoint: &str,
    ca: &Path,
    pair: Option<&KeyPair>,
    is_accepted: bool,
) -> Result<()> {
    // A client that is refused tries again until its time is over.
    let timeout = if is_accepted { "60s" } else { "2s" };
    let mut command = Command::new(client);
    command
        .arg(format!("--endpoints={endpoint}"))
        .arg(format!("--cacert={}", ca.display()))
        .args(["--command-timeout", timeout, "put", "key", "value"]);
    if let Some(KeyPair { cert, key }) = pair {
        command.arg(format!("--cert={}", cert.display()));
        command.arg(format!("--key={}", key.display()));
    }
    let ended = command.output()?;
    let text = String::from_utf8_lossy(&ended.stderr);
    ensure!(ended.status.success(), "{text}");
    Ok(())
}
