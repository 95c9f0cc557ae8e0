//! Files as other tools write them. Each file in `testdata` has a certificate for `localhost` and
//! its key, made by OpenSSL 3.0; the key in `keytool.pem` is from Java's keytool.

use std::path::PathBuf;

use super::*;

fn testdata(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("testdata/{name}.pem"))
}

/// A handshake in which both sides show the certificate in `file` and trust the one in `ca`.
fn both_show(file: &Path, ca: &Path) -> Result<(), String> {
    let pair = KeyPair {
        cert: file.to_owned(),
        key: file.to_owned(),
    };
    let server = ServerTls::new(ServerOptions {
        certificate: pair.clone(),
        client_certificates: Some(trusting(ca)),
        protocol: Protocol::default(),
    });
    let server = server.map_err(|error| error.to_string())?;
    connect(&client(ca, Some(pair)), &server, "localhost").map(drop)
}

#[test]
fn keys_of_any_size_and_without_their_public_half_are_read() {
    for name in [
        "keytool",
        "sec1-secp384r1",
        "sec1-secp521r1",
        "rsa-2432",
        "rsa-3248",
        "rsa-4092",
        "rsa-5120",
    ] {
        assert_eq!(
            both_show(&testdata(name), &testdata(name)),
            Ok(()),
            "{name}"
        );
    }
    let short = testdata("rsa-1024");
    let error = both_show(&short, &short).unwrap_err();
    assert!(error.contains("RSA with 2048 to 8192 bits"), "{error}");
}

#[test]
fn the_label_of_a_key_need_not_fit_its_content() {
    let folder = folder();
    let file = folder.path().join("relabelled.pem");
    for name in ["keytool", "sec1-secp384r1", "rsa-2432"] {
        let text = std::fs::read_to_string(testdata(name)).unwrap();
        for label in ["PRIVATE", "RSA PRIVATE", "EC PRIVATE", "ECDSA PRIVATE"] {
            std::fs::write(
                &file,
                text.replace("EC PRIVATE", "PRIVATE")
                    .replace("PRIVATE", label),
            )
            .unwrap();
            assert_eq!(both_show(&file, &file), Ok(()), "{name} as {label}");
        }
    }
}

#[test]
fn signatures_count_or_are_refused_by_name() {
    for (name, ca, reason) in [
        ("ecdsa-sha512", "sec1-secp384r1", None),
        ("rsa-pss", "rsa-2432", None),
        ("rsa-1024-sha256", "rsa-1024", None),
        (
            "rsa-1024-sha384",
            "rsa-1024",
            Some("the key of the certificate \"rsa-1024\" is too short"),
        ),
        ("ecdsa-sha1", "sec1-secp384r1", Some("is signed with SHA-1")),
    ] {
        let found = both_show(&testdata(name), &testdata(ca)).err();
        let is_expected = match (&found, reason) {
            (Some(found), Some(reason)) => found.contains(reason),
            (found, reason) => found.is_none() && reason.is_none(),
        };
        assert!(is_expected, "{name}: {found:?}");
    }
}

#[test]
fn no_ca_of_a_file_is_skipped_unless_it_is_commented_out() {
    let folder = folder();
    let (ca, files) = ordinary(folder.path());
    let (own, other) = (ca.pem(), Ca::new("other").unwrap().pem());
    let server = server(&files, trusting(&files.ca));
    let bundle = folder.path().join("bundle.pem");
    for (text, is_trusted) in [
        (format!("\u{feff}{own}{other}"), true),
        (format!("{other}\u{feff}{own}").replace('\n', "\r\n"), true),
        (format!("{}{own}", other.trim_end()), true),
        (format!("{}{other}", own.trim_end()), true),
        (format!("{other}{own}").replace('\n', "\n  "), true),
        (format!("{other}# {own}"), false),
    ] {
        std::fs::write(&bundle, &text).unwrap();
        let client = client(&bundle, Some(files.client.clone()));
        assert_eq!(
            connect(&client, &server, "localhost").is_ok(),
            is_trusted,
            "{text}"
        );
    }
}

/// Remembers the CAs that a server has named.
#[derive(Debug, Default)]
struct Asked(parking_lot::Mutex<Vec<Vec<u8>>>);

impl rustls::client::ResolvesClientCert for Asked {
    fn resolve(
        &self,
        names: &[&[u8]],
        _: &[rustls::SignatureScheme],
    ) -> Option<Arc<rustls::sign::CertifiedKey>> {
        *self.0.lock() = names.iter().map(|name| name.to_vec()).collect();
        None
    }

    fn has_certs(&self) -> bool {
        true
    }
}

#[test]
fn a_server_names_its_cas_unless_they_are_too_many() {
    let folder = folder();
    let (ca, files) = ordinary(folder.path());
    let bundle = folder.path().join("bundle.pem");
    for (others, expected) in [(1, 2), (40, 0)] {
        let name = |number| format!("{number:01000}");
        let others = (0..others).map(|number| Ca::new(&name(number)).unwrap().pem());
        std::fs::write(&bundle, others.collect::<String>() + &ca.pem()).unwrap();
        let asked = Arc::new(Asked::default());
        let mut config = (*client(&files.ca, None).config()).clone();
        config.client_auth_cert_resolver = asked.clone();
        let near = ClientConnection::new(config.into(), "localhost".try_into().unwrap());
        let error = shake_hands(near.unwrap(), &server(&files, trusting(&bundle))).unwrap_err();
        assert!(error.contains("didn't provide a certificate"), "{error}");
        let names = asked.0.lock();
        assert_eq!(names.len(), expected);
        assert_eq!(
            names.iter().any(|name| name.ends_with(b"etcd-ca")),
            expected > 0
        );
    }
}
