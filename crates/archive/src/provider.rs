//! Makes the client for a URL. Nothing here sends a request.
//!
//! Without other credentials, `object_store` asks the cloud's metadata service. So each provider's
//! settings are checked for credentials first. The library also panics at some texts that cannot be
//! part of a request, so those are refused here.

use std::fs::DirBuilder;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use ferrod_env::files::OwnerOnly as _;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{BackoffConfig, Certificate, ClientOptions, ObjectStore, RetryConfig};
use url::Url;

use crate::access::BucketAccess;
use crate::error::Error;

const FORMS: &str =
    "s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///DIRECTORY";

/// Where `gcloud` keeps credentials, below the home directory.
const GCLOUD_CREDENTIALS: &str = ".config/gcloud/application_default_credentials.json";

/// The client for the files below the URL. If `creates`, a missing directory is no error.
pub(crate) fn connect(access: &BucketAccess, creates: bool) -> Result<Arc<dyn ObjectStore>, Error> {
    let url = plain_url(&access.url).ok_or_else(|| {
        refuse(format!(
            "the URL of a backup must be {FORMS}, without user or query"
        ))
    })?;
    if url.scheme() == "file" {
        return directory(&url, &access.url, creates);
    }
    let bucket = url
        .host_str()
        .filter(|name| is_name(name) && url.port().is_none());
    let bucket = bucket.ok_or_else(|| {
        refuse("the URL must begin with the name of a bucket; the address of a server belongs in --backup-endpoint")
    });
    let store = match url.scheme() {
        "s3" => s3(access, bucket?)?,
        "gs" => google(access, bucket?)?,
        "az" => azure(access, bucket?)?,
        _ => return Err(refuse(format!("the URL of a backup must be {FORMS}"))),
    };
    let prefix = Path::from_url_path(url.path()).map_err(refuse)?;
    Ok(Arc::new(PrefixStore::new(store, prefix)))
}

fn directory(url: &Url, text: &str, creates: bool) -> Result<Arc<dyn ObjectStore>, Error> {
    // `file:backups` would be read as a directory below the root.
    let dir = url.to_file_path().ok().filter(|_| text.contains("://"));
    let dir =
        dir.ok_or_else(|| refuse("a directory is named by its whole path: file:///DIRECTORY"))?;
    if creates {
        // A volume that is away must not stop a member. The first upload reports it.
        let _reported_later = DirBuilder::new().recursive(true).owner_only().create(&dir);
    } else if let Err(error) = std::fs::read_dir(&dir) {
        return Err(refuse(format!("open {dir:?}: {error}")));
    }
    let prefix = Path::from_absolute_path(&dir).map_err(refuse)?;
    let store = LocalFileSystem::new()
        .with_fsync(true)
        .with_automatic_cleanup(true);
    Ok(Arc::new(PrefixStore::new(store, prefix)))
}

fn s3(access: &BucketAccess, bucket: &str) -> Result<Box<dyn ObjectStore>, Error> {
    use AmazonS3ConfigKey as Key;
    let mut builder = AmazonS3Builder::new().with_client_options(client_options(access)?);
    for (key, value) in settings(access, "AWS_")? {
        builder = builder.with_config(key, value);
    }
    let has = |key| builder.get_config_value(&key).is_some();
    let has_credentials = has(Key::AccessKeyId)
        || has(Key::SecretAccessKey)
        || has(Key::WebIdentityTokenFile) && has(Key::RoleArn);
    require(
        has_credentials,
        access,
        "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
    )?;
    if let Some(endpoint) = &access.endpoint {
        builder = builder.with_config(Key::S3Endpoint, endpoint);
    }
    let builder = builder.with_bucket_name(bucket).with_retry(retries());
    Ok(Box::new(builder.build().map_err(refuse)?))
}

fn google(access: &BucketAccess, bucket: &str) -> Result<Box<dyn ObjectStore>, Error> {
    use GoogleConfigKey as Key;
    let mut builder = GoogleCloudStorageBuilder::new().with_client_options(client_options(access)?);
    let home = access.variables.get("HOME").map(std::path::Path::new);
    let of_gcloud = home.map(|home| home.join(GCLOUD_CREDENTIALS));
    if let Some(file) = of_gcloud.filter(|file| file.exists()) {
        builder = builder.with_application_credentials(file.to_string_lossy());
    }
    for (key, value) in settings(access, "GOOGLE_")? {
        builder = builder.with_config(key, value);
    }
    let credentials = [
        Key::ServiceAccount,
        Key::ServiceAccountKey,
        Key::ApplicationCredentials,
        Key::BearerToken,
    ];
    let has_credentials = credentials
        .iter()
        .any(|key| builder.get_config_value(key).is_some());
    require(has_credentials, access, "GOOGLE_APPLICATION_CREDENTIALS")?;
    if let Some(endpoint) = &access.endpoint {
        builder = builder.with_config(Key::BaseUrl, endpoint);
    }
    let builder = builder.with_bucket_name(bucket).with_retry(retries());
    Ok(Box::new(builder.build().map_err(refuse)?))
}

fn azure(access: &BucketAccess, container: &str) -> Result<Box<dyn ObjectStore>, Error> {
    use AzureConfigKey as Key;
    let mut builder = MicrosoftAzureBuilder::new().with_client_options(client_options(access)?);
    for (key, value) in settings(access, "AZURE_")? {
        builder = builder.with_config(key, value);
    }
    let has = |key| builder.get_config_value(&key).is_some();
    let is_application = has(Key::ClientId)
        && has(Key::AuthorityId)
        && (has(Key::ClientSecret) || has(Key::FederatedTokenFile));
    let has_credentials = match builder.get_config_value(&Key::CredentialType).as_deref() {
        None | Some("auto") => {
            is_application || has(Key::AccessKey) || has(Key::SasKey) || has(Key::Token)
        }
        Some(kind) => kind != "managed_identity",
    };
    require(
        has_credentials,
        access,
        "AZURE_STORAGE_ACCOUNT_NAME and AZURE_STORAGE_ACCOUNT_KEY",
    )?;
    if let Some(endpoint) = &access.endpoint {
        builder = builder.with_endpoint(endpoint.clone());
    }
    if let Some(endpoint) = access.variables.get("IDENTITY_ENDPOINT") {
        builder = builder.with_msi_endpoint(endpoint);
    }
    let builder = builder.with_container_name(container).with_retry(retries());
    Ok(Box::new(builder.build().map_err(refuse)?))
}

fn require(has_credentials: bool, access: &BucketAccess, variables: &str) -> Result<(), Error> {
    if has_credentials || access.machine_credentials {
        return Ok(());
    }
    Err(refuse(format!(
        "no credentials for the bucket: set {variables}, or allow those of this machine with --backup-machine-credentials"
    )))
}

/// The variables that a provider knows. Secrets that were read from files often end in a line feed.
fn settings<'a, K: FromStr>(
    access: &'a BucketAccess,
    prefix: &str,
) -> Result<Vec<(K, &'a str)>, Error> {
    let mut known = Vec::new();
    for (name, value) in &access.variables {
        let value = value.trim();
        let key = name.to_ascii_lowercase().parse().ok();
        let Some(key) = key.filter(|_| name.starts_with(prefix) && !value.is_empty()) else {
            continue;
        };
        let ends = |words: &[&str]| words.iter().any(|word| name.ends_with(word));
        let is_valid = if is_endpoint(name) {
            is_http(value)
        } else if ends(&["REGION", "ACCOUNT_NAME", "TENANT_ID"]) {
            is_name(value)
        } else {
            ends(&["SERVICE_ACCOUNT_KEY"])
                || value.bytes().all(|byte| (b' '..=b'~').contains(&byte))
        };
        if !is_valid {
            return Err(refuse(format!("the variable {name} has an invalid value")));
        }
        known.push((key, value));
    }
    Ok(known)
}

fn is_endpoint(variable: &str) -> bool {
    let is_switch = variable.contains("USE_FABRIC");
    !is_switch && (variable.contains("ENDPOINT") || variable.ends_with("BASE_URL"))
}

fn client_options(access: &BucketAccess) -> Result<ClientOptions, Error> {
    if access.endpoint.as_deref().is_some_and(|url| !is_http(url)) {
        return Err(refuse(
            "--backup-endpoint must be https://HOST:PORT or http://HOST:PORT, without user or query",
        ));
    }
    // Only an endpoint that the user has named can be without TLS.
    let mut options = ClientOptions::new().with_allow_http(true);
    if access
        .endpoint
        .as_ref()
        .is_some_and(|url| url.starts_with("http://"))
    {
        // A system without any certificates would be an error.
        options = options
            .with_no_system_certificates(rustls_native_certs::load_native_certs().certs.is_empty());
    }
    if let Some(path) = &access.ca_file {
        let unusable = |reason: String| refuse(format!("--backup-ca-file {path:?}: {reason}"));
        let pem = std::fs::read(path).map_err(|error| unusable(error.to_string()))?;
        let certificates = Certificate::from_pem_bundle(&pem).unwrap_or_default();
        if certificates.is_empty() {
            return Err(unusable("no certificates in PEM format".to_owned()));
        }
        options = certificates
            .into_iter()
            .fold(options, ClientOptions::with_root_certificate);
    }
    Ok(options)
}

/// Few and quick, because a member reports the failure and then tries again by itself.
fn retries() -> RetryConfig {
    RetryConfig {
        backoff: BackoffConfig {
            max_backoff: Duration::from_secs(1),
            ..BackoffConfig::default()
        },
        max_retries: 3,
        retry_timeout: Duration::from_secs(10),
    }
}

/// Parses a URL that has no place for a secret.
fn plain_url(text: &str) -> Option<Url> {
    let url = Url::parse(text).ok()?;
    let has_more = !url.username().is_empty()
        || url.password().is_some()
        || url.query().is_some()
        || url.fragment().is_some();
    (!has_more && !text.contains(char::is_control)).then_some(url)
}

fn is_http(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:/[]".contains(&byte);
    let has_scheme = text.starts_with("http://") || text.starts_with("https://");
    has_scheme && text.bytes().all(is_allowed) && plain_url(text).is_some()
}

fn is_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    (1..=255).contains(&text.len()) && text.bytes().all(is_allowed)
}

fn refuse(reason: impl ToString) -> Error {
    Error::Settings(reason.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Making a client sends no request.
    fn refusal(url: &str, variables: &[(&str, &str)]) -> Option<String> {
        let mut access = BucketAccess::new(url);
        access.endpoint = Some("http://127.0.0.1:1".to_owned());
        let variables = variables
            .iter()
            .map(|(n, v)| (n.to_string(), v.to_string()));
        access.variables = variables.collect();
        connect(&access, false).err().map(|error| error.to_string())
    }

    const S3_KEYS: [(&str, &str); 2] = [
        ("AWS_ACCESS_KEY_ID", "id\n"),
        ("AWS_SECRET_ACCESS_KEY", "s"),
    ];
    const ACCOUNT: (&str, &str) = ("AZURE_STORAGE_ACCOUNT_NAME", "account");
    const AZURE_KEY: (&str, &str) = ("AZURE_STORAGE_ACCOUNT_KEY", "a2V5");

    #[test]
    fn no_client_is_made_that_would_ask_the_metadata_service() {
        let without: [(&str, &[(&str, &str)]); 8] = [
            ("s3://b/p", &[]),
            (
                "s3://b/p",
                &[("AWS_ACCESS_KEY_ID", ""), ("AWS_SECRET_ACCESS_KEY", " ")],
            ),
            ("s3://b/p", &[("AWS_ROLE_ARN", "role")]),
            (
                "s3://b/p",
                &[("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/v2")],
            ),
            ("gs://b/p", &S3_KEYS),
            ("az://b/p", &[ACCOUNT]),
            (
                "az://b/p",
                &[ACCOUNT, ("AZURE_CLIENT_ID", "c"), ("AZURE_TENANT_ID", "t")],
            ),
            (
                "az://b/p",
                &[
                    ACCOUNT,
                    AZURE_KEY,
                    ("AZURE_CREDENTIAL_TYPE", "managed_identity"),
                ],
            ),
        ];
        for (url, variables) in without {
            let refusal = refusal(url, variables).unwrap_or_default();
            assert!(
                refusal.starts_with("no credentials"),
                "{variables:?}: {refusal}"
            );
        }
        assert_eq!(refusal("s3://b/p/q/", &S3_KEYS), None);
        assert_eq!(refusal("gs://b", &[("GOOGLE_BEARER_TOKEN", "t")]), None);
        assert_eq!(refusal("az://b/p", &[ACCOUNT, AZURE_KEY]), None);
    }

    #[test]
    fn what_cannot_be_part_of_a_request_is_refused_and_not_repeated() {
        let urls = [
            "",
            "hidden/p",
            "http://hidden/p",
            "s3:///hidden",
            "s3://id:hidden@b/p",
            "s3://b/p?hidden",
            "s3://hidden:9000/b",
            "s3://hid%20den/p",
            "file://hidden/p",
            "file:hidden",
        ];
        for url in urls {
            let refusal = refusal(url, &S3_KEYS).unwrap_or_else(|| panic!("{url}"));
            assert!(!refusal.contains("hidden"), "{refusal}");
        }
        let variables = [
            ("AWS_SESSION_TOKEN", "hidden\nline"),
            ("AWS_REGION", "hidden region"),
            ("AWS_ENDPOINT_URL", "hidden:9000"),
        ];
        for variable in variables {
            let refusal = refusal("s3://b", &[S3_KEYS[0], S3_KEYS[1], variable]);
            assert_eq!(
                refusal,
                Some(format!("the variable {} has an invalid value", variable.0))
            );
        }
    }
}
