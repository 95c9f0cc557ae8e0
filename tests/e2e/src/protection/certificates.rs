//! Flags that restrict who may finish a TLS handshake.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, anyhow, ensure};
use ferrod_harness::users::{Admin, password_of};
use ferrod_harness::{Client, PATIENCE, Program, Setup, free_port, run_test};
use ferrod_tls::sets::{Ca, Purpose};
use ferrod_tls::{ClientOptions, ClientTls, KeyPair, Protocol, Version};

use Caller::{Anonymous, Elsewhere, Good, OtherCa, OtherName, OtherSuite, Revoked, Tls12, Tls13};

const SUITE: &str = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256";
const OTHER_SUITE: &str = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384";
const REVOKED_SERIAL: u64 = 7;

/// How a caller differs from one that every case admits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Caller {
    Good,
    Anonymous,
    OtherCa,
    Revoked,
    OtherName,
    /// Its certificate is for its address, but not for `localhost`.
    Elsewhere,
    Tls12,
    Tls13,
    OtherSuite,
}

const CALLERS: [Caller; 9] = [
    Good, Anonymous, OtherCa, Revoked, OtherName, Elsewhere, Tls12, Tls13, OtherSuite,
];

/// Flags, and the callers that they keep out. All others are admitted.
pub(super) struct Case {
    /// `CA` and `CRL` stand for files.
    pub(super) flags: &'static [&'static str],
    of_clients: &'static [Caller],
    of_peers: &'static [Caller],
}

const fn case(
    flags: &'static [&'static str],
    of_clients: &'static [Caller],
    of_peers: &'static [Caller],
) -> Case {
    Case {
        flags,
        of_clients,
        of_peers,
    }
}

#[rustfmt::skip] // One row, one case.
pub(super) const CASES: &[Case] = &[
    case(&["--trusted-ca-file=CA"], &[Anonymous, OtherCa], &[]),
    // With the CAs of the system.
    case(&["--client-cert-auth"], &[Anonymous, OtherCa], &[]),
    case(&["--client-crl-file=CRL", "--trusted-ca-file=CA"], &[Anonymous, OtherCa, Revoked], &[]),
    case(&["--client-cert-allowed-hostname=localhost", "--trusted-ca-file=CA"], &[Anonymous, OtherCa, Elsewhere], &[]),
    case(&["--peer-trusted-ca-file=CA"], &[], &[Anonymous, OtherCa]),
    case(&["--peer-client-cert-auth"], &[], &[Anonymous, OtherCa]),
    case(&["--peer-crl-file=CRL", "--peer-trusted-ca-file=CA"], &[], &[Anonymous, OtherCa, Revoked]),
    case(&["--peer-cert-allowed-cn=good", "--peer-trusted-ca-file=CA"], &[], &[Anonymous, OtherCa, OtherName]),
    case(&["--peer-cert-allowed-hostname=localhost", "--peer-trusted-ca-file=CA"], &[], &[Anonymous, OtherCa, Elsewhere]),
    case(&["--tls-min-version=TLS1.3"], &[Tls12, OtherSuite], &[Tls12, OtherSuite]),
    case(&["--tls-max-version=TLS1.2"], &[Tls13], &[Tls13]),
    case(&["--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"], &[OtherSuite], &[OtherSuite]),
];

/// The certificates of a member and of all callers.
struct Files {
    ca: PathBuf,
    crl: PathBuf,
    good: KeyPair,
    others: [(Caller, KeyPair); 4],
}

impl Files {
    fn new(folder: &Path) -> Result<Files> {
        Files::write(folder).map_err(|error| anyhow!(error))
    }

    fn write(folder: &Path) -> Result<Files, Box<dyn std::error::Error + Send + Sync>> {
        let (ca, other_ca) = (Ca::new("ca")?, Ca::new("other-ca")?);
        let revoked = ca.issue("good", Purpose::Both, |params| {
            params.serial_number = Some(REVOKED_SERIAL.into());
        })?;
        let elsewhere = ca.issue("good", Purpose::Both, |params| {
            params.subject_alt_names.remove(0);
        })?;
        let issue =
            |ca: &Ca, name, file| ca.issue(name, Purpose::Both, |_| {})?.write(folder, file);
        let files = Files {
            ca: folder.join("ca.pem"),
            crl: folder.join("crl.der"),
            good: issue(&ca, "good", "good")?,
            others: [
                (OtherCa, issue(&other_ca, "good", "other-ca")?),
                (OtherName, issue(&ca, "root", "other-name")?),
                (Revoked, revoked.write(folder, "revoked")?),
                (Elsewhere, elsewhere.write(folder, "elsewhere")?),
            ],
        };
        std::fs::write(&files.ca, ca.pem())?;
        std::fs::write(&files.crl, ca.revoke(&[REVOKED_SERIAL])?)?;
        Ok(files)
    }

    /// A member with TLS for clients and peers, and with these flags.
    fn setup(&self, program: &Path, folder: &Path, flags: &[&str]) -> Result<Setup> {
        let [ca, crl, cert, key] =
            [&self.ca, &self.crl, &self.good.cert, &self.good.key].map(|path| path.display());
        let mut program = Program::new(program)
            .clients_over_tls()
            .peers_over_tls()
            .variable("SSL_CERT_FILE", ca.to_string());
        for side in ["", "peer-"] {
            program = program
                .flag(format!("--{side}cert-file={cert}"))
                .flag(format!("--{side}key-file={key}"));
        }
        for flag in flags {
            program = program.flag(match flag.split_once('=') {
                Some((name, "CA")) => format!("{name}={ca}"),
                Some((name, "CRL")) => format!("{name}={crl}"),
                _ => (*flag).to_owned(),
            });
        }
        Setup::new(program, folder)
    }

    /// Sends a request over HTTP/1, and returns what arrives: nothing if the handshake fails.
    fn ask(
        &self,
        caller: Caller,
        port: u16,
        line: &str,
        headers: &str,
        body: &str,
    ) -> Result<String> {
        let other = self.others.iter().find(|other| other.0 == caller);
        let pair = other.map_or(&self.good, |other| &other.1);
        let protocol = Protocol {
            min: if caller == Tls13 {
                Version::Tls13
            } else {
                Version::Tls12
            },
            max: if matches!(caller, Tls12 | OtherSuite) {
                Version::Tls12
            } else {
                Version::Tls13
            },
            cipher_suites: vec![
                if caller == OtherSuite {
                    OTHER_SUITE
                } else {
                    SUITE
                }
                .to_owned(),
            ],
        };
        let tls = ClientTls::new(ClientOptions {
            trusted_ca_file: Some(self.ca.clone()),
            certificate: (caller != Anonymous).then(|| pair.clone()),
            protocol,
            ..ClientOptions::default()
        })?;
        let mut config = (*tls.config()).clone();
        config.alpn_protocols.clear();
        let connection =
            rustls::ClientConnection::new(Arc::new(config), tls.server_name("localhost")?)?;
        let socket = TcpStream::connect(("127.0.0.1", port))?;
        socket.set_read_timeout(Some(PATIENCE))?;
        socket.set_nodelay(true)?;
        let mut stream = rustls::StreamOwned::new(connection, socket);
        let len = body.len();
        let request = format!(
            "{line} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n{headers}content-length: {len}\r\n\r\n{body}"
        );
        let mut response = String::new();
        let _refused = stream
            .write_all(request.as_bytes())
            .and_then(|()| stream.read_to_string(&mut response));
        Ok(response)
    }
}

/// With each case, each caller tries the ports for gRPC, for pages, for metrics and for members.
///
/// # Errors
/// If one is admitted who must not be, or the reverse.
pub fn tls_flags(program: &Path) -> Result<()> {
    run_test(async |folder| {
        let files = Files::new(folder)?;
        for (number, case) in CASES.iter().enumerate() {
            let (pages, metrics) = (free_port()?, free_port()?);
            let setup = files
                .setup(program, &folder.join(number.to_string()), case.flags)?
                .flag(format!(
                    "--listen-client-http-urls=https://127.0.0.1:{pages}"
                ))
                .flag(format!("--listen-metrics-urls=https://127.0.0.1:{metrics}"));
            let _member = setup.start()?;
            for (name, port, refused) in [
                ("gRPC", setup.client_port(), case.of_clients),
                ("pages", pages, case.of_clients),
                ("metrics", metrics, case.of_clients),
                ("members", setup.peer_port(), case.of_peers),
            ] {
                for caller in CALLERS {
                    let response = files.ask(caller, port, "GET /version", "", "")?;
                    ensure!(
                        response.is_empty() == refused.contains(&caller),
                        "with {:?}, the port for {name} answers {caller:?}: {response:?}",
                        case.flags
                    );
                }
            }
        }
        Ok(())
    })
}

/// A flag that restricts certificates, without the one that demands them.
///
/// # Errors
/// If the member starts, or does not name the flag.
pub fn restrictions_without_effect(program: &Path) -> Result<()> {
    run_test(async |folder| {
        let files = Files::new(folder)?;
        for case in CASES.iter().filter(|case| case.flags.len() > 1) {
            let flag = case.flags[0].split('=').next().unwrap_or_default();
            let setup = files.setup(program, folder, &case.flags[..1])?;
            let refused = setup
                .start()
                .err()
                .with_context(|| format!("it starts with {flag}"))?;
            ensure!(
                setup
                    .log()
                    .contains(&format!("{flag} would have no effect")),
                "{refused:#}"
            );
        }
        Ok(())
    })
}

/// A client whose certificate has the common name `root` logs in and uses its token over HTTP. Without
/// one it has no rights.
///
/// # Errors
/// If it is locked out, or let in.
pub fn common_names_give_no_rights(program: &Path) -> Result<()> {
    run_test(async |folder| {
        let files = Files::new(folder)?;
        let flags = [
            "--client-cert-auth",
            "--trusted-ca-file=CA",
            "--bcrypt-cost=4",
        ];
        let setup = files.setup(program, folder, &flags)?;
        let plain = format!("http://127.0.0.1:{}", free_port()?);
        let urls = format!("--listen-client-urls={},{plain}", setup.endpoint());
        let member = setup.flag(urls).start()?;
        Admin::enable(Client::connect(&plain).await?).await?;
        let port = member.setup().client_port();
        let login = format!(r#"{{"name":"root","password":"{}"}}"#, password_of("root"));
        let response = files.ask(OtherName, port, "POST /v3/auth/authenticate", "", &login)?;
        let token = response
            .split(r#""token":""#)
            .nth(1)
            .and_then(|rest| rest.split('"').next());
        let token = format!("authorization: {}\r\n", token.context(response.clone())?);
        for (line, body, refusal) in [
            ("POST /v3/kv/put", r#"{"key":"YQ=="}"#, "HTTP/1.1 400"),
            ("POST /v3/lock/lock", r#"{"name":"YQ=="}"#, "HTTP/1.1 500"),
            ("PUT /v2/keys/b", "", "HTTP/1.1 401"),
            ("PUT /kv/c", "", "HTTP/1.1 401"),
        ] {
            let response = files.ask(OtherName, port, line, "", body)?;
            ensure!(response.starts_with(refusal), "{line}: {response}");
            let response = files.ask(OtherName, port, line, &token, body)?;
            ensure!(response.starts_with("HTTP/1.1 20"), "{line}: {response}");
        }
        Ok(())
    })
}
