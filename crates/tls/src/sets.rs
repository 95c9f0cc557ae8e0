//! Certificates as people make them for etcd, for tests.
//!
//! Each [`Set`] imitates one tool: key type, key format, extensions, and the text around the PEM
//! blocks.

mod encoding;
mod verdict;

use std::path::{Path, PathBuf};
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair as Key, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384,
    PKCS_ECDSA_P521_SHA512, PKCS_ED25519, date_time_ymd,
};
use rustls::pki_types::UnixTime;

use crate::KeyPair;
pub use encoding::{pem, value};
use encoding::{traditional, without_version};
pub use verdict::Presentation;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// The hosts for which the certificates of servers are valid.
const HOSTS: [&str; 3] = ["localhost", "127.0.0.1", "::1"];
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Keys for tests only, because making RSA keys is slow.
const RSA_2048: [&str; 3] = [
    include_str!("sets/rsa-2048-1.pem"),
    include_str!("sets/rsa-2048-2.pem"),
    include_str!("sets/rsa-2048-3.pem"),
];
const RSA_4096: [&str; 2] = [
    include_str!("sets/rsa-4096-1.pem"),
    include_str!("sets/rsa-4096-2.pem"),
];

/// One way to make certificates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Set {
    /// cfssl: one certificate for server and client, with ECDSA.
    Cfssl,
    /// kubeadm: RSA, and a client with only a common name and an organisation.
    Kubeadm,
    /// easy-rsa: RSA, with the certificates as text above the PEM blocks.
    EasyRsa,
    /// `openssl req -x509`: one self-signed certificate, which is the CA, the server and the
    /// client.
    SelfSigned,
    /// `openssl x509 -req` without extensions: a client certificate of X.509 version 1.
    Version1,
    /// cert-manager: an intermediate CA, and certificates without a common name.
    CertManager,
    /// ECDSA with P-384.
    P384,
    /// ECDSA with P-521, as `etcd --auto-tls` makes it.
    P521,
    /// Ed25519.
    Ed25519,
    /// RSA with 4096 bits.
    Rsa4096,
    /// A CA file after years of renewals: the expired CA, the new one twice, and notes between
    /// them.
    RenewedCa,
}

impl Set {
    /// All sets of certificates.
    pub const ALL: [Set; 11] = [
        Set::Cfssl,
        Set::Kubeadm,
        Set::EasyRsa,
        Set::SelfSigned,
        Set::Version1,
        Set::CertManager,
        Set::P384,
        Set::P521,
        Set::Ed25519,
        Set::Rsa4096,
        Set::RenewedCa,
    ];
}

/// The files of a set.
#[derive(Debug, Clone)]
pub struct Files {
    /// The trusted CA.
    pub ca: PathBuf,
    /// The server's certificate.
    pub server: KeyPair,
    /// The client's certificate.
    pub client: KeyPair,
}

/// How a private key is written.
#[derive(Debug, Clone, Copy)]
enum Format {
    Pkcs8,
    /// `RSA PRIVATE KEY` (PKCS#1) or `EC PRIVATE KEY` (SEC1).
    Traditional,
}

/// A CA that issues certificates.
pub struct Ca {
    params: CertificateParams,
    key: Key,
    certificate: String,
    /// The certificates that the owners of issued ones must show with them.
    chain: String,
}

/// What a certificate is issued for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// For a server on this machine.
    Server,
    /// For a client.
    Client,
    /// For a member, which is both.
    Both,
}

/// An issued certificate and its key.
pub struct Issued {
    certificate: String,
    key: Key,
}

impl Ca {
    /// A CA with this name and ECDSA.
    ///
    /// # Errors
    /// If the cryptography fails.
    pub fn new(name: &str) -> Result<Ca> {
        Ca::with_key(name, new_key()?)
    }

    fn with_key(name: &str, key: Key) -> Result<Ca> {
        let mut params = params(name, &[])?;
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let certificate = params.self_signed(&key)?.pem();
        Ok(Ca {
            params,
            key,
            certificate,
            chain: String::new(),
        })
    }

    /// Issues the certificate of another CA. `change` may alter what it contains.
    ///
    /// # Errors
    /// If the cryptography fails.
    pub fn intermediate(
        &self,
        name: &str,
        change: impl FnOnce(&mut CertificateParams),
    ) -> Result<Ca> {
        let mut below = Ca::new(name)?;
        change(&mut below.params);
        below.certificate = below.params.signed_by(&below.key, &self.issuer())?.pem();
        below.chain = below.pem() + &self.chain;
        Ok(below)
    }

    /// Issues a certificate of X.509 version 1, which cannot say whether it is a CA. Its owner signs
    /// others with it nevertheless.
    ///
    /// # Errors
    /// If the cryptography fails.
    pub fn version_1(&self, name: &str) -> Result<Ca> {
        let mut owner = Ca::new(name)?;
        let issued = owner.params.signed_by(&owner.key, &self.issuer())?;
        owner.certificate = pem("CERTIFICATE", &without_version(issued.der(), &self.key)?);
        owner.chain = owner.pem() + &self.chain;
        Ok(owner)
    }

    /// The certificate and the key of this CA, to show them as a server or client.
    #[must_use]
    pub fn into_issued(self) -> Issued {
        Issued {
            certificate: self.certificate,
            key: self.key,
        }
    }

    /// The certificate as PEM.
    #[must_use]
    pub fn pem(&self) -> String {
        self.certificate.clone()
    }

    /// Issues a certificate with ECDSA. `change` may alter what it contains.
    ///
    /// # Errors
    /// If the cryptography fails.
    pub fn issue(
        &self,
        name: &str,
        purpose: Purpose,
        change: impl FnOnce(&mut CertificateParams),
    ) -> Result<Issued> {
        self.issue_for(new_key()?, name, purpose, change)
    }

    /// Issues a certificate for a member that has these hosts.
    ///
    /// # Errors
    /// If the cryptography fails.
    pub fn issue_at(&self, name: &str, hosts: &[&str]) -> Result<Issued> {
        let hosts = params(name, hosts)?.subject_alt_names;
        self.issue(name, Purpose::Both, |params| {
            params.subject_alt_names = hosts;
        })
    }

    fn issue_for(
        &self,
        key: Key,
        name: &str,
        purpose: Purpose,
        change: impl FnOnce(&mut CertificateParams),
    ) -> Result<Issued> {
        let hosts = match purpose {
            Purpose::Client => &[][..],
            Purpose::Server | Purpose::Both => &HOSTS,
        };
        let mut params = params(name, hosts)?;
        params.key_usages = vec![
            KeyUsagePurpose::DigitalSignature,
            KeyUsagePurpose::KeyEncipherment,
        ];
        if purpose != Purpose::Client {
            let usages = &mut params.extended_key_usages;
            usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        }
        if purpose != Purpose::Server {
            let usages = &mut params.extended_key_usages;
            usages.push(ExtendedKeyUsagePurpose::ClientAuth);
        }
        change(&mut params);
        let certificate = params.signed_by(&key, &self.issuer())?.pem() + &self.chain;
        Ok(Issued { certificate, key })
    }

    fn issuer(&self) -> Issuer<'_, &Key> {
        Issuer::from_params(&self.params, &self.key)
    }

    /// A list that revokes certificates by their serial numbers, as DER. Its next update is
    /// overdue.
    ///
    /// # Errors
    /// If the cryptography fails.
    pub fn revoke(&self, serials: &[u64]) -> Result<Vec<u8>> {
        let now = date_time_ymd(2020, 1, 1);
        let revoked = serials.iter().map(|serial| rcgen::RevokedCertParams {
            serial_number: (*serial).into(),
            revocation_time: now,
            reason_code: None,
            invalidity_date: None,
        });
        let list = rcgen::CertificateRevocationListParams {
            this_update: now,
            next_update: date_time_ymd(2020, 2, 1),
            crl_number: 1_u64.into(),
            issuing_distribution_point: None,
            revoked_certs: revoked.collect(),
            key_identifier_method: rcgen::KeyIdMethod::Sha256,
        };
        Ok(list.signed_by(&self.issuer())?.der().to_vec())
    }
}

/// A key of the most usual type.
fn new_key() -> Result<Key> {
    Ok(Key::generate_for(&PKCS_ECDSA_P256_SHA256)?)
}

/// Valid from yesterday on, for a year.
fn params(name: &str, hosts: &[&str]) -> Result<CertificateParams> {
    let hosts: Vec<String> = hosts.iter().map(|&host| host.to_owned()).collect();
    let mut params = CertificateParams::new(hosts)?;
    params.distinguished_name = rcgen::DistinguishedName::new();
    if !name.is_empty() {
        params.distinguished_name.push(DnType::CommonName, name);
    }
    let now = Duration::from_secs(UnixTime::now().as_secs());
    params.not_before = date_time_ymd(1970, 1, 1) + now - DAY;
    params.not_after = params.not_before + 366 * DAY;
    Ok(params)
}

impl Issued {
    /// Writes `NAME.pem` and `NAME-key.pem`.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn write(&self, folder: &Path, name: &str) -> Result<KeyPair> {
        self.write_as(folder, name, Format::Pkcs8, "")
    }

    fn write_as(&self, folder: &Path, name: &str, format: Format, above: &str) -> Result<KeyPair> {
        let pair = KeyPair {
            cert: folder.join(format!("{name}.pem")),
            key: folder.join(format!("{name}-key.pem")),
        };
        std::fs::write(&pair.cert, format!("{above}{}", self.certificate))?;
        let key = match format {
            Format::Pkcs8 => self.key.serialize_pem(),
            Format::Traditional => traditional(&self.key)?,
        };
        std::fs::write(&pair.key, key)?;
        Ok(pair)
    }
}

/// Makes the files of a set in a folder.
///
/// # Errors
/// If the cryptography fails, or a file cannot be written.
pub fn make(set: Set, folder: &Path) -> Result<Files> {
    std::fs::create_dir_all(folder)?;
    let ca_file = folder.join("ca.pem");
    let rsa = |number: usize| Key::from_pem(RSA_2048[number]);
    let of_one_type = |key: &mut dyn FnMut() -> Result<Key>| {
        let ca = Ca::with_key("etcd-ca", key()?)?;
        let both = ca.issue_for(key()?, "etcd", Purpose::Both, |_| {})?;
        one_for_both(&ca.pem(), &both, Format::Pkcs8, folder, &ca_file)
    };
    match set {
        Set::P384 => of_one_type(&mut || Ok(Key::generate_for(&PKCS_ECDSA_P384_SHA384)?)),
        Set::Ed25519 => of_one_type(&mut || Ok(Key::generate_for(&PKCS_ED25519)?)),
        Set::Rsa4096 => {
            let mut keys = RSA_4096.iter();
            of_one_type(&mut || Ok(Key::from_pem(keys.next().ok_or("too few keys")?)?))
        }
        Set::P521 => of_one_type(&mut || Ok(Key::generate_for(&PKCS_ECDSA_P521_SHA512)?)),
        Set::Cfssl => {
            let ca = Ca::new("etcd CA")?;
            let both = ca.issue("etcd", Purpose::Both, |_| {})?;
            one_for_both(&ca.pem(), &both, Format::Traditional, folder, &ca_file)
        }
        Set::Kubeadm | Set::EasyRsa => {
            let (format, above) = match set {
                Set::Kubeadm => (Format::Traditional, ""),
                _ => (
                    Format::Pkcs8,
                    "Certificate:\n    Data:\n        Version: 3 (0x2)\n",
                ),
            };
            let ca = Ca::with_key("etcd-ca", rsa(0)?)?;
            let server = ca.issue_for(rsa(1)?, "node-1", Purpose::Server, |_| {})?;
            let organize = |params: &mut CertificateParams| {
                let name = &mut params.distinguished_name;
                name.push(DnType::OrganizationName, "system:masters");
            };
            let client = rsa(2)?;
            let client = ca.issue_for(client, "kube-apiserver", Purpose::Client, organize)?;
            std::fs::write(&ca_file, format!("{above}{}", ca.pem()))?;
            Ok(Files {
                ca: ca_file,
                server: server.write_as(folder, "server", format, above)?,
                client: client.write_as(folder, "client", format, above)?,
            })
        }
        Set::SelfSigned => {
            let key = rsa(0)?;
            let mut params = params("localhost", &HOSTS)?;
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            let certificate = params.self_signed(&key)?.pem();
            let both = Issued { certificate, key };
            one_for_both(&both.certificate, &both, Format::Pkcs8, folder, &ca_file)
        }
        Set::Version1 => {
            let ca = Ca::new("etcd-ca")?;
            std::fs::write(&ca_file, ca.pem())?;
            Ok(Files {
                ca: ca_file,
                server: ca
                    .issue("server", Purpose::Server, |_| {})?
                    .write(folder, "server")?,
                client: ca
                    .version_1("root")?
                    .into_issued()
                    .write(folder, "client")?,
            })
        }
        Set::CertManager => {
            let root = Ca::new("selfsigned-ca")?;
            std::fs::write(&ca_file, root.pem())?;
            let between = root.intermediate("etcd-issuer", |_| {})?;
            let server = between.issue("", Purpose::Both, |_| {})?;
            let client = between.issue("", Purpose::Client, |params| {
                let name = "client.etcd.svc".try_into();
                let name = name.map(rcgen::SanType::DnsName);
                params.subject_alt_names.extend(name);
            })?;
            Ok(Files {
                ca: ca_file,
                server: server.write(folder, "server")?,
                client: client.write(folder, "client")?,
            })
        }
        Set::RenewedCa => {
            let ca = Ca::new("etcd-ca")?;
            let mut old = ca.params.clone();
            old.not_before = date_time_ymd(2015, 1, 1);
            old.not_after = date_time_ymd(2020, 1, 1);
            let old = old.self_signed(&ca.key)?.pem();
            let bundle = format!("# 2015\n{old}\n# renewed\n{0}\n\n# again\n{0}", ca.pem());
            let both = ca.issue("etcd", Purpose::Both, |_| {})?;
            one_for_both(&bundle, &both, Format::Pkcs8, folder, &ca_file)
        }
    }
}

fn one_for_both(
    ca: &str,
    both: &Issued,
    format: Format,
    folder: &Path,
    ca_file: &Path,
) -> Result<Files> {
    std::fs::write(ca_file, ca)?;
    let server = both.write_as(folder, "server", format, "")?;
    Ok(Files {
        ca: ca_file.to_owned(),
        client: server.clone(),
        server,
    })
}
