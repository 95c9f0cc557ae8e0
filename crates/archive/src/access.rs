//! What a user tells about a bucket.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

/// Where a backup is, and how to reach and open it.
#[derive(Clone)]
#[non_exhaustive]
pub struct BucketAccess {
    /// `s3://bucket/prefix`, `gs://bucket/prefix`, `az://container/prefix` or `file:///directory`.
    pub url: String,
    /// The URL of the service, if it is not the provider's own.
    pub endpoint: Option<String>,
    /// CA certificates in addition to those of the system.
    pub ca_file: Option<PathBuf>,
    /// The keys for encryption, one per line.
    pub key_file: Option<PathBuf>,
    /// Whether the cloud's metadata service may be asked for credentials.
    pub machine_credentials: bool,
    /// The environment, with the provider's usual variables.
    pub variables: BTreeMap<String, String>,
}

impl BucketAccess {
    /// Access to a URL, with the environment of this process.
    #[must_use]
    pub fn new(url: impl Into<String>) -> BucketAccess {
        let variables = std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        BucketAccess {
            url: url.into(),
            endpoint: None,
            ca_file: None,
            key_file: None,
            machine_credentials: false,
            variables: variables.collect(),
        }
    }
}

/// Shows no field, because the variables have secrets, and the URLs may.
impl fmt::Debug for BucketAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BucketAccess").finish_non_exhaustive()
    }
}
