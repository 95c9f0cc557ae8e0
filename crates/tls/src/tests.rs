//! Whole handshakes between [`ClientTls`] and [`ServerTls`], in memory.

mod chains;
mod formats;
mod server_names;

use std::path::Path;
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::kx_group::{SECP256R1, SECP384R1, X25519, X25519MLKEM768};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::server::Acceptor;
use rustls::{ClientConfig, ClientConnection, RootCertStore, ServerConnection};

use crate::certificate::Certificate;
use crate::sets::{Ca, Files, Purpose, Set, make};
use crate::*;

fn server(files: &Files, clients: ClientCertificates) -> ServerTls {
    let options = ServerOptions {
        certificate: files.server.clone(),
        client_certificates: Some(clients),
        protocol: Protocol::default(),
    };
    ServerTls::new(options).unwrap()
}

fn trusting(ca: &Path) -> ClientCertificates {
    ClientCertificates {
        trusted_ca_file: Some(ca.to_owned()),
        ..ClientCertificates::default()
    }
}

fn client(ca: &Path, certificate: Option<KeyPair>) -> ClientTls {
    let options = ClientOptions {
        trusted_ca_file: Some(ca.to_owned()),
        certificate,
        ..ClientOptions::default()
    };
    ClientTls::new(options).unwrap()
}

/// Passes bytes between both sides until nothing more comes. Returns the server's side, or the
/// error that ended the handshake.
fn connect(client: &ClientTls, server: &ServerTls, host: &str) -> Result<ServerConnection, String> {
    let name = client.server_name(host).unwrap();
    shake_hands(
        ClientConnection::new(client.config(), name).unwrap(),
        server,
    )
}

fn shake_hands(mut near: ClientConnection, server: &ServerTls) -> Result<ServerConnection, String> {
    let mut far = ServerConnection::new(server.config()).unwrap();
    while near.wants_write() || far.wants_write() {
        let mut bytes = Vec::new();
        while near.wants_write() {
            near.write_tls(&mut bytes).unwrap();
        }
        let mut rest = &bytes[..];
        while !rest.is_empty() {
            far.read_tls(&mut rest).unwrap();
            far.process_new_packets()
                .map_err(|error| format!("server: {}", describe(&error)))?;
        }
        bytes.clear();
        while far.wants_write() {
            far.write_tls(&mut bytes).unwrap();
        }
        let mut rest = &bytes[..];
        while !rest.is_empty() {
            near.read_tls(&mut rest).unwrap();
            near.process_new_packets()
                .map_err(|error| format!("client: {}", describe(&error)))?;
        }
    }
    assert!(!near.is_handshaking() && !far.is_handshaking());
    Ok(far)
}

/// covers: P-A-08
#[test]
fn certificates_as_people_make_them_are_accepted() {
    for set in Set::ALL {
        let folder = tempfile::tempdir().unwrap();
        let files = make(set, folder.path()).unwrap();
        let server = server(&files, trusting(&files.ca));
        let client = client(&files.ca, Some(files.client.clone()));
        for host in ["localhost", "127.0.0.1", "[::1]"] {
            let connected = connect(&client, &server, host);
            assert_eq!(connected.err(), None, "{set:?} {host}");
        }
        let refused = connect(&client, &server, "etcd.example").unwrap_err();
        assert!(refused.contains("not etcd.example"), "{set:?} {refused}");
    }
}

fn folder() -> tempfile::TempDir {
    tempfile::tempdir().unwrap()
}

/// A CA with a server.
fn ordinary(folder: &Path) -> (Ca, Files) {
    let ca = Ca::new("etcd-ca").unwrap();
    let path = folder.join("ca.pem");
    std::fs::write(&path, ca.pem()).unwrap();
    let issue = |name, purpose| ca.issue(name, purpose, |_| {}).unwrap();
    let files = Files {
        ca: path,
        server: issue("server", Purpose::Server)
            .write(folder, "server")
            .unwrap(),
        client: issue("root", Purpose::Client)
            .write(folder, "client")
            .unwrap(),
    };
    (ca, files)
}

/// covers: P-A-08, S-01
#[test]
fn other_client_certificates_are_refused() {
    let folder = folder();
    let (ca, files) = ordinary(folder.path());
    let revoked = ca.revoke(&[7]).unwrap();
    let crl_file = folder.path().join("crl.der");
    std::fs::write(&crl_file, revoked).unwrap();
    let mut conditions = trusting(&files.ca);
    conditions.crl_file = Some(crl_file);
    let server = server(&files, conditions);
    let stranger = Ca::new("etcd-ca").unwrap();
    let foreign = Ca::new("other").unwrap();
    let issue = |ca: &Ca, change: fn(&mut rcgen::CertificateParams)| {
        ca.issue("root", Purpose::Client, change).unwrap()
    };
    let long_ago = |params: &mut rcgen::CertificateParams| {
        params.not_after = rcgen::date_time_ymd(2020, 1, 1);
    };
    let some_day = |params: &mut rcgen::CertificateParams| {
        params.not_before = rcgen::date_time_ymd(2400, 1, 1);
        params.not_after = rcgen::date_time_ymd(2401, 1, 1);
    };
    let seven = |params: &mut rcgen::CertificateParams| params.serial_number = Some(7_u64.into());
    let for_servers = ca.issue("root", Purpose::Server, |_| {}).unwrap();
    for (certificate, reason) in [
        (None, "didn't provide a certificate"),
        (Some(issue(&stranger, |_| {})), "another key has signed it"),
        (Some(issue(&foreign, |_| {})), "not among the trusted CAs"),
        (Some(issue(&ca, long_ago)), "has expired"),
        (Some(issue(&ca, some_day)), "is not valid yet"),
        (Some(issue(&ca, seven)), "is revoked"),
        (Some(for_servers), "not the one for a TLS client"),
    ] {
        let pair = certificate.map(|issued| issued.write(folder.path(), "other").unwrap());
        let error = connect(&client(&files.ca, pair), &server, "localhost").unwrap_err();
        assert!(
            error.starts_with("server: ") && error.contains(reason),
            "{error}"
        );
    }
    let good = client(&files.ca, Some(files.client.clone()));
    assert!(connect(&good, &server, "localhost").is_ok());
}

#[test]
fn conditions_for_names_hold() {
    let folder = folder();
    let (ca, files) = ordinary(folder.path());
    let both = ca.issue("m1", Purpose::Both, |_| {}).unwrap();
    let member = client(&files.ca, Some(both.write(folder.path(), "m1").unwrap()));
    let plain = client(&files.ca, Some(files.client.clone()));
    let name = |text: &str| vec![text.to_owned()];
    for (common_names, hosts, accepts_member, accepts_plain) in [
        (name("m1"), Vec::new(), true, false),
        (Vec::new(), name("localhost"), true, false),
        (name("root"), Vec::new(), false, true),
        (Vec::new(), name("elsewhere"), false, false),
    ] {
        let mut conditions = trusting(&files.ca);
        conditions.allowed = Allowed {
            common_names,
            hosts,
        };
        let server = server(&files, conditions.clone());
        let accepts = |client| connect(client, &server, "localhost").is_ok();
        let found = (accepts(&member), accepts(&plain));
        assert_eq!(found, (accepts_member, accepts_plain), "{conditions:?}");
    }
}

#[test]
fn a_client_recognises_a_false_server() {
    let folder = folder();
    let (_, files) = ordinary(folder.path());
    let server = server(&files, trusting(&files.ca));
    let other = folder.path().join("other.pem");
    std::fs::write(&other, Ca::new("other").unwrap().pem()).unwrap();
    let error = connect(&client(&other, None), &server, "localhost").unwrap_err();
    assert!(error.starts_with("client: "), "{error}");
    assert!(error.contains("signed by \"etcd-ca\", which is not among the trusted CAs"));
    let careless = ClientTls::new(ClientOptions {
        certificate: Some(files.client),
        skip_verification: true,
        ..ClientOptions::default()
    });
    assert!(connect(&careless.unwrap(), &server, "elsewhere").is_ok());
}

/// covers: T-05
#[test]
fn new_files_are_used_at_once_and_broken_ones_never() {
    let folder = folder();
    let (ca, files) = ordinary(folder.path());
    let crl_file = folder.path().join("crl.der");
    std::fs::write(&crl_file, ca.revoke(&[]).unwrap()).unwrap();
    let mut conditions = trusting(&files.ca);
    conditions.crl_file = Some(crl_file.clone());
    let server = server(&files, conditions);
    let known = ca.issue("known", Purpose::Client, |params| {
        params.serial_number = Some(7_u64.into())
    });
    let known = known.unwrap().write(folder.path(), "known").unwrap();
    let known = client(&files.ca, Some(known));
    let is_known = || connect(&known, &server, "localhost").is_ok();
    assert!(is_known());
    // The session could be resumed, but not past a new list.
    assert!(is_known());
    std::fs::write(&crl_file, ca.revoke(&[7]).unwrap()).unwrap();
    assert!(!is_known());
    for path in [&crl_file, &files.ca, &files.server.cert, &files.server.key] {
        let good = std::fs::read(path).unwrap();
        let before = server.reload_failures();
        std::fs::write(path, "-----BEGIN").unwrap();
        assert!(!is_known());
        assert_eq!(server.reload_failures(), before + 1);
        assert!(server.is_outdated());
        std::fs::write(path, good).unwrap();
    }
    // Both the old and the new CA are trusted while clients get new certificates.
    let next = Ca::new("etcd-ca-2").unwrap();
    let issue = |purpose| next.issue("new", purpose, |_| {}).unwrap();
    let certificate = issue(Purpose::Client).write(folder.path(), "new");
    let new = client(&files.ca, Some(certificate.unwrap()));
    assert!(connect(&new, &server, "localhost").is_err());
    std::fs::write(&files.ca, ca.pem() + &next.pem()).unwrap();
    assert!(connect(&new, &server, "localhost").is_ok());
    issue(Purpose::Server)
        .write(folder.path(), "server")
        .unwrap();
    assert!(connect(&new, &server, "localhost").is_ok());
    std::fs::write(&files.ca, next.pem()).unwrap();
    let old = client(&files.ca, Some(files.client.clone()));
    assert!(connect(&old, &server, "localhost").is_err());
    assert!(connect(&new, &server, "localhost").is_ok());
}

#[test]
fn sessions_are_resumed() {
    let folder = folder();
    let (_, files) = ordinary(folder.path());
    let server = server(&files, trusting(&files.ca));
    let client = client(&files.ca, Some(files.client.clone()));
    let mut kinds = Vec::new();
    for _ in 0..2 {
        let connection = connect(&client, &server, "localhost").unwrap();
        assert_eq!(check_resumed(&connection), Ok(()));
        assert_eq!(connection.peer_certificates().map(<[_]>::len), Some(1));
        kinds.push(connection.handshake_kind().unwrap());
    }
    use rustls::HandshakeKind::{Full, Resumed};
    assert_eq!(kinds, [Full, Resumed]);
}

/// rustls prefers exchanges that are slow.
#[test]
fn only_clients_without_a_fast_key_exchange_get_a_slow_one() {
    let folder = folder();
    let (_, files) = ordinary(folder.path());
    let server = server(&files, trusting(&files.ca));
    for (kx_groups, is_fast) in [
        (vec![SECP384R1, SECP256R1], true),
        (vec![SECP384R1, X25519], true),
        (vec![X25519MLKEM768, X25519], true),
        (vec![SECP384R1], false),
        (vec![X25519MLKEM768], false),
    ] {
        let provider = CryptoProvider {
            kx_groups,
            ..provider::new()
        };
        let config = ClientConfig::builder_with_provider(provider.into());
        let config = config.with_safe_default_protocol_versions().unwrap();
        let config = config.with_root_certificates(RootCertStore::empty());
        let name = "localhost".try_into().unwrap();
        let config = Arc::new(config.with_no_client_auth());
        let mut client = ClientConnection::new(config, name).unwrap();
        let (mut hello, mut acceptor) = (Vec::new(), Acceptor::default());
        client.write_tls(&mut hello).unwrap();
        acceptor.read_tls(&mut &hello[..]).unwrap();
        let accepted = acceptor.accept().ok().flatten().unwrap();
        let chosen = server.config_for(&accepted.client_hello());
        assert_eq!(Arc::ptr_eq(&chosen, &server.config()), is_fast);
    }
}

#[test]
fn errors_say_what_to_change() {
    let folder = folder();
    let (_, files) = ordinary(folder.path());
    let path = |name: &str| folder.path().join(name);
    let write = |name: &str, text: &str| std::fs::write(path(name), text).unwrap();
    write("empty", "");
    write(
        "encrypted",
        "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n",
    );
    write(
        "noise",
        "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
    );
    let (cert, key) = (files.server.cert.clone(), files.server.key.clone());
    for (cert, key, reason) in [
        (path("none"), key.clone(), "none: no such file or directory"),
        (path("empty"), key.clone(), "has no certificate"),
        (path("noise"), key.clone(), "certificate 1 in"),
        (cert.clone(), path("encrypted"), "openssl pkey -in"),
        (cert.clone(), path("empty"), "has no private key"),
        (
            cert,
            files.client.key.clone(),
            "belongs to another certificate",
        ),
        (files.server.key, key, "has no certificate"),
    ] {
        let options = ClientOptions {
            certificate: Some(KeyPair { cert, key }),
            skip_verification: true,
            ..ClientOptions::default()
        };
        let error = ClientTls::new(options).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn a_server_makes_its_own_certificate_once() {
    let folder = folder();
    let hosts = ["localhost".to_owned(), "127.0.0.1".to_owned()];
    let day = std::time::Duration::from_secs(24 * 60 * 60);
    let make = |validity| self_signed(folder.path(), &hosts, validity).unwrap();
    let expired = make(std::time::Duration::ZERO);
    let text = || std::fs::read(&expired.cert).unwrap();
    let first = text();
    let pair = make(day);
    let second = text();
    assert_ne!(first, second);
    make(day);
    assert_eq!(second, text());
    let server = ServerTls::new(ServerOptions {
        certificate: pair.clone(),
        client_certificates: None,
        protocol: Protocol::default(),
    });
    let server = server.unwrap();
    // It is its own CA.
    let client = client(&pair.cert, None);
    assert!(connect(&client, &server, "127.0.0.1").is_ok());
    let now = rustls::pki_types::UnixTime::now().as_secs().cast_signed();
    assert!((now..=now + 2 * 24 * 60 * 60).contains(&server.not_after()));
}

/// The certificates of a CA that may only issue names below `example.com`, of a client with such a
/// name, and of another server.
fn limited() -> [CertificateDer<'static>; 3] {
    let folder = folder();
    let ca = Ca::new("etcd-ca").unwrap();
    let read = |purpose, change: &dyn Fn(&mut rcgen::CertificateParams)| {
        let issued = ca.issue("limited", purpose, change);
        let pair = issued.unwrap().write(folder.path(), "limited").unwrap();
        CertificateDer::from_pem_file(pair.cert).unwrap()
    };
    let domain = rcgen::GeneralSubtree::DnsName("example.com".to_owned());
    let network = rcgen::CidrSubnet::V4([10, 0, 0, 0], [255, 0, 0, 0]);
    [
        read(Purpose::Client, &|params| {
            params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Constrained(1));
            params.key_usages = vec![rcgen::KeyUsagePurpose::KeyCertSign];
            params.name_constraints = Some(rcgen::NameConstraints {
                permitted_subtrees: vec![domain.clone()],
                excluded_subtrees: vec![rcgen::GeneralSubtree::IpAddress(network)],
            });
        }),
        read(Purpose::Client, &|params| {
            let name = "a.example.com".try_into().unwrap();
            params.subject_alt_names = vec![rcgen::SanType::DnsName(name)];
        }),
        read(Purpose::Server, &|_| {}),
    ]
}

#[test]
fn a_ca_may_be_limited_to_a_domain() {
    let ders = limited();
    let [ca, inside, outside] = ders.each_ref().map(|der| Certificate::read(der).unwrap());
    assert!(ca.extensions.is_ca && !inside.extensions.is_ca);
    let constraints = ca.extensions.constraints.unwrap();
    assert!(
        constraints.allow(&inside.extensions.names)
            && !constraints.allow(&outside.extensions.names)
    );
}

/// covers: P-A-09
#[test]
fn damaged_certificates_cause_no_panic() {
    let ders = limited();
    let [ca, _, other] = ders.each_ref().map(|der| Certificate::read(der).unwrap());
    let mut readable = 0;
    for der in &ders {
        for at in 0..der.len() {
            assert!(Certificate::read(&der[..at]).is_err());
            for bit in 0..8 {
                let mut damaged = der.to_vec();
                damaged[at] ^= 1 << bit;
                let Ok(certificate) = Certificate::read(&damaged) else {
                    continue;
                };
                let allows = |ca: &Certificate, below: &Certificate| {
                    let constraints = ca.extensions.constraints.as_ref();
                    constraints.is_some_and(|limits| limits.allow(&below.extensions.names))
                };
                readable += usize::from(
                    allows(&certificate, &other)
                        | allows(&ca, &certificate)
                        | certificate.key.is_usable(),
                );
            }
        }
    }
    assert!(readable > 0);
}
