//! Each flag of the proxies that restricts access has its effect on every address, or the start is
//! refused. `confined.rs` has the effect of `--namespace`.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, anyhow, bail, ensure};
use ferrod_harness::certificates::connect;
use ferrod_harness::proxy::Proxy;
use ferrod_harness::{PATIENCE, Program, Setup, block_on, free_port};
use ferrod_tls::sets::{Ca, Purpose};
use ferrod_tls::{ClientOptions, ClientTls, KeyPair, Protocol, Version, describe_chain};

const AES_128: &str = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256";
const AES_256: &str = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384";
const NO_CERTIFICATE: &str = "KeyFile and CertFile are not presented";

/// A page that needs no member.
const OWN_PAGE: &str = "/proxy/metrics";

/// Flags that could have no effect end both programs.
///
/// # Errors
/// When one starts nevertheless.
pub fn refuses_useless_settings(ferrod: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let files = Files::new(folder.path())?;
    let (ca, crl) = (files.ca.display(), files.crl.display());
    let (tls, [cert, key]) = (files.server_flags().join(" "), files.nameless_flags());
    let (listen, other) = (free_port()?, free_port()?);
    let member = format!("127.0.0.1:{other}");
    let of_grpc_proxy = [
        (format!("--trusted-ca-file={ca}"), NO_CERTIFICATE),
        ("--tls-min-version=TLS1.3".to_owned(), NO_CERTIFICATE),
        ("--tls-max-version=TLS1.2".to_owned(), NO_CERTIFICATE),
        (format!("--listen-cipher-suites={AES_128}"), NO_CERTIFICATE),
        (
            format!("--metrics-addr=https://127.0.0.1:{}", free_port()?),
            NO_CERTIFICATE,
        ),
        (
            "--tls-min-version=TLS1.4".to_owned(),
            "unexpected TLS version",
        ),
        (format!("--cert-file={ca}"), "must both be present"),
        (format!("--key-file={ca}"), "must both be present"),
        (
            format!("--client-crl-file={crl}"),
            "needs --trusted-ca-file",
        ),
        (
            format!("{tls} --client-crl-file={crl}"),
            "needs --trusted-ca-file",
        ),
        (
            format!("{tls} --tls-min-version=TLS1.3 --tls-max-version=TLS1.2"),
            "greater than max",
        ),
        (
            format!("{tls} --tls-min-version=TLS1.3 --listen-cipher-suites={AES_128}"),
            "only TLS1.3",
        ),
        (
            format!("--endpoints=http://{member} --cacert={ca}"),
            "write https",
        ),
        (
            format!("--endpoints=http://{member} {cert} {key}"),
            "write https",
        ),
        (
            format!("--endpoints=http://{member},https://{member}"),
            "write https",
        ),
    ];
    let of_gateway = (format!("--trusted-ca-file={ca}"), "needs --discovery-srv");
    let cases = of_grpc_proxy.into_iter().map(|case| ("grpc-proxy", case));
    for (program, (flags, reason)) in cases.chain([("gateway", of_gateway)]) {
        let line = format!("--listen-addr=127.0.0.1:{listen} {flags} --endpoints={member}");
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let said = Proxy::refusal(ferrod, program, &words).with_context(|| flags.clone())?;
        ensure!(said.contains(reason), "{program} {flags}: {said}");
    }
    Ok(())
}

/// The flags for TLS count on the address for clients and on that for metrics, and towards members.
///
/// # Errors
/// When a stranger is served, or a member is trusted that should not be.
pub fn applies_its_settings(ferrod: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let files = Files::new(folder.path())?;
    let program = Program::new(ferrod).clients_over_tls();
    let program = files
        .server_flags()
        .into_iter()
        .fold(program, Program::flag);
    let program = program.flag(format!("--trusted-ca-file={}", files.ca.display()));
    let member = Setup::new(program, folder.path())?.start()?;
    let proxies = Proxies {
        ferrod,
        member: member.setup().endpoint(),
        files: &files,
    };
    proxies.certificates().context("certificates")?;
    proxies.protocols().context("protocols")?;
    proxies.plain_metrics().context("metrics without TLS")?;
    proxies.members().context("members")
}

/// Starts proxies for one member.
struct Proxies<'p> {
    ferrod: &'p Path,
    member: String,
    files: &'p Files,
}

impl Proxies<'_> {
    fn start(&self, flags: &[String]) -> Result<Proxy> {
        let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
        let members = std::slice::from_ref(&self.member);
        Proxy::start(self.ferrod, "grpc-proxy", members, &flags)
    }

    /// Starts one with a certificate. Returns its ports for clients and for metrics.
    fn start_secure(&self, metrics_scheme: &str, flags: &str) -> Result<(Proxy, [u16; 2])> {
        let metrics = free_port()?;
        let mut all = vec![
            format!("--metrics-addr={metrics_scheme}://127.0.0.1:{metrics}"),
            format!("--cacert={}", self.files.ca.display()),
        ];
        all.extend(self.files.server_flags());
        all.extend(self.files.nameless_flags());
        all.extend(flags.split_whitespace().map(str::to_owned));
        let proxy = self.start(&all)?;
        let ports = [proxy.port()?, metrics];
        // When the proxy answers, it has bound both.
        page(ports[0], Some(self.files.caller()), OWN_PAGE).ok();
        Ok((proxy, ports))
    }

    fn certificates(&self) -> Result<()> {
        let Files { ca, crl, .. } = self.files;
        let (ca_name, crl) = (ca.display(), crl.display());
        let flags = format!("--trusted-ca-file={ca_name} --client-crl-file={crl}");
        let (proxy, ports) = self.start_secure("https", &flags)?;
        for port in ports {
            served(port, Some(self.files.caller()))?;
            refused(port, None)?;
            for certificate in [None, Some(&self.files.revoked), Some(&self.files.stranger)] {
                let caller = ClientOptions {
                    certificate: certificate.cloned(),
                    ..self.files.caller()
                };
                refused(port, Some(caller))?;
            }
        }
        block_on(async {
            let put = async |port: u16| {
                let client = Some(self.files.client.clone());
                let client = connect(&format!("https://127.0.0.1:{port}"), ca, client).await?;
                anyhow::Ok(client.put("key", "value").await?)
            };
            put(ports[0]).await?;
            ensure!(
                put(ports[1]).await.is_err(),
                "a call on the address for metrics"
            );
            ensure!(
                !takes_plain_call(&proxy.endpoint()).await,
                "a call without TLS"
            );
            Ok(())
        })
    }

    fn protocols(&self) -> Result<()> {
        let only = |version, suite: Option<&str>| ClientOptions {
            protocol: Protocol {
                min: version,
                max: version,
                cipher_suites: suite.into_iter().map(str::to_owned).collect(),
            },
            ..self.files.caller()
        };
        let (_proxy, ports) = self.start_secure("https", "--tls-min-version=TLS1.3")?;
        for port in ports {
            served(port, Some(only(Version::Tls13, None)))?;
            refused(port, Some(only(Version::Tls12, None)))?;
        }
        let flags = format!("--tls-max-version=TLS1.2 --listen-cipher-suites={AES_256}");
        let (_proxy, ports) = self.start_secure("https", &flags)?;
        for port in ports {
            served(port, Some(only(Version::Tls12, Some(AES_256))))?;
            refused(port, Some(only(Version::Tls12, Some(AES_128))))?;
            refused(port, Some(only(Version::Tls13, None)))?;
        }
        let data_dir = self.files.ca.with_file_name("proxy");
        let flags = [
            "--auto-tls".to_owned(),
            format!("--data-dir={}", data_dir.display()),
            format!("--trusted-ca-file={}", self.files.ca.display()),
            format!("--cacert={}", self.files.ca.display()),
        ];
        let proxy = self.start(&flags)?;
        let unchecked = |certificate| ClientOptions {
            skip_verification: true,
            certificate,
            ..ClientOptions::default()
        };
        served(
            proxy.port()?,
            Some(unchecked(Some(self.files.client.clone()))),
        )?;
        refused(proxy.port()?, Some(unchecked(None)))?;
        refused(proxy.port()?, None)
    }

    /// As in etcd, the scheme decides. Such an address serves no calls.
    fn plain_metrics(&self) -> Result<()> {
        let (_proxy, [clients, metrics]) = self.start_secure("http", "")?;
        served(metrics, None)?;
        refused(clients, None)?;
        let endpoint = format!("http://127.0.0.1:{metrics}");
        let is_taken = block_on(async { Ok(takes_plain_call(&endpoint).await) })?;
        ensure!(!is_taken, "a call on the address for metrics");
        Ok(())
    }

    /// Neither calls nor pages come from a member that is not trusted, or that does not trust.
    fn members(&self) -> Result<()> {
        let cacert = |ca: &Path| format!("--cacert={}", ca.display());
        let [cert, key] = self.files.nameless_flags();
        for (flags, reason) in [
            (
                vec![cacert(&self.files.other_ca), cert, key],
                "x509: certificate signed by unknown authority",
            ),
            (
                vec![cacert(&self.files.ca)],
                "remote error: tls: certificate required",
            ),
        ] {
            let proxy = self.start(&flags)?;
            let page = page(proxy.port()?, None, "/metrics")?;
            ensure!(
                page.starts_with("HTTP/1.1 500 ") && page.contains(reason),
                "{page}"
            );
            let is_taken = block_on(async { Ok(takes_plain_call(&proxy.endpoint()).await) })?;
            ensure!(!is_taken, "a call was passed on despite {reason}");
        }
        Ok(())
    }
}

async fn takes_plain_call(endpoint: &str) -> bool {
    match ferrod_harness::Client::connect(endpoint).await {
        Ok(client) => client.put("key", "value").await.is_ok(),
        Err(_) => false,
    }
}

fn served(port: u16, tls: Option<ClientOptions>) -> Result<()> {
    let page = page(port, tls.clone(), OWN_PAGE).with_context(|| format!("{tls:?}"))?;
    ensure!(page.starts_with("HTTP/1.1 200 "), "{tls:?}: {page}");
    Ok(())
}

fn refused(port: u16, tls: Option<ClientOptions>) -> Result<()> {
    match page(port, tls.clone(), OWN_PAGE) {
        Ok(page) if page.starts_with("HTTP/") => bail!("port {port} answers {tls:?}"),
        _ => Ok(()),
    }
}

/// The whole response, with its status line.
fn page(port: u16, tls: Option<ClientOptions>, path: &str) -> Result<String> {
    fn ask(mut stream: impl Read + Write, path: &str) -> Result<String> {
        let request = format!("GET {path} HTTP/1.1\r\nHost: proxy\r\nConnection: close\r\n\r\n");
        let mut page = Vec::new();
        let asked = stream.write_all(request.as_bytes());
        let read = asked.and_then(|()| stream.read_to_end(&mut page));
        if page.is_empty() {
            read.map_err(|error| anyhow!(describe_chain(&error)))?;
        }
        Ok(String::from_utf8_lossy(&page).into_owned())
    }
    let stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(PATIENCE))?;
    let Some(tls) = tls.map(ClientTls::new).transpose()? else {
        return ask(stream, path);
    };
    let mut config = (*tls.config()).clone();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    let connection =
        rustls::ClientConnection::new(Arc::new(config), tls.server_name("localhost")?)?;
    ask(rustls::StreamOwned::new(connection, stream), path)
}

struct Files {
    ca: PathBuf,
    other_ca: PathBuf,
    crl: PathBuf,
    server: KeyPair,
    /// Has no common name, so that the proxy can use it too.
    client: KeyPair,
    revoked: KeyPair,
    /// Of the other CA.
    stranger: KeyPair,
}

impl Files {
    fn new(folder: &Path) -> Result<Files> {
        const REVOKED: u64 = 3;
        let failed = |error| anyhow!("make certificates: {error}");
        let (ca, other) = (
            Ca::new("ca").map_err(failed)?,
            Ca::new("other").map_err(failed)?,
        );
        let issue = |ca: &Ca, name: &str, purpose, serial: u64| {
            let issued = ca.issue(name, purpose, |params| {
                params.serial_number = Some(serial.into());
            });
            let written = issued.and_then(|issued| issued.write(folder, &serial.to_string()));
            written.map_err(failed)
        };
        let write = |name: &str, bytes: &[u8]| {
            let path = folder.join(name);
            std::fs::write(&path, bytes).map(|()| path)
        };
        Ok(Files {
            ca: write("ca.pem", ca.pem().as_bytes())?,
            other_ca: write("other.pem", other.pem().as_bytes())?,
            crl: write("crl.der", &ca.revoke(&[REVOKED]).map_err(failed)?)?,
            server: issue(&ca, "server", Purpose::Server, 1)?,
            client: issue(&ca, "", Purpose::Client, 2)?,
            revoked: issue(&ca, "revoked", Purpose::Client, REVOKED)?,
            stranger: issue(&other, "stranger", Purpose::Client, 4)?,
        })
    }

    fn server_flags(&self) -> [String; 2] {
        let (cert, key) = (self.server.cert.display(), self.server.key.display());
        [format!("--cert-file={cert}"), format!("--key-file={key}")]
    }

    fn nameless_flags(&self) -> [String; 2] {
        let (cert, key) = (self.client.cert.display(), self.client.key.display());
        [format!("--cert={cert}"), format!("--key={key}")]
    }

    /// A client that every proxy admits.
    fn caller(&self) -> ClientOptions {
        ClientOptions {
            trusted_ca_file: Some(self.ca.clone()),
            certificate: Some(self.client.clone()),
            ..ClientOptions::default()
        }
    }
}
