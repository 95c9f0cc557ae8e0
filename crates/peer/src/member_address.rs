//! Compares the certificate of a member with the address from which it calls, by the rules of etcd.
//!
//! A stolen certificate is then useless on other machines. A certificate without any host is valid
//! everywhere.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ferrod_tls::ClientHosts;
use futures_util::StreamExt as _;
use tokio::time::Instant;

use super::resolver::DNS_TIMEOUT;

/// Time for which a check that has passed is not repeated.
const VALIDITY: Duration = Duration::from_secs(30);
/// Limit of the names of one certificate that are looked up at the same time.
const LOOK_UPS_MAX: usize = 16;

/// Checks callers, and remembers for a while who has passed. If DNS is slow, a caller gives up before
/// its check ends, and its next attempt needs the result.
#[derive(Default)]
pub(crate) struct AddressChecks {
    passed: Mutex<BTreeMap<NamedAddress, Instant>>,
}

/// An address, with the names of a certificate.
type NamedAddress = (IpAddr, Vec<String>);

impl AddressChecks {
    /// Checks that a certificate for these hosts may be used by a member at this address.
    ///
    /// # Errors
    /// What to change.
    pub(crate) async fn check(&self, hosts: &ClientHosts, caller: IpAddr) -> Result<(), String> {
        // Only what DNS has said holds for other certificates with the same names.
        if hosts.names.is_empty() || hosts.addresses.contains(&caller) {
            return check(hosts, caller).await;
        }
        let passed = || self.passed.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (caller, hosts.names.clone());
        passed().retain(|_, at| at.elapsed() < VALIDITY);
        if !passed().contains_key(&key) {
            check(hosts, caller).await?;
            passed().insert(key, Instant::now());
        }
        Ok(())
    }
}

async fn check(hosts: &ClientHosts, caller: IpAddr) -> Result<(), String> {
    let ClientHosts { addresses, names } = hosts;
    let is_for_all = addresses.is_empty() && names.is_empty();
    if is_for_all || addresses.contains(&caller) || is_named(names, caller).await {
        return Ok(());
    }
    let addresses = addresses.iter().map(IpAddr::to_string);
    let all: Vec<String> = names.iter().cloned().chain(addresses).collect();
    let as_in_etcd = match names.as_slice() {
        [] => format!(
            "x509: certificate is valid for {}, not {caller}",
            all.join(", ")
        ),
        _ => format!(
            "tls: \"{caller}\" does not match any of DNSNames {}",
            ferrod_gotext::quote_list(names)
        ),
    };
    Err(format!(
        "{as_in_etcd}; issue a certificate that lists the member's address, or set --peer-skip-client-san-verification"
    ))
}

/// Whether DNS leads from one of the names to the address, or from the address to one of the names.
async fn is_named(names: &[String], caller: IpAddr) -> bool {
    if names.is_empty() {
        return false;
    }
    let mut hosts = names.to_vec();
    hosts.retain(|name| !name.starts_with("*."));
    let forward = futures_util::stream::iter(hosts)
        .map(move |host| leads_to(host, caller))
        .buffer_unordered(LOOK_UPS_MAX)
        .any(std::future::ready);
    let reverse = async {
        let found = ferrod_srv::names_of(caller).await.unwrap_or_default();
        let is_listed = |host: &String| names.iter().any(|name| fits(name, host));
        found.iter().any(is_listed)
    };
    let found = async {
        tokio::select! {
            true = forward => true,
            true = reverse => true,
            else => false,
        }
    };
    let found = tokio::time::timeout(DNS_TIMEOUT, found).await;
    if found.is_err() {
        tracing::warn!(%caller, "DNS did not answer for the names in the certificate of a peer");
    }
    found.unwrap_or(false)
}

async fn leads_to(host: String, caller: IpAddr) -> bool {
    let found = tokio::net::lookup_host((host, 0)).await;
    found.is_ok_and(|mut found| found.any(|place| place.ip() == caller))
}

/// Whether a name of a certificate is that of a host. Unlike elsewhere, a wildcard stands for any
/// number of labels, as in etcd.
fn fits(name: &str, host: &str) -> bool {
    let (name, host) = (name.to_ascii_lowercase(), host.to_ascii_lowercase());
    match name.strip_prefix('*') {
        Some(parent) => parent.starts_with('.') && host.ends_with(parent),
        None => name == host,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hosts(addresses: &[&str], names: &[&str]) -> ClientHosts {
        ClientHosts {
            addresses: addresses.iter().map(|ip| ip.parse().unwrap()).collect(),
            names: names.iter().map(|&name| name.to_owned()).collect(),
        }
    }

    #[tokio::test]
    async fn a_certificate_is_bound_to_its_hosts() {
        let caller = "127.0.0.1".parse().unwrap();
        for good in [
            hosts(&[], &[]),
            hosts(&["10.0.0.1", "127.0.0.1"], &[]),
            hosts(&["10.0.0.1"], &["localhost"]),
        ] {
            assert_eq!(check(&good, caller).await, Ok(()), "{good:?}");
        }
        let refused = check(&hosts(&["10.0.0.1", "::1"], &[]), caller).await;
        let reason = refused.unwrap_err();
        assert!(
            reason.contains("x509: certificate is valid for 10.0.0.1, ::1, not 127.0.0.1"),
            "{reason}"
        );
    }

    #[test]
    fn wildcards_stand_for_any_number_of_labels() {
        assert!(fits("*.etcd.svc", "a.B.etcd.svc") && fits("A", "a"));
        assert!(!fits("*.etcd.svc", "etcd.svc") && !fits("*etcd", "my-etcd"));
    }
}
