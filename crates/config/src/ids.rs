//! Ids of clusters and members, computed as in etcd.
//!
//! Clients and backups may move between clusters of etcd and of ferrod, so the same configuration
//! must result in the same ids.

pub use ferrod_raftlog::ClusterId;
use ferrod_raftlog::MemberId;
use sha1::{Digest, Sha1};

/// The id of an initial member: a hash of its peer URLs in any order and of the cluster token. The
/// name does not matter.
#[must_use]
pub fn initial_member_id<S: AsRef<str>>(peer_urls: &[S], token: &str) -> MemberId {
    let mut hash = hash_of_sorted(peer_urls);
    hash.update(token);
    MemberId(first_eight_bytes(hash))
}

/// The id of a member that is added to a running cluster at `unix_seconds`.
///
/// Because of the time, a member that was removed and added again has a new id, even with the same
/// URLs.
#[must_use]
pub fn added_member_id<S: AsRef<str>>(peer_urls: &[S], unix_seconds: i64) -> MemberId {
    let mut hash = hash_of_sorted(peer_urls);
    hash.update(unix_seconds.to_string());
    MemberId(first_eight_bytes(hash))
}

/// The id of a cluster with these initial members, in any order.
#[must_use]
pub fn cluster_id(members: &[MemberId]) -> ClusterId {
    let mut sorted = members.to_vec();
    sorted.sort_unstable();
    let mut hash = Sha1::new();
    for member in sorted {
        hash.update(member.0.to_be_bytes());
    }
    ClusterId(first_eight_bytes(hash))
}

fn hash_of_sorted<S: AsRef<str>>(texts: &[S]) -> Sha1 {
    let mut sorted: Vec<&str> = texts.iter().map(AsRef::as_ref).collect();
    sorted.sort_unstable();
    let mut hash = Sha1::new();
    for text in sorted {
        hash.update(text);
    }
    hash
}

pub(crate) fn first_eight_bytes(hash: Sha1) -> u64 {
    let digest = hash.finalize();
    let (head, _) = digest
        .split_first_chunk::<8>()
        .expect("a SHA-1 digest has 20 bytes");
    u64::from_be_bytes(*head)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKEN: &str = "etcd-cluster";
    const MEMBERS_OF_THREE: [&str; 3] =
        ["763c9e70aa15678a", "c1d9e1dcd87c1d32", "e1457ccd3cb8ac86"];
    const CLUSTER_OF_THREE: &str = "b3f2e713f201d0e2";

    #[test]
    fn ids_of_the_default_member_are_those_of_etcd() {
        let member = initial_member_id(&["http://localhost:2380"], TOKEN);
        assert_eq!(member.to_string(), "8e9e05c52164694d");
        assert_eq!(cluster_id(&[member]).to_string(), "cdf818194e3a8c32");
    }

    #[test]
    fn ids_of_a_cluster_of_three_are_those_of_etcd() {
        // Printed by etcd 3.5.1 started with these three members and the token `tkn`.
        let urls = [
            "http://127.0.0.1:32380",
            "http://127.0.0.1:42380",
            "http://127.0.0.1:52380",
        ];
        let members = urls.map(|url| initial_member_id(&[url], "tkn"));
        assert_eq!(members.map(|id| id.to_string()), MEMBERS_OF_THREE);
        assert_eq!(cluster_id(&members).to_string(), CLUSTER_OF_THREE);
    }

    #[test]
    fn the_order_of_urls_and_members_does_not_matter() {
        let one = initial_member_id(&["http://a:1", "http://b:1"], TOKEN);
        let other = initial_member_id(&["http://b:1", "http://a:1"], TOKEN);
        assert_eq!(one, other);
        let third = initial_member_id(&["http://c:1"], TOKEN);
        assert_eq!(cluster_id(&[one, third]), cluster_id(&[third, one]));
    }

    #[test]
    fn a_token_or_a_time_changes_the_id() {
        let urls = ["http://a:1"];
        assert_ne!(initial_member_id(&urls, "x"), initial_member_id(&urls, "y"));
        assert_ne!(added_member_id(&urls, 1), added_member_id(&urls, 2));
        // Both are hashes of the URLs and a suffix.
        assert_eq!(added_member_id(&urls, 17), initial_member_id(&urls, "17"));
    }
}
