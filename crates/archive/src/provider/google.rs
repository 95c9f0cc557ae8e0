//! The settings of Google Cloud Storage.

use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey as Key};
use object_store::path::Path;

use super::http::{Connector, default_options};
use super::{Store, is_name, no_retries, refuse, require, settings, unusable};
use crate::access::BucketAccess;
use crate::error::Error;

/// Where `gcloud` keeps credentials, below the home directory.
const GCLOUD_CREDENTIALS: &str = ".config/gcloud/application_default_credentials.json";

pub(super) fn connect(access: &BucketAccess, bucket: &str, prefix: &Path) -> Result<Store, Error> {
    let mut builder = GoogleCloudStorageBuilder::new()
        .with_client_options(default_options())
        .with_http_connector(Connector::new(access))
        .with_retry(no_retries());
    let home = access.variables.get("HOME").map(std::path::Path::new);
    let of_gcloud = home.map(|home| home.join(GCLOUD_CREDENTIALS));
    if let Some(file) = of_gcloud.filter(|file| file.exists()) {
        builder = builder.with_application_credentials(file.to_string_lossy());
    }
    for (key, value) in settings(&access.variables, "GOOGLE_")? {
        builder = builder.with_config(key, value);
    }
    let get = |key| builder.get_config_value(&key);
    let file = get(Key::ServiceAccount).or(get(Key::ApplicationCredentials));
    let (json, has_token) = (get(Key::ServiceAccountKey), get(Key::BearerToken).is_some());
    let has_credentials = file.is_some() || json.is_some() || has_token;
    require(has_credentials, access, "GOOGLE_APPLICATION_CREDENTIALS")?;
    let json = json.or_else(|| std::fs::read_to_string(file?).ok());
    if let Some(kind) = json
        .filter(|_| !has_token)
        .and_then(|json| unsupported_type(&json))
    {
        return Err(refuse(format!(
            "Google credentials of the type {kind} are not supported: set GOOGLE_APPLICATION_CREDENTIALS to the key of a \
             service account, or use an HMAC key with s3:// and --backup-endpoint=https://storage.googleapis.com"
        )));
    }
    if let Some(endpoint) = &access.endpoint {
        builder = builder.with_config(Key::BaseUrl, endpoint);
    }
    let client = builder.with_bucket_name(bucket).build();
    Ok(Store::cloud(client.map_err(unusable)?, None, prefix))
}

fn unsupported_type(json: &str) -> Option<String> {
    let credentials: serde_json::Value = serde_json::from_str(json).ok()?;
    let kind = credentials["type"].as_str().filter(|kind| is_name(kind))?;
    (!matches!(kind, "service_account" | "authorized_user")).then(|| kind.to_owned())
}
