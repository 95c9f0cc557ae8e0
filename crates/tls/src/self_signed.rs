//! A certificate that the server makes for itself, for `--auto-tls`.

use std::fs::{DirBuilder, OpenOptions};
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use ferrod_env::files::OwnerOnly as _;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, date_time_ymd,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, UnixTime};

use crate::certificate::Certificate;
use crate::{Error, KeyPair};

/// Longer validity does not fit into a certificate.
const VALIDITY_MAX: Duration = Duration::from_secs(1000 * 365 * 24 * 60 * 60);

/// Returns the certificate in a folder, `cert.pem` with `key.pem`. If there is none, or it has
/// expired, makes one for these hosts that is valid for this time.
///
/// It encrypts, but proves nothing: no client can know it before the first connection.
///
/// # Errors
/// If the files cannot be written.
pub fn self_signed(folder: &Path, hosts: &[String], validity: Duration) -> Result<KeyPair, Error> {
    let pair = KeyPair {
        cert: folder.join("cert.pem"),
        key: folder.join("key.pem"),
    };
    let now = UnixTime::now().as_secs();
    if pair.key.exists() && is_valid(&pair.cert, now) {
        return Ok(pair);
    }
    let (cert, key) = generate(hosts, now, validity)?;
    let failed = |path: &Path, error| Error::Write {
        path: path.to_owned(),
        error,
    };
    create_folder(folder).map_err(|error| failed(folder, error))?;
    write_private(&pair.key, &key).map_err(|error| failed(&pair.key, error))?;
    std::fs::write(&pair.cert, cert).map_err(|error| failed(&pair.cert, error))?;
    Ok(pair)
}

fn is_valid(cert: &Path, now: u64) -> bool {
    let Ok(der) = CertificateDer::from_pem_file(cert) else {
        return false;
    };
    let certificate = Certificate::read(&der);
    certificate.is_ok_and(|cert| u64::try_from(cert.not_after).is_ok_and(|end| end > now))
}

/// The certificate and its key, as PEM.
fn generate(
    hosts: &[String],
    now: u64,
    validity: Duration,
) -> Result<(String, String), rcgen::Error> {
    // Each handshake signs with it, which takes half a millisecond longer with P-384, the default
    // of rcgen.
    let key = rcgen::KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
    let mut params = CertificateParams::new(hosts)?;
    params.distinguished_name = DistinguishedName::new();
    let name = &mut params.distinguished_name;
    name.push(DnType::OrganizationName, "etcd");
    params.not_before = date_time_ymd(1970, 1, 1) + Duration::from_secs(now);
    params.not_after = params.not_before + validity.min(VALIDITY_MAX);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![
        KeyUsagePurpose::DigitalSignature,
        KeyUsagePurpose::KeyEncipherment,
        KeyUsagePurpose::KeyCertSign,
    ];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let certificate = params.self_signed(&key)?;
    Ok((certificate.pem(), key.serialize_pem()))
}

/// Creates a folder and those above it, which may be the data directory: only their owner can enter
/// them.
fn create_folder(folder: &Path) -> std::io::Result<()> {
    let mut builder = DirBuilder::new();
    builder.recursive(true).owner_only().create(folder)
}

/// Writes a file that only its owner can read.
fn write_private(path: &Path, text: &str) -> std::io::Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).owner_only();
    options.open(path)?.write_all(text.as_bytes())
}
