//! Compares URLs by the addresses that they resolve to.

use std::time::Duration;

use ferrod_config::{MemberUrl, Scheme};

/// Limit of waiting for names that cannot be resolved yet, because members and name servers are
/// often started together.
pub(super) const PATIENCE: Duration = Duration::from_secs(30);
pub(super) const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The result of comparing two lists of URLs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AddressComparison {
    /// All addresses are equal.
    Same,
    /// Some addresses differ.
    Different,
    /// A name could not be resolved.
    Unknown,
}

/// Compares two lists in any order. Names are resolved only if the texts differ. Only the first
/// address of a name counts.
pub(super) async fn compare_addresses(
    ours: &[MemberUrl],
    theirs: &[MemberUrl],
) -> AddressComparison {
    if sorted(ours) == sorted(theirs) {
        return AddressComparison::Same;
    }
    if ours.len() != theirs.len() {
        return AddressComparison::Different;
    }
    match tokio::join!(look_up(ours), look_up(theirs)) {
        (Some(ours), Some(theirs)) if ours == theirs => AddressComparison::Same,
        (Some(_), Some(_)) => AddressComparison::Different,
        _ => AddressComparison::Unknown,
    }
}

/// Whether all addresses are equal. Waits a while for names that cannot be resolved yet.
pub(super) async fn have_same_addresses(ours: &[MemberUrl], theirs: &[MemberUrl]) -> bool {
    let comparing = async {
        loop {
            match compare_addresses(ours, theirs).await {
                AddressComparison::Unknown => tokio::time::sleep(RETRY_PAUSE).await,
                compared => return compared == AddressComparison::Same,
            }
        }
    };
    let compared = tokio::time::timeout(PATIENCE, comparing).await;
    compared.unwrap_or(false)
}

fn sorted(urls: &[MemberUrl]) -> Vec<&str> {
    let mut texts: Vec<&str> = urls.iter().map(MemberUrl::as_str).collect();
    texts.sort_unstable();
    texts
}

/// Schemes and addresses, sorted; `None` if a name cannot be resolved.
async fn look_up(urls: &[MemberUrl]) -> Option<Vec<(Scheme, String)>> {
    let mut addresses = Vec::new();
    for url in urls {
        // `localhost` may have two addresses, and a unix socket has none.
        let address = if url.scheme().is_unix() || url.host() == "localhost" {
            url.address().to_owned()
        } else {
            let mut found = tokio::net::lookup_host(url.address()).await.ok()?;
            found.next()?.to_string()
        };
        addresses.push((url.scheme(), address));
    }
    addresses.sort_unstable();
    Some(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn compared(ours: &str, theirs: &str) -> AddressComparison {
        let urls = |text| MemberUrl::parse_list(text).unwrap();
        compare_addresses(&urls(ours), &urls(theirs)).await
    }

    #[tokio::test]
    async fn names_are_looked_up_only_where_texts_differ() {
        for (ours, theirs, expected) in [
            (
                "http://no-such-host.invalid:1",
                "http://no-such-host.invalid:1",
                AddressComparison::Same,
            ),
            (
                "http://no-such-host.invalid:1",
                "http://127.0.0.1:1",
                AddressComparison::Unknown,
            ),
            (
                "http://127.0.0.1:1",
                "http://127.0.0.1:01",
                AddressComparison::Same,
            ),
            (
                "http://127.0.0.1:1",
                "https://127.0.0.1:1",
                AddressComparison::Different,
            ),
            (
                "http://127.0.0.1:1",
                "http://127.0.0.1:2",
                AddressComparison::Different,
            ),
            (
                "http://127.0.0.1:1",
                "http://127.0.0.1:1,http://127.0.0.1:2",
                AddressComparison::Different,
            ),
            (
                "http://localhost:1",
                "http://127.0.0.1:1",
                AddressComparison::Different,
            ),
            (
                "http://127.0.0.1:1,http://127.0.0.1:2",
                "http://127.0.0.1:02,http://127.0.0.1:1",
                AddressComparison::Same,
            ),
            (
                "unix://a:1",
                "http://127.0.0.1:1",
                AddressComparison::Different,
            ),
        ] {
            assert_eq!(
                compared(ours, theirs).await,
                expected,
                "{ours} and {theirs}"
            );
        }
    }
}
