//! Compares the certificate of a member with the address from which it calls, by the rules of etcd.
//!
//! A stolen certificate is then useless on other machines. A certificate without any host is valid
//! everywhere.

use std::net::IpAddr;
use std::time::Duration;

use ferrod_tls::ClientHosts;

/// Timeout for the requests to DNS.
const DNS_TIMEOUT: Duration = Duration::from_secs(10);

/// Checks that a certificate for these hosts may be used by a member at this address.
///
/// # Errors
/// What to change.
pub(crate) async fn check(hosts: &ClientHosts, caller: IpAddr) -> Result<(), String> {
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
    let forward = async {
        for name in names.iter().filter(|name| !name.starts_with("*.")) {
            let found = tokio::net::lookup_host((name.as_str(), 0)).await;
            if found.is_ok_and(|mut found| found.any(|place| place.ip() == caller)) {
                return true;
            }
        }
        false
    };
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
    found.unwrap_or(false)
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
