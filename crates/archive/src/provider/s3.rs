//! The settings of Amazon S3, and of the servers that speak its protocol.

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key, Checksum};
use object_store::path::Path;

use super::http::{Connector, default_options};
use super::{
    Store, no_retries, parse_switch, plain_url, refuse, require, settings, unusable, variable,
};
use crate::access::BucketAccess;
use crate::error::Error;

/// The only domain that `object_store` knows.
const DOMAIN: &str = "amazonaws.com";
/// The domains of the regions that begin so.
const OTHER_DOMAINS: [(&str, &str); 4] = [
    ("cn-", "amazonaws.com.cn"),
    ("eusc-", "amazonaws.eu"),
    ("us-iso-", "c2s.ic.gov"),
    ("us-isob-", "sc2s.sgov.gov"),
];

pub(super) fn connect(access: &BucketAccess, bucket: &str, prefix: &Path) -> Result<Store, Error> {
    let builder = builder(access, bucket)?;
    let plain = builder.clone().build().map_err(unusable)?;
    // The signature needs this hash anyway.
    let with_checksums = builder
        .with_credentials(plain.credentials().clone())
        .with_checksum_algorithm(Checksum::SHA256);
    let with_checksums = with_checksums.build().map_err(unusable)?;
    Ok(Store::cloud(plain, Some(with_checksums), prefix))
}

pub(super) fn builder(access: &BucketAccess, bucket: &str) -> Result<AmazonS3Builder, Error> {
    let bundle = variable(&access.variables, "AWS_CA_BUNDLE").map(Into::into);
    let mut builder = AmazonS3Builder::new()
        .with_client_options(default_options())
        .with_http_connector(Connector::new(access).trusting("AWS_CA_BUNDLE", bundle))
        .with_retry(no_retries());
    for (key, value) in settings(&access.variables, "AWS_")? {
        builder = builder.with_config(key, value);
    }
    let given = builder.clone();
    let get = |key| given.get_config_value(&key);
    let has_keys = get(Key::AccessKeyId)
        .or(get(Key::SecretAccessKey))
        .is_some();
    let has_identity = get(Key::WebIdentityTokenFile)
        .and(get(Key::RoleArn))
        .is_some();
    require(
        has_keys || has_identity,
        access,
        "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
    )?;

    let region = get(Key::Region).unwrap_or_else(|| "us-east-1".to_owned());
    let endpoint = (access.endpoint.clone())
        .or(get(Key::S3Endpoint))
        .or(get(Key::Endpoint));
    if has_identity && !has_keys {
        let service = token_service(get(Key::StsEndpoint), endpoint.as_deref(), &region)?;
        builder = builder.with_config(Key::StsEndpoint, service);
    }
    let is_virtual = get(Key::VirtualHostedStyleRequest).and_then(|text| parse_switch(&text));
    let regional = other_domain(&region).map(|domain| match is_virtual {
        Some(true) => format!("https://{bucket}.s3.{region}.{domain}"),
        _ => format!("https://s3.{region}.{domain}"),
    });
    if let Some(endpoint) = endpoint.or(regional) {
        builder = builder.with_config(Key::S3Endpoint, endpoint);
    }
    Ok(builder.with_bucket_name(bucket))
}

fn other_domain(region: &str) -> Option<&'static str> {
    let found = OTHER_DOMAINS
        .iter()
        .find(|(start, _)| region.starts_with(start));
    found.map(|(_, domain)| *domain)
}

/// Who gets the token of a web identity. It is a secret, so this is never guessed.
fn token_service(
    named: Option<String>,
    endpoint: Option<&str>,
    region: &str,
) -> Result<String, Error> {
    let domain = other_domain(region).unwrap_or(DOMAIN);
    let is_amazon = |host: &str| host.ends_with(&format!(".{domain}"));
    let endpoint = endpoint.and_then(plain_url);
    match named {
        Some(url) if url.starts_with("https://") => Ok(url),
        None if endpoint.is_none_or(|url| url.host_str().is_some_and(is_amazon)) => {
            Ok(format!("https://sts.{region}.{domain}"))
        }
        _ => Err(refuse(
            "set AWS_ENDPOINT_URL_STS to the https:// URL of the service that may get the token of AWS_WEB_IDENTITY_TOKEN_FILE",
        )),
    }
}
