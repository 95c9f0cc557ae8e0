//! What a member's log began with.
//!
//! Raft keeps logs equal, and assumes that all members apply them to the same state. A restore
//! breaks this unless each initial member got the same backup. So the initial members compare their
//! origins when they first meet, and do not talk if they differ.

use std::fmt;

use ferrod_proto::peer::{self, origin::Kind};
use serde::{Deserialize, Serialize};

/// The state to which a member has applied the first entry of the log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Origin {
    /// The member got its state from another one, or cannot tell any more.
    #[default]
    Unknown,
    /// The whole state follows from the log.
    Empty,
    /// The member had data that are in no entry. They are identified if other initial members can
    /// have other ones.
    Restored(Option<RestoredData>),
}

/// Identifies the data of a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredData {
    /// Their revision, at least 1.
    pub revision: i64,
    /// Equal for the same keys, users and leases.
    pub fingerprint: u64,
}

impl Origin {
    /// Whether members with these origins certainly began with different data.
    #[must_use]
    pub fn contradicts(self, other: Origin) -> bool {
        match (self, other) {
            (Origin::Restored(Some(one)), Origin::Restored(Some(other))) => one != other,
            (Origin::Empty, Origin::Restored(_)) | (Origin::Restored(_), Origin::Empty) => true,
            _ => false,
        }
    }

    /// Converts the origin into its wire type.
    #[must_use]
    pub fn to_wire(self) -> peer::Origin {
        let (kind, data) = match self {
            Origin::Unknown => (Kind::Unknown, None),
            Origin::Empty => (Kind::Empty, None),
            Origin::Restored(data) => (Kind::Restored, data),
        };
        peer::Origin {
            kind: kind as i32,
            revision: data.map_or(0, |data| data.revision),
            fingerprint: data.map_or(0, |data| data.fingerprint),
        }
    }

    /// Converts the origin of another member. Older versions send none.
    #[must_use]
    pub fn from_wire(origin: Option<peer::Origin>) -> Origin {
        let origin = origin.unwrap_or_default();
        match origin.kind() {
            Kind::Unknown => Origin::Unknown,
            Kind::Empty => Origin::Empty,
            Kind::Restored => Origin::Restored((origin.revision > 0).then_some(RestoredData {
                revision: origin.revision,
                fingerprint: origin.fingerprint,
            })),
        }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::Unknown => f.write_str("unknown data"),
            Origin::Empty => f.write_str("no data"),
            Origin::Restored(None) => f.write_str("a restored backup"),
            Origin::Restored(Some(RestoredData {
                revision,
                fingerprint,
            })) => {
                write!(
                    f,
                    "a restored backup (revision {revision}, fingerprint {fingerprint:016x})"
                )
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// covers: M-12
    #[test]
    fn only_what_is_known_can_contradict() {
        let restored = |revision, fingerprint| {
            Origin::Restored(Some(RestoredData {
                revision,
                fingerprint,
            }))
        };
        let known = [
            Origin::Empty,
            restored(5, 1),
            restored(5, 2),
            restored(6, 1),
        ];
        for one in known {
            assert_eq!(Origin::from_wire(Some(one.to_wire())), one);
            for other in known {
                assert_eq!(one.contradicts(other), one != other);
            }
            assert!(!one.contradicts(Origin::from_wire(None)));
            assert_eq!(
                Origin::Restored(None).contradicts(one),
                one == Origin::Empty
            );
        }
    }
}
