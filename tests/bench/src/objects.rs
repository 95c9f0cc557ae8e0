//! Keys and values like those of an apiserver.
//!
//! The values are calibrated on objects that kube-apiserver 1.34.3 has stored; the test below has
//! their figures. A value ends with the time at which it was due.

mod shape;

use std::time::Duration;

use bytes::Bytes;
use fastrand::Rng;

use shape::{Shape, VARIANTS};

const STAMP_BYTES: usize = 8;
/// Keys of watched resources end with this many digits, which number the object.
const SLOT_DIGITS: usize = 8;

/// The busy resources of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Resource {
    Leases,
    Nodes,
    Pods,
    Events,
}

impl Resource {
    pub(crate) const ALL: [Resource; 4] = [Self::Leases, Self::Nodes, Self::Pods, Self::Events];

    pub(crate) fn prefix(self) -> &'static str {
        match self {
            Self::Leases => "/registry/leases/",
            Self::Nodes => "/registry/minions/",
            Self::Pods => "/registry/pods/",
            Self::Events => "/registry/events/",
        }
    }

    /// The first key after the prefix.
    pub(crate) fn end(self) -> Bytes {
        end_of(self.prefix())
    }

    pub(crate) fn value_len(self, slot: usize) -> usize {
        self.shape().len(slot % VARIANTS)
    }

    pub(crate) fn value_len_mean(self) -> usize {
        self.value_len(VARIANTS / 2)
    }

    fn shape(self) -> Shape {
        match self {
            Self::Leases => Shape {
                len_min: 480,
                len_max: 511,
                new_max: 40,
                short_max: 4,
                long_max: 38,
                long_percent: 32,
                characters: 88,
            },
            Self::Nodes => Shape {
                len_min: 4_800,
                len_max: 10_900,
                new_max: 23,
                short_max: 4,
                long_max: 69,
                long_percent: 41,
                characters: 73,
            },
            Self::Pods => Shape {
                len_min: 5_000,
                len_max: 12_100,
                new_max: 15,
                short_max: 17,
                long_max: 81,
                long_percent: 29,
                characters: 88,
            },
            Self::Events => Shape {
                len_min: 595,
                len_max: 740,
                new_max: 40,
                short_max: 5,
                long_max: 79,
                long_percent: 16,
                characters: 88,
            },
        }
    }

    /// The key of an object. A pod that replaces another has the same slot and another name.
    pub(crate) fn key(self, slot: usize, generation: u32) -> Bytes {
        let (prefix, team) = (self.prefix(), slot % 500);
        let id = Rng::with_seed((slot as u64) << 20 | u64::from(generation)).u64(..);
        let pod = id >> 24;
        match self {
            Self::Leases => format!("{prefix}kube-node-lease/node-{slot:08}"),
            Self::Nodes => format!("{prefix}node-{slot:08}"),
            Self::Pods => format!("{prefix}team-{team:03}/web-{pod:010x}-{slot:08}"),
            Self::Events => format!("{prefix}team-{team:03}/web-{pod:010x}.{slot:016x}"),
        }
        .into()
    }
}

/// The first key after a prefix, which is text and not empty.
pub(crate) fn end_of(prefix: &str) -> Bytes {
    let mut end = prefix.as_bytes().to_vec();
    end[prefix.len() - 1] += 1;
    end.into()
}

/// The slot in the key of a watched resource.
pub(crate) fn slot_of(key: &[u8]) -> Option<usize> {
    let digits = key.last_chunk::<SLOT_DIGITS>()?;
    std::str::from_utf8(digits).ok()?.parse().ok()
}

/// When the write of a value was due, since the traffic began.
pub(crate) fn stamp_of(value: &[u8]) -> Option<Duration> {
    let nanos = u64::from_le_bytes(*value.last_chunk::<STAMP_BYTES>()?);
    Some(Duration::from_nanos(nanos))
}

/// Values of one resource.
#[derive(Debug)]
pub(crate) struct Values(Vec<Vec<u8>>);

impl Values {
    /// `encrypted` makes random bytes, as an apiserver with encryption at rest does.
    pub(crate) fn new(resource: Resource, encrypted: bool) -> Self {
        let variant = |variant| {
            let mut value = resource.shape().generate(variant);
            if encrypted {
                Rng::with_seed(variant as u64).fill(&mut value);
            }
            value
        };
        Self((0..VARIANTS).map(variant).collect())
    }

    pub(crate) fn make(&self, slot: usize, due: Duration) -> Bytes {
        let mut value = self.0[slot % VARIANTS].clone();
        let at = value.len() - STAMP_BYTES;
        value[at..].copy_from_slice(&(due.as_nanos() as u64).to_le_bytes());
        value.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_have_the_size_of_real_objects_and_shrink_as_much() {
        // The mean length, and what zstd 1 and LZ4 leave of it.
        let real = [
            (Resource::Leases, [496.0, 0.765, 0.803]),
            (Resource::Nodes, [7862.0, 0.417, 0.572]),
            (Resource::Pods, [8558.0, 0.351, 0.442]),
            (Resource::Events, [668.0, 0.698, 0.787]),
        ];
        for (resource, real) in real {
            let made = figures(&Values::new(resource, false));
            let is_near = |(made, real): (&f64, f64)| (made / real - 1.0).abs() < 0.07;
            assert!(made.iter().zip(real).all(is_near), "{resource:?}: {made:?}");
            assert!(figures(&Values::new(resource, true))[1] > 1.0);
        }
    }

    fn figures(values: &Values) -> [f64; 3] {
        let sum = |len: fn(&Vec<u8>) -> usize| values.0.iter().map(len).sum::<usize>() as f64;
        let plain = sum(Vec::len);
        let zstd = sum(|value| zstd::bulk::compress(value, 1).unwrap().len());
        let lz4 = sum(|value| lz4::block::compress(value, None, false).unwrap().len());
        [plain / VARIANTS as f64, zstd / plain, lz4 / plain]
    }

    #[test]
    fn slots_and_stamps_are_found_again() {
        assert_eq!(slot_of(&Resource::Pods.key(1234, 7)), Some(1234));
        assert_ne!(Resource::Pods.key(1, 1), Resource::Pods.key(1, 2));
        let due = Duration::from_millis(12);
        assert_eq!(
            stamp_of(&Values::new(Resource::Leases, false).make(3, due)),
            Some(due)
        );
    }
}
