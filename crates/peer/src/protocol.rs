//! Checks whether two members are compatible.
//!
//! The protocol version of each member must not be below the minimum that the other one
//! understands. The same applies to the versions of etcd: neither may be below the minimum cluster
//! version of the other member, ignoring patch numbers.

use std::time::Duration;

use bytes::Bytes;
use ferrod_config::version::{ETCD_MIN_CLUSTER_VERSION, ETCD_VERSION};
use ferrod_proto::peer::{Hello, Welcome};
use prost::Message as _;

/// The protocol version of this member. It is increased when a message changes its meaning, or when
/// a new message is required.
pub(crate) const PROTOCOL: u32 = 2;
/// The first version in which the caller of a connection also accepts messages.
pub(crate) const PROTOCOL_BOTH_WAYS: u32 = 2;
/// The lowest protocol version that this member understands.
pub(crate) const PROTOCOL_MIN: u32 = 1;

const _: () = assert!(PROTOCOL_MIN <= PROTOCOL);

/// The call that carries raft's messages.
pub(crate) const TALK: &str = "/ferrod.peer.v1.Peer/Talk";
/// Time within which a caller must send its hello.
pub(crate) const HELLO_TIMEOUT: Duration = Duration::from_secs(5);
/// Limit of the size of a hello, which contains only a few names and URLs.
const HELLO_BYTES_MAX: usize = 64 << 10;

/// Decodes the hello of an unknown caller; `None` if it is invalid or too long. The limit matters
/// because many empty URLs need far more memory than bytes on the wire.
pub(crate) fn read_hello(bytes: Bytes) -> Option<Hello> {
    (bytes.len() <= HELLO_BYTES_MAX)
        .then(|| Hello::decode(bytes).ok())
        .flatten()
}

/// Checks the versions of a caller.
///
/// # Errors
/// The reason why the members are not compatible, for the log.
pub(crate) fn check_hello(hello: &Hello) -> Result<(), String> {
    check_spoken(hello.protocol, &hello.version)?;
    if hello.protocol_min > PROTOCOL {
        return Err(format!(
            "local protocol version {PROTOCOL} is too low: the caller understands {} and above",
            hello.protocol_min
        ));
    }
    let theirs = minor(&hello.min_cluster_version)?;
    if minor(ETCD_VERSION)? < theirs {
        return Err(format!(
            "local version {ETCD_VERSION} is too low: the caller understands {} and above",
            hello.min_cluster_version
        ));
    }
    Ok(())
}

/// Checks the versions of a member that was called.
///
/// # Errors
/// As [`check_hello`].
pub(crate) fn check_welcome(welcome: &Welcome) -> Result<(), String> {
    check_spoken(welcome.protocol, &welcome.version)
}

fn check_spoken(protocol: u32, version: &str) -> Result<(), String> {
    if protocol < PROTOCOL_MIN {
        return Err(format!(
            "remote protocol version {protocol} is too low: {PROTOCOL_MIN} and above are understood"
        ));
    }
    if minor(version)? < minor(ETCD_MIN_CLUSTER_VERSION)? {
        return Err(format!(
            "remote version {version} is too low: {ETCD_MIN_CLUSTER_VERSION} and above are understood"
        ));
    }
    Ok(())
}

/// Returns major and minor number.
fn minor(version: &str) -> Result<(u64, u64), String> {
    let mut parts = version.split('.');
    let mut number = || parts.next()?.parse().ok();
    let both = number().and_then(|major| Some((major, number()?)));
    both.ok_or_else(|| format!("{version:?} is not a version"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hello() -> Hello {
        Hello {
            version: ETCD_VERSION.to_owned(),
            min_cluster_version: ETCD_MIN_CLUSTER_VERSION.to_owned(),
            protocol: PROTOCOL,
            protocol_min: PROTOCOL_MIN,
            ..Hello::default()
        }
    }

    #[test]
    fn equal_and_compatible_versions_are_accepted() {
        assert_eq!(check_hello(&hello()), Ok(()));
        let newer = Hello {
            version: "4.1.0-rc.1".to_owned(),
            min_cluster_version: "3.7.9".to_owned(),
            protocol: PROTOCOL + 3,
            protocol_min: PROTOCOL,
            ..hello()
        };
        assert_eq!(check_hello(&newer), Ok(()));
    }

    /// covers: P-A-09
    #[test]
    fn a_long_hello_is_refused() {
        let with_urls = |count| Hello {
            peer_urls: vec![String::new(); count],
            ..hello()
        };
        let read = |hello: &Hello| read_hello(hello.encode_to_vec().into());
        assert_eq!(read(&with_urls(1_000)), Some(with_urls(1_000)));
        assert_eq!(read(&with_urls(HELLO_BYTES_MAX / 2)), None);
        assert_eq!(read_hello(Bytes::from_static(b"hello")), None);
    }

    #[test]
    fn incompatible_versions_are_refused_with_the_reason() {
        let refused = |change: fn(&mut Hello)| {
            let mut hello = hello();
            change(&mut hello);
            check_hello(&hello).unwrap_err()
        };
        for (text, expected) in [
            (refused(|hello| hello.protocol = 0), "remote protocol"),
            (
                refused(|hello| hello.protocol_min = PROTOCOL + 1),
                "local protocol",
            ),
            (
                refused(|hello| hello.version = "2.3.8".to_owned()),
                "remote version 2.3.8 is too low",
            ),
            (
                refused(|hello| hello.min_cluster_version = "3.8.0".to_owned()),
                "local version",
            ),
            (
                refused(|hello| hello.version.clear()),
                "\"\" is not a version",
            ),
            (
                refused(|hello| hello.min_cluster_version = "three".to_owned()),
                "\"three\" is not a version",
            ),
        ] {
            assert!(text.contains(expected), "{text}");
        }
        let old = Welcome {
            version: ETCD_VERSION.to_owned(),
            protocol: 0,
            ..Welcome::default()
        };
        assert!(check_welcome(&old).is_err());
    }
}
