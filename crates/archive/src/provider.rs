//! Makes the client for a URL, which sends no request yet.
//!
//! Without other credentials, `object_store` asks the cloud's metadata service. So each provider's
//! settings are checked for credentials first. The library also panics at some texts that cannot be
//! part of a request, so those are refused here.

mod activity;
mod azure;
mod directory;
mod google;
mod http;
mod s3;
mod store;

use std::collections::BTreeMap;
use std::str::FromStr;

use object_store::RetryConfig;
use object_store::path::Path;
use url::Url;

pub(crate) use activity::Activity;
pub(crate) use store::{Multipart, Store};

use crate::access::BucketAccess;
use crate::error::Error;

const FORMS: &str =
    "s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///DIRECTORY";

type Variables = BTreeMap<String, String>;

/// The client for the files below the URL. If `creates`, a missing directory is no error.
pub(crate) fn connect(access: &BucketAccess, creates: bool) -> Result<Store, Error> {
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
    if access.endpoint.as_deref().is_some_and(|url| !is_http(url)) {
        return Err(refuse(
            "--backup-endpoint must be https://HOST:PORT or http://HOST:PORT, without user or query",
        ));
    }
    let prefix = Path::from_url_path(url.path()).map_err(refuse);
    match url.scheme() {
        "s3" => {
            let (bucket, prefix) = (bucket?, prefix?);
            match s3::connect(access, bucket, &prefix) {
                // The variable may be meant for other programs, and must not stop a member. If the
                // bucket needs these CAs, the first upload reports its certificate.
                Err(_) if creates && access.variables.contains_key("AWS_CA_BUNDLE") => {
                    let mut access = access.clone();
                    access.variables.remove("AWS_CA_BUNDLE");
                    s3::connect(&access, bucket, &prefix)
                }
                outcome => outcome,
            }
        }
        "gs" => google::connect(access, bucket?, &prefix?),
        "az" => azure::connect(access, bucket?, &prefix?),
        _ => Err(refuse(format!("the URL of a backup must be {FORMS}"))),
    }
}

fn directory(url: &Url, text: &str, creates: bool) -> Result<Store, Error> {
    // `file:backups` would be read as a directory below the root.
    let dir = url.to_file_path().ok().filter(|_| text.contains("://"));
    let dir =
        dir.ok_or_else(|| refuse("a directory is named by its whole path: file:///DIRECTORY"))?;
    if creates {
        // A volume that is away must not stop a member. The first upload reports it.
        let _reported_later = directory::create_folder(&dir);
    } else if let Err(error) = std::fs::read_dir(&dir) {
        return Err(refuse(format!("open {dir:?}: {error}")));
    }
    Store::directory(dir).map_err(refuse)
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
    variables: &'a Variables,
    prefix: &str,
) -> Result<Vec<(K, &'a str)>, Error> {
    let mut known = Vec::new();
    for (name, value) in variables {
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
            ends(&["SERVICE_ACCOUNT_KEY", "CA_CERTIFICATE"]) || is_printable(value)
        };
        if !is_valid {
            return Err(invalid(name));
        }
        known.push((key, value));
    }
    Ok(known)
}

fn is_endpoint(variable: &str) -> bool {
    let is_switch = variable.contains("USE_FABRIC");
    !is_switch && (variable.contains("ENDPOINT") || variable.ends_with("BASE_URL"))
}

fn variable<'v>(variables: &'v Variables, name: &str) -> Option<&'v str> {
    Some(variables.get(name)?.trim()).filter(|value| !value.is_empty())
}

/// With the words that `object_store` takes.
fn parse_switch(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "1" | "true" | "on" | "yes" | "y" => Some(true),
        "0" | "false" | "off" | "no" | "n" => Some(false),
        _ => None,
    }
}

/// The bucket repeats requests itself.
fn no_retries() -> RetryConfig {
    RetryConfig {
        max_retries: 0,
        ..RetryConfig::default()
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

fn is_printable(text: &str) -> bool {
    text.bytes().all(|byte| (b' '..=b'~').contains(&byte))
}

fn invalid(variable: &str) -> Error {
    refuse(format!("the variable {variable} has an invalid value"))
}

/// Why the library has made no client.
fn unusable(error: object_store::Error) -> Error {
    match error {
        object_store::Error::Generic { source, .. } => refuse(source),
        error => refuse(error),
    }
}

fn refuse(reason: impl ToString) -> Error {
    Error::Settings(reason.to_string())
}

#[cfg(test)]
mod tests;
