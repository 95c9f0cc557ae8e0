//! The addresses of this proxy and of others for the same cluster.
//!
//! Clients that read the list of members would find addresses which they may not reach. So they get
//! those of the proxies. The proxies find each other by keys that live as long as the proxy does,
//! in the form of etcd's client library:
//!
//! ```text
//! PREFIX/ADDRESS = {"Op":0,"Addr":"ADDRESS","Metadata":"{\"name\":\"HOST\"}"}
//! ```

use std::time::Duration;

use ferrod_client::{Client, KeyRange};
use ferrod_proto::etcdserverpb::{Member, MemberListResponse, PutRequest};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::upstream::Upstream;
use crate::error::Error;
use crate::flags::AddressFlags;

/// Pause after a failed registration.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The addresses of the proxies for a cluster.
pub(super) struct Directory {
    /// The address of this proxy; `None` if clients get those of the members.
    own: Option<Address>,
    /// Where the proxies register.
    registry: Option<Registry>,
}

struct Registry {
    /// Without a slash at the end.
    prefix: String,
    ttl_seconds: i64,
}

/// A proxy.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Address {
    /// Where clients reach it.
    url: String,
    /// The name of its machine.
    host: String,
}

/// The value of a key.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Row {
    /// Zero for an address that was added.
    op: u8,
    addr: String,
    /// JSON in JSON.
    #[serde(default)]
    metadata: serde_json::Value,
}

#[derive(Default, Serialize, Deserialize)]
struct Metadata {
    name: String,
}

impl Address {
    fn to_row(&self) -> Result<Vec<u8>, serde_json::Error> {
        let name = self.host.clone();
        let metadata = serde_json::to_string(&Metadata { name })?;
        serde_json::to_vec(&Row {
            op: 0,
            addr: self.url.clone(),
            metadata: metadata.into(),
        })
    }

    fn from_row(row: &[u8]) -> Option<Address> {
        let row: Row = serde_json::from_slice(row).ok()?;
        let metadata = row.metadata.as_str().map(serde_json::from_str::<Metadata>);
        Some(Address {
            url: row.addr,
            host: metadata.and_then(Result::ok).unwrap_or_default().name,
        })
    }

    fn into_member(self) -> Member {
        Member {
            name: self.host,
            client_urls: vec![self.url],
            ..Member::default()
        }
    }
}

impl Directory {
    pub(super) fn new(flags: &AddressFlags) -> Result<Directory, Error> {
        let (prefix, ttl) = (&flags.resolver_prefix, flags.resolver_ttl);
        let refuse = |text| Err(Error::Flags(text));
        if !prefix.is_empty() && ttl < 1 {
            return refuse(format!("invalid resolver-ttl {ttl}"));
        }
        if prefix.is_empty() && ttl > 0 {
            return refuse(format!("invalid resolver-prefix {prefix:?}"));
        }
        let url = flags.advertise_client_url.clone();
        if !prefix.is_empty() && url.is_empty() {
            return refuse(format!("invalid advertise-client-url {url:?}"));
        }
        let host = gethostname::gethostname().to_string_lossy().into_owned();
        Ok(Directory {
            own: (!url.is_empty()).then_some(Address { url, host }),
            registry: (!prefix.is_empty()).then(|| Registry {
                prefix: prefix.trim_end_matches('/').to_owned(),
                ttl_seconds: ttl,
            }),
        })
    }

    /// Whether proxies find each other.
    pub(super) fn is_shared(&self) -> bool {
        self.registry.is_some()
    }

    /// The list of proxies, as that of members; `None` if clients get the list of the members.
    pub(super) async fn list(&self, client: &Client) -> Option<MemberListResponse> {
        let own = self.own.as_ref()?;
        let mut addresses = match &self.registry {
            Some(registry) => registry.read(client).await,
            None => Vec::new(),
        };
        if addresses.is_empty() {
            addresses.push(own.clone());
        }
        Some(MemberListResponse {
            members: addresses.into_iter().map(Address::into_member).collect(),
            ..MemberListResponse::default()
        })
    }

    /// Keeps this proxy registered.
    pub(super) async fn register(&self, upstream: &Upstream) -> Error {
        loop {
            if let (Some(own), Some(registry)) = (&self.own, &self.registry)
                && let Err(error) = registry.register(own, &upstream.client()).await
            {
                let error = error.with_cause();
                tracing::warn!(error, "failed to register the proxy");
            }
            sleep(RETRY_PAUSE).await;
        }
    }
}

impl Registry {
    async fn read(&self, client: &Client) -> Vec<Address> {
        let keys = KeyRange::prefix(format!("{}/", self.prefix));
        let rows = match client.get(keys).await {
            Ok(found) => found.kvs,
            Err(error) => {
                let error = error.with_cause();
                tracing::warn!(error, "failed to read the addresses of the proxies");
                return Vec::new();
            }
        };
        let addresses = rows.iter().filter_map(|row| Address::from_row(&row.value));
        addresses.collect()
    }

    /// Registers an address, and returns when its lease is lost.
    async fn register(&self, own: &Address, client: &Client) -> Result<(), ferrod_client::Error> {
        let lease = client.lease_grant(self.ttl_seconds, 0).await?.id;
        let request = PutRequest {
            key: format!("{}/{}", self.prefix, own.url).into(),
            value: own.to_row().unwrap_or_default().into(),
            lease,
            ..PutRequest::default()
        };
        client.put_request(request).await?;
        tracing::info!(
            prefix = self.prefix,
            addr = own.url,
            lease = %format!("{lease:x}"),
            "registered new lease and endpoint"
        );
        let mut renewals = client.keep_alive(lease);
        while renewals.next().await?.is_some() {}
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn directory(url: &str, prefix: &str, ttl: i64) -> Result<Directory, String> {
        let made = Directory::new(&AddressFlags {
            advertise_client_url: url.to_owned(),
            resolver_prefix: prefix.to_owned(),
            resolver_ttl: ttl,
        });
        made.map_err(|error| error.to_string())
    }

    #[test]
    fn flags_must_fit() {
        assert!(!directory("a:1", "", 0).unwrap().is_shared());
        assert!(directory("a:1", "/p/", 5).unwrap().is_shared());
        for (url, prefix, ttl) in [("a:1", "/p", 0), ("a:1", "", 5), ("", "/p", 5)] {
            let refused = directory(url, prefix, ttl).err().unwrap();
            assert!(refused.starts_with("invalid "), "{refused}");
        }
    }

    #[test]
    fn rows_are_those_of_etcd() {
        let address = Address {
            url: "10.0.0.1:23790".to_owned(),
            host: "m1".to_owned(),
        };
        let row = address.to_row().unwrap();
        assert_eq!(
            String::from_utf8(row.clone()).unwrap(),
            r#"{"Op":0,"Addr":"10.0.0.1:23790","Metadata":"{\"name\":\"m1\"}"}"#
        );
        assert_eq!(Address::from_row(&row), Some(address));
        let bare = Address::from_row(br#"{"Op":0,"Addr":"a:1","Metadata":null}"#);
        assert_eq!(bare.unwrap().url, "a:1");
        assert_eq!(Address::from_row(b"{}"), None);
    }
}
