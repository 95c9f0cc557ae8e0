//! One object: its key, and the bytes that an API server would store.

use bytes::Bytes;
use prost::Message;

/// The first objects register APIs, as in every cluster.
const API_SERVICES: [&str; 4] = ["v1.", "v1.apps", "v1.batch", "v1.rbac.authorization.k8s.io"];

/// Sizes of values in bytes. Small ones are more frequent.
const VALUE_BYTES_MIN: f64 = 512.0;
const VALUE_BYTES_MAX: f64 = 20_000.0;

/// The start of each value that Kubernetes stores as protobuf.
const MAGIC: &[u8] = b"k8s\0";

/// A kind of object.
struct Resource {
    /// The part of the key between `/registry/` and the namespace.
    path: &'static str,
    api_version: &'static str,
    kind: &'static str,
    /// How many of a hundred objects are of this kind.
    share: u32,
}

const fn resource(
    path: &'static str,
    api_version: &'static str,
    kind: &'static str,
    share: u32,
) -> Resource {
    Resource {
        path,
        api_version,
        kind,
        share,
    }
}

const EVENTS: Resource = resource("events", "v1", "Event", 30);

const RESOURCES: [Resource; 8] = [
    EVENTS,
    resource("pods", "v1", "Pod", 25),
    resource("configmaps", "v1", "ConfigMap", 12),
    resource("secrets", "v1", "Secret", 12),
    resource("replicasets", "apps/v1", "ReplicaSet", 8),
    resource("deployments", "apps/v1", "Deployment", 5),
    resource("services/specs", "v1", "Service", 4),
    resource("endpointslices", "discovery.k8s.io/v1", "EndpointSlice", 4),
];

const API_SERVICE: Resource = resource(
    "apiregistration.k8s.io/apiservices",
    "apiregistration.k8s.io/v1",
    "APIService",
    0,
);

/// The envelope of a value: `runtime.Unknown` of Kubernetes.
#[derive(Clone, PartialEq, Message)]
struct StoredValue {
    #[prost(message, optional, tag = "1")]
    type_meta: Option<TypeMeta>,
    #[prost(bytes = "vec", tag = "2")]
    raw: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct TypeMeta {
    #[prost(string, tag = "1")]
    api_version: String,
    #[prost(string, tag = "2")]
    kind: String,
}

/// What all kinds have in common, and random bytes for the rest.
#[derive(Clone, PartialEq, Message)]
struct ObjectBody {
    #[prost(message, optional, tag = "1")]
    metadata: Option<ObjectMeta>,
    #[prost(bytes = "vec", tag = "2")]
    spec: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct ObjectMeta {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "3")]
    namespace: String,
    #[prost(string, tag = "5")]
    uid: String,
}

/// An object that is written one or more times.
pub(super) struct KubernetesObject {
    pub(super) key: Bytes,
    /// Whether it is deleted after a while.
    pub(super) expires: bool,
    /// How often it is written.
    pub(super) writes: u32,
    rng: fastrand::Rng,
    type_meta: TypeMeta,
    metadata: ObjectMeta,
}

impl KubernetesObject {
    /// Object number `number` of a seed.
    pub(super) fn new(seed: u64, number: u64) -> KubernetesObject {
        let base = fastrand::Rng::with_seed(seed).u64(..);
        let mut rng = fastrand::Rng::with_seed(base ^ number);
        let api_service = API_SERVICES.get(number as usize);
        let resource = match api_service {
            Some(_) => &API_SERVICE,
            None => choose(rng.u32(0..100)),
        };
        let (namespace, name) = match api_service {
            Some(name) => (String::new(), (*name).to_owned()),
            None => {
                let name = format!("app-{number:06}-{:05x}", rng.u32(0..1 << 20));
                (format!("team-{}", rng.u32(0..40)), name)
            }
        };
        let separator = if namespace.is_empty() { "" } else { "/" };
        let key = format!("/registry/{}/{namespace}{separator}{name}", resource.path);
        KubernetesObject {
            key: key.into(),
            expires: resource.kind == EVENTS.kind,
            // A third of the objects has a history.
            writes: if rng.u8(0..3) == 0 { rng.u32(2..5) } else { 1 },
            type_meta: TypeMeta {
                api_version: resource.api_version.to_owned(),
                kind: resource.kind.to_owned(),
            },
            metadata: ObjectMeta {
                name,
                namespace,
                uid: format!("{:032x}", rng.u128(..)),
            },
            rng,
        }
    }

    /// The value of the next write.
    pub(super) fn next_value(&mut self) -> Bytes {
        let range: f64 = VALUE_BYTES_MAX / VALUE_BYTES_MIN;
        let bytes = (VALUE_BYTES_MIN * range.powf(self.rng.f64())) as usize;
        let mut body = ObjectBody {
            metadata: Some(self.metadata.clone()),
            spec: Vec::new(),
        };
        body.spec = vec![0; bytes.saturating_sub(body.encoded_len())];
        self.rng.fill(&mut body.spec);
        let value = StoredValue {
            type_meta: Some(self.type_meta.clone()),
            raw: body.encode_to_vec(),
        };
        [MAGIC, &value.encode_to_vec()].concat().into()
    }
}

/// The kind of an object by a number below a hundred.
fn choose(mut number: u32) -> &'static Resource {
    for resource in &RESOURCES {
        match number.checked_sub(resource.share) {
            Some(rest) => number = rest,
            None => return resource,
        }
    }
    &EVENTS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_decides_keys_and_values() {
        let values = |seed| {
            let objects = (0..200).map(move |number| KubernetesObject::new(seed, number));
            objects.map(|mut object| (object.key.clone(), object.next_value()))
        };
        assert!(values(1).eq(values(1)));
        let other: Vec<_> = values(2).skip(API_SERVICES.len()).collect();
        assert!(values(1).all(|object| !other.contains(&object)));
    }

    #[test]
    fn values_are_envelopes_of_half_a_kib_to_twenty() {
        assert_eq!(RESOURCES.iter().map(|kind| kind.share).sum::<u32>(), 100);
        let mut keys = std::collections::BTreeSet::new();
        for number in 0..500 {
            let mut object = KubernetesObject::new(7, number);
            let value = object.next_value();
            assert!((512..20 << 10).contains(&value.len()), "{}", value.len());
            let stored = StoredValue::decode(value.strip_prefix(MAGIC).unwrap()).unwrap();
            assert_eq!(stored.type_meta, Some(object.type_meta.clone()));
            let body = ObjectBody::decode(&stored.raw[..]).unwrap();
            assert_eq!(body.metadata, Some(object.metadata));
            assert!(object.key.starts_with(b"/registry/"));
            keys.insert(object.key);
        }
        assert_eq!(keys.len(), 500);
        assert!(keys.contains(&b"/registry/apiregistration.k8s.io/apiservices/v1.apps"[..]));
    }
}
