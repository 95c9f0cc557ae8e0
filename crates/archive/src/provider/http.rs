//! The HTTP client under `object_store`.
//!
//! The library's own one limits the time of a whole request, which no limit fits, and refuses a
//! self-signed certificate as its own CA. This one reports its [`Activity`], and has the TLS rules
//! of the rest of ferrod. It speaks HTTP/1.1, so that each part gets a connection.

use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use ferrod_tls::ClientTls;
use ferrod_tls::internal::TrustedCas;
use futures_util::{TryStreamExt as _, stream};
use http_body_util::BodyExt as _;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
    HttpResponse, HttpResponseBody, HttpService,
};
use object_store::{ClientConfigKey as Key, ClientOptions};
use parking_lot::Mutex;
use reqwest::{Client, NoProxy, Proxy};

use super::{Activity, refuse};
use crate::access::BucketAccess;
use crate::error::Error;

/// It includes the look-up, in which a dead name server costs 5 seconds.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(12);
/// A body is sent in such steps, each of which counts as activity.
const STEP_BYTES: usize = 64 << 10;
const USER_AGENT: &str = concat!("ferrod/", env!("CARGO_PKG_VERSION"));

/// The options before the user's variables change them.
pub(super) fn default_options() -> ClientOptions {
    // Only an endpoint that the user has named can be without TLS.
    ClientOptions::new()
        .with_allow_http(true)
        .with_timeout_disabled()
        .with_connect_timeout(CONNECT_TIMEOUT)
}

/// Makes the clients for a bucket and for its credentials.
#[derive(Debug, Clone)]
pub(super) struct Connector {
    /// Each with the flag or variable that names it.
    ca_files: Vec<(&'static str, PathBuf)>,
}

impl Connector {
    pub(super) fn new(access: &BucketAccess) -> Connector {
        Connector {
            ca_files: Vec::new(),
        }
        .trusting("--backup-ca-file", access.ca_file.clone())
    }

    pub(super) fn trusting(mut self, setting: &'static str, file: Option<PathBuf>) -> Connector {
        self.ca_files.extend(file.map(|file| (setting, file)));
        self
    }

    fn tls(&self, options: &ClientOptions) -> Result<rustls::ClientConfig, Error> {
        if switch(options, Key::AllowInvalidCertificates)? {
            let unverified = ClientTls::new(ferrod_tls::ClientOptions {
                skip_verification: true,
                ..ferrod_tls::ClientOptions::default()
            });
            return Ok((*unverified.map_err(refuse)?.config()).clone());
        }
        let mut cas = match switch(options, Key::NoSystemCertificates)? {
            true => TrustedCas::default(),
            false => TrustedCas::of_system(),
        };
        let mut files = self.ca_files.clone();
        let of_proxy = "the variable *_PROXY_CA_CERTIFICATE";
        match options.get_config_value(&Key::ProxyCaCertificate) {
            Some(pem) if pem.contains("-----") => {
                cas.add(pem.as_bytes(), Path::new(of_proxy))
                    .map_err(refuse)?;
            }
            path => files.extend(path.map(|path| (of_proxy, path.into()))),
        }
        for (setting, path) in files {
            let pem = std::fs::read(&path);
            let pem = pem.map_err(|error| refuse(format!("{setting} {path:?}: {error}")))?;
            let added = cas.add(&pem, &path);
            added.map_err(|error| refuse(format!("{setting}: {error}")))?;
        }
        cas.client_config().map_err(refuse)
    }

    fn transport(&self, options: &ClientOptions) -> Result<Transport, Error> {
        let mut tls = self.tls(options)?;
        tls.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Transport {
            client: Mutex::new(client(options, &tls)?),
            options: options.clone(),
            tls,
        })
    }
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let transport = self.transport(options).map(HttpClient::new);
        transport.map_err(|error| object_store::Error::Generic {
            store: "HTTP",
            source: error.into(),
        })
    }
}

#[derive(Debug)]
struct Transport {
    client: Mutex<Client>,
    options: ClientOptions,
    tls: rustls::ClientConfig,
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let activity = Activity::current();
        if activity.needs_new_connection {
            let fresh = client(&self.options, &self.tls);
            *self.client.lock() = fresh.map_err(|e| HttpError::new(HttpErrorKind::Connect, e))?;
        }
        let client = self.client.lock().clone();
        let request = request.map(|body| watched(body, activity.clone()));
        let response = client.execute(request.try_into().map_err(failed)?).await;
        let response = http::Response::from(response.map_err(failed)?);
        activity.note();
        Ok(response.map(|body| {
            HttpResponseBody::new(body.map_err(failed).map_frame(move |frame| {
                activity.note();
                frame
            }))
        }))
    }
}

fn watched(body: HttpRequestBody, activity: Activity) -> reqwest::Body {
    // These are short, and come without a header for their length.
    if let Some(bytes) = body.as_bytes() {
        return bytes.clone().into();
    }
    let steps = |mut rest: Bytes| {
        let count = rest.len().div_ceil(STEP_BYTES);
        let step = move |_| Ok::<_, HttpError>(rest.split_to(rest.len().min(STEP_BYTES)));
        stream::iter((0..count).map(step))
    };
    let steps = body.into_data_stream().map_ok(steps).try_flatten();
    reqwest::Body::wrap_stream(steps.inspect_ok(move |_| activity.note()))
}

fn failed(error: reqwest::Error) -> HttpError {
    // The URL may have a signature.
    HttpError::new(HttpErrorKind::Unknown, error.without_url())
}

fn client(options: &ClientOptions, tls: &rustls::ClientConfig) -> Result<Client, Error> {
    let text = |key| options.get_config_value(&key);
    let time = |key| parsed(options, key, |text| humantime::parse_duration(text).ok());
    let mut builder = Client::builder()
        .tls_backend_preconfigured(tls.clone())
        .http1_only()
        .https_only(!switch(options, Key::AllowHttp)?)
        .user_agent(text(Key::UserAgent).as_deref().unwrap_or(USER_AGENT))
        .connect_timeout(time(Key::ConnectTimeout)?.unwrap_or(CONNECT_TIMEOUT));
    if let Some(proxy) = parsed(options, Key::ProxyUrl, |url| Proxy::all(url).ok())? {
        let excluded = text(Key::ProxyExcludes).and_then(|hosts| NoProxy::from_string(&hosts));
        builder = builder.proxy(proxy.no_proxy(excluded));
    }
    if let Some(limit) = time(Key::Timeout)? {
        builder = builder.timeout(limit);
    }
    if let Some(limit) = time(Key::ReadTimeout)? {
        builder = builder.read_timeout(limit);
    }
    if let Some(limit) = time(Key::PoolIdleTimeout)? {
        builder = builder.pool_idle_timeout(limit);
    }
    if let Some(count) = parsed(options, Key::PoolMaxIdlePerHost, |text| text.parse().ok())? {
        builder = builder.pool_max_idle_per_host(count);
    }
    builder.build().map_err(refuse)
}

fn switch(options: &ClientOptions, key: Key) -> Result<bool, Error> {
    Ok(parsed(options, key, super::parse_switch)? == Some(true))
}

fn parsed<T>(
    options: &ClientOptions,
    key: Key,
    parse: fn(&str) -> Option<T>,
) -> Result<Option<T>, Error> {
    let invalid = || super::invalid(&format!("*_{}", key.as_ref().to_ascii_uppercase()));
    let text = options.get_config_value(&key);
    text.map(|text| parse(&text).ok_or_else(invalid))
        .transpose()
}
