//! TLS and authentication for a play.
//!
//! The members then take clients on another port. On the usual one, a relay adds TLS with the certificate
//! of `root`, so that the tools of the test need neither.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use anyhow::{Result, anyhow};
use ferrod_client::tls::{ClientOptions, ClientTls, KeyPair};
use ferrod_harness::Program;
use ferrod_harness::certificates::new_ca;
use ferrod_harness::users::password_of;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;

use super::script::Members;
use super::world::{CLIENT_PORT, address, host_name};

const TLS_PORT: u16 = 2381;
const CA_FILE: &str = "ca.pem";

/// The certificates, in the current directory.
pub(super) struct Security {
    pair: KeyPair,
    /// From a CA that nobody trusts.
    pub(super) wrong_pair: KeyPair,
}

impl Security {
    /// Also starts the relays.
    pub(super) async fn new(machines: Members) -> Result<Security> {
        let hosts = Vec::from_iter(
            machines
                .iter()
                .flat_map(|it| [host_name(it), address(it).to_string()]),
        );
        let hosts = Vec::from_iter(hosts.iter().map(String::as_str).chain(["127.0.0.1"]));
        let (ca, other) = (new_ca("ca")?, new_ca("other")?);
        fs::write(CA_FILE, ca.pem())?;
        let [pair, wrong_pair] = [(ca, "root"), (other, "wrong")].map(|(ca, name)| {
            let written = ca
                .issue_at(name, &hosts)
                .and_then(|it| it.write(Path::new("."), name));
            written.map_err(|error| anyhow!(error))
        });
        let (pair, wrong_pair) = (pair?, wrong_pair?);
        let tls = ClientTls::new(ClientOptions {
            trusted_ca_file: Some(CA_FILE.into()),
            certificate: Some(pair.clone()),
            ..ClientOptions::default()
        })?;
        for at in machines.iter().map(address) {
            let (listener, tls) = (TcpListener::bind((at, CLIENT_PORT)).await?, tls.clone());
            tokio::spawn(async move {
                while let Ok((plain, _)) = listener.accept().await {
                    tokio::spawn(relay(plain, at, tls.clone()));
                }
            });
        }
        Ok(Security { pair, wrong_pair })
    }

    pub(super) fn secure_member(&self, member: usize, program: Program) -> Program {
        let of_side = |side| {
            let demands = [
                format!("--{side}trusted-ca-file={CA_FILE}"),
                format!("--{side}client-cert-auth"),
            ];
            demands.into_iter().chain(pair_flags(side, &self.pair))
        };
        let urls =
            ["listen", "advertise"].map(|verb| format!("--{verb}-client-urls={}", url(member)));
        of_side("")
            .chain(of_side("peer-"))
            .chain(urls)
            .fold(program.peers_over_tls(), Program::flag)
    }

    pub(super) fn ferroctl_flags(&self) -> [String; 3] {
        let KeyPair { cert, key } = &self.pair;
        [
            format!("--cert={}", cert.display()),
            format!("--key={}", key.display()),
            format!("--cacert={CA_FILE}"),
        ]
    }

    /// Lets the Go program log in at these members.
    pub(super) fn secure_user(&self, user: &mut Command, members: Members) {
        user.env("SSL_CERT_FILE", CA_FILE)
            .args(&self.ferroctl_flags()[..2]);
        user.args(["-password", &password_of("root")])
            .args(members.iter().map(url));
    }
}

pub(super) fn pair_flags(side: &str, pair: &KeyPair) -> [String; 2] {
    [("cert", &pair.cert), ("key", &pair.key)]
        .map(|(kind, path)| format!("--{side}{kind}-file={}", path.display()))
}

fn url(member: usize) -> String {
    format!("https://{}:{TLS_PORT}", address(member))
}

async fn relay(mut plain: TcpStream, to: Ipv4Addr, tls: ClientTls) -> Result<()> {
    let (mut first, mut config) = ([0; 3], Arc::unwrap_or_clone(tls.config()));
    plain.peek(&mut first).await?;
    config.alpn_protocols = vec![if &first == b"PRI" { "h2" } else { "http/1.1" }.into()];
    let member = TcpStream::connect((to, TLS_PORT)).await?;
    member.set_nodelay(true).and(plain.set_nodelay(true))?;
    let mut secure = TlsConnector::from(Arc::new(config))
        .connect(to.into(), member)
        .await?;
    tokio::io::copy_bidirectional(&mut plain, &mut secure).await?;
    Ok(())
}
