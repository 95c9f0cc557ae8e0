//! Keys and values like those of an apiserver.
//!
//! A value has the parts of a real object: managed fields, names, settings and random ids. Their
//! shares make it shrink as much as real ones do. It ends with the time at which it was due.

use std::fmt::Write as _;
use std::time::Duration;

use bytes::Bytes;
use fastrand::Rng;

/// Different values of each resource. No store compares the values of different keys.
const VARIANTS: usize = 64;
const STAMP_BYTES: usize = 8;
/// Keys of watched resources end with this many digits, which number the object.
const SLOT_DIGITS: usize = 8;

const WORDS: &str = "affinity allocatable annotations apiVersion args automountServiceAccountToken \
    capabilities capacity command conditions configMap containerID containerPort containerStatuses \
    containers controller cpu defaultMode dnsPolicy downwardAPI effect emptyDir enableServiceLinks \
    env ephemeral-storage expirationSeconds failureThreshold fieldPath fieldRef finishedAt \
    generateName holderIdentity hostIP httpGet image imageID imagePullPolicy initContainers \
    initialDelaySeconds items key kind kube-api-access kubelet labels lastProbeTime lastState \
    lastTransitionTime leaseDurationSeconds limits livenessProbe memory message metadata mountPath \
    name namespace nodeName nodeSelector operator ownerReferences path periodSeconds phase podIP \
    pod-template-hash port ports preemptionPolicy priority projected protocol qosClass readOnly \
    readinessProbe ready reason renewTime requests resources restartCount restartPolicy runAsUser \
    running schedulerName scheme secretKeyRef securityContext serviceAccountName sources spec \
    startTime started state status successThreshold terminationGracePeriodSeconds \
    terminationMessagePath timeoutSeconds tolerations type uid value valueFrom volumeMounts volumes";

/// The busy resources of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Resource {
    Leases,
    Nodes,
    Pods,
    Events,
}

impl Resource {
    pub(super) const ALL: [Resource; 4] = [Self::Leases, Self::Nodes, Self::Pods, Self::Events];

    pub(super) fn prefix(self) -> &'static str {
        match self {
            Self::Leases => "/registry/leases/",
            Self::Nodes => "/registry/minions/",
            Self::Pods => "/registry/pods/",
            Self::Events => "/registry/events/",
        }
    }

    /// The first key after the prefix.
    pub(super) fn end(self) -> Bytes {
        format!("{}0", self.prefix().trim_end_matches('/')).into()
    }

    pub(super) fn value_len(self) -> usize {
        match self {
            Self::Leases | Self::Events => 800,
            Self::Nodes | Self::Pods => 10_000,
        }
    }

    /// The key of an object. A pod that replaces another has the same slot and another name.
    pub(super) fn key(self, slot: usize, generation: u32) -> Bytes {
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

/// The slot in the key of a watched resource.
pub(super) fn slot_of(key: &[u8]) -> Option<usize> {
    let digits = key.last_chunk::<SLOT_DIGITS>()?;
    std::str::from_utf8(digits).ok()?.parse().ok()
}

/// When the write of a value was due, since the traffic began.
pub(super) fn stamp_of(value: &[u8]) -> Option<Duration> {
    let nanos = u64::from_le_bytes(*value.last_chunk::<STAMP_BYTES>()?);
    Some(Duration::from_nanos(nanos))
}

/// Values of one resource.
#[derive(Debug)]
pub(super) struct Values(Vec<Vec<u8>>);

impl Values {
    /// `encrypted` makes random bytes, as an apiserver with encryption at rest does.
    pub(super) fn new(len: usize, encrypted: bool) -> Self {
        let variant = |seed| {
            let mut rng = Rng::with_seed(seed as u64);
            match encrypted {
                true => std::iter::repeat_with(|| rng.u8(..)).take(len).collect(),
                false => object(len, &mut rng),
            }
        };
        Self((0..VARIANTS).map(variant).collect())
    }

    pub(super) fn make(&self, slot: usize, due: Duration) -> Bytes {
        let mut value = self.0[slot % VARIANTS].clone();
        let at = value.len() - STAMP_BYTES;
        value[at..].copy_from_slice(&(due.as_nanos() as u64).to_le_bytes());
        value.into()
    }
}

fn object(len: usize, rng: &mut Rng) -> Vec<u8> {
    let mut words: Vec<&str> = WORDS.split_whitespace().collect();
    rng.shuffle(&mut words);
    // Larger objects have more kinds of fields, but not in proportion.
    words.truncate(24 + len / 80);
    let mut text = String::from("k8s\0\n\t\n\x02v1\x12\x03Pod");
    while text.len() < len {
        let mut word = || words[rng.usize(..words.len())];
        let (first, second, third) = (word(), word(), word());
        let id = rng.u128(..);
        let written = match rng.u8(..10) {
            0..3 => write!(text, r#""f:{first}":{{".":{{}},"f:{second}":{{}}}},"#),
            3..5 => write!(text, "\x12{}{first}\x1a\x04{second}", first.len()),
            5..7 => write!(
                text,
                "\n\x1b{first}.k8s.io/{second}\x12{third}-{}",
                id % 999
            ),
            7..9 => write!(text, "\x2a\x24{first}:{:024x}", id >> 32),
            _ => write!(text, "\x42\x08{first}=10.{}.{}", id % 255, id % 251),
        };
        written.expect("a string takes any text");
    }
    let mut bytes = text.into_bytes();
    bytes.truncate(len);
    // The metadata at the beginning have most of the hashes and times.
    for part in bytes.chunks_mut(280).take(8) {
        part.iter_mut()
            .skip(216)
            .for_each(|byte| *byte = rng.u8(..));
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_shrink_like_real_objects() {
        let real = [(800, 1.4), (3_500, 1.75), (6_700, 2.4), (15_000, 2.75)];
        let ratio = |len, encrypted| {
            let Values(values) = Values::new(len, encrypted);
            let packed = values.iter().map(|v| zstd::bulk::compress(v, 3).unwrap());
            (len * VARIANTS) as f64 / packed.map(|v| v.len()).sum::<usize>() as f64
        };
        let ratios = real.map(|(len, real)| ratio(len, false) / real);
        assert!(ratios.iter().all(|r| (0.85..1.2).contains(r)), "{ratios:?}");
        assert!(ratio(10_000, true) < 1.0);
    }

    #[test]
    fn slots_and_stamps_are_found_again() {
        assert_eq!(slot_of(&Resource::Pods.key(1234, 7)), Some(1234));
        assert_ne!(Resource::Pods.key(1, 1), Resource::Pods.key(1, 2));
        let due = Duration::from_millis(12);
        assert_eq!(stamp_of(&Values::new(800, false).make(3, due)), Some(due));
    }
}
