//! The settings of Azure Blob Storage.

use object_store::azure::{AzureConfigKey as Key, MicrosoftAzureBuilder};
use object_store::path::Path;

use super::http::{Connector, default_options};
use super::{
    Store, Variables, invalid, is_http, is_name, is_printable, no_retries, plain_url, refuse,
    require, settings, unusable, variable,
};
use crate::access::BucketAccess;
use crate::error::Error;

const CONNECTION_STRING: &str = "AZURE_STORAGE_CONNECTION_STRING";

pub(super) fn connect(
    access: &BucketAccess,
    container: &str,
    prefix: &Path,
) -> Result<Store, Error> {
    let client = builder(access)?.with_container_name(container).build();
    Ok(Store::cloud(client.map_err(unusable)?, None, prefix))
}

pub(super) fn builder(access: &BucketAccess) -> Result<MicrosoftAzureBuilder, Error> {
    let mut builder = MicrosoftAzureBuilder::new()
        .with_client_options(default_options())
        .with_http_connector(Connector::new(access))
        .with_retry(no_retries());
    for (key, value) in settings(&access.variables, "AZURE_")? {
        builder = builder.with_config(key, value);
    }
    // Beside complete settings, those of Azure's tools may be meant for another account.
    if !has_credentials(&builder) || builder.get_config_value(&Key::AccountName).is_none() {
        for (key, value) in settings_of_tools(&access.variables)? {
            match builder.get_config_value(&key) {
                None => builder = builder.with_config(key, value),
                Some(account) if key == Key::AccountName && account != value => break,
                Some(_) => {}
            }
        }
    }
    require(
        has_credentials(&builder),
        access,
        "AZURE_STORAGE_ACCOUNT_NAME and AZURE_STORAGE_ACCOUNT_KEY",
    )?;
    if let Some(endpoint) = &access.endpoint {
        builder = builder.with_endpoint(endpoint.clone());
    }
    if let Some(endpoint) = access.variables.get("IDENTITY_ENDPOINT") {
        builder = builder.with_msi_endpoint(endpoint);
    }
    Ok(builder)
}

fn has_credentials(builder: &MicrosoftAzureBuilder) -> bool {
    let has = |key| builder.get_config_value(&key).is_some();
    let is_application = has(Key::ClientId)
        && has(Key::AuthorityId)
        && (has(Key::ClientSecret) || has(Key::FederatedTokenFile));
    match builder.get_config_value(&Key::CredentialType).as_deref() {
        None | Some("auto") => {
            is_application || has(Key::AccessKey) || has(Key::SasKey) || has(Key::Token)
        }
        Some(kind) => kind != "managed_identity",
    }
}

/// The variables of Azure's own tools, which `object_store` does not know. The account comes first.
fn settings_of_tools(variables: &Variables) -> Result<Vec<(Key, String)>, Error> {
    if let Some(text) = variable(variables, CONNECTION_STRING) {
        return parse_connection_string(text).ok_or_else(|| {
            refuse(format!(
                "{CONNECTION_STRING} needs a valid AccountName or BlobEndpoint, and AccountKey or SharedAccessSignature"
            ))
        });
    }
    let account = variable(variables, "AZURE_STORAGE_ACCOUNT");
    if !account.is_none_or(is_name) {
        return Err(invalid("AZURE_STORAGE_ACCOUNT"));
    }
    let key = variable(variables, "AZURE_STORAGE_KEY");
    Ok(present([
        (Key::AccountName, account),
        (Key::AccessKey, key),
    ]))
}

fn parse_connection_string(text: &str) -> Option<Vec<(Key, String)>> {
    let field = |wanted: &str| {
        let mut fields = text
            .split(';')
            .filter_map(|field| field.trim().split_once('='));
        let found = fields.find(|(name, _)| name.eq_ignore_ascii_case(wanted));
        found
            .map(|(_, value)| value)
            .filter(|value| !value.is_empty() && is_printable(value))
    };
    let url = field("BlobEndpoint").and_then(plain_url);
    let account = field("AccountName").or_else(|| url.as_ref()?.host_str()?.split('.').next())?;
    let scheme = field("DefaultEndpointsProtocol").unwrap_or("https");
    let suffix = field("EndpointSuffix").unwrap_or("core.windows.net");
    let usual = format!("{scheme}://{account}.blob.{suffix}");
    let endpoint = field("BlobEndpoint")
        .unwrap_or(&usual)
        .trim_end_matches('/');
    let (key, signature) = (field("AccountKey"), field("SharedAccessSignature"));
    let is_valid = is_name(account) && is_http(endpoint) && key.or(signature).is_some();
    is_valid.then(|| {
        present([
            (Key::AccountName, Some(account)),
            (Key::Endpoint, Some(endpoint)),
            (Key::AccessKey, key),
            (Key::SasKey, signature),
        ])
    })
}

fn present<const N: usize>(settings: [(Key, Option<&str>); N]) -> Vec<(Key, String)> {
    let owned = |(key, value): (Key, Option<&str>)| Some((key, value?.to_owned()));
    settings.into_iter().filter_map(owned).collect()
}
