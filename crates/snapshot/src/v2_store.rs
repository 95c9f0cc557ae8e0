//! The members and the version of a cluster as etcd's v2 store has them.
//!
//! etcd 3.6 reads this JSON from each raft snapshot, and stops if it is missing or disagrees with
//! the database. etcd 3.7 ignores it.
//!
//! ```text
//! /0/version                      3.6.0
//! /0/members/ID/raftAttributes    {"peerURLs":[..]}, and "isLearner":true for a learner
//! /0/members/ID/attributes        {"name":..,"clientURLs":[..]}, once the member has published them
//! /0/removed_members/ID           empty
//! /1                              the keys of clients: an empty directory
//! ```

use serde_json::{Map, Value, json};

/// Go's zero time, which means that a node does not expire.
const NEVER: &str = "0001-01-01T00:00:00Z";
/// The index of the store and of all nodes. etcd compares none of them.
const INDEX: u64 = 1;

/// A member, for [`v2_store_json`].
#[derive(Debug, Clone, Copy)]
pub struct V2Member<'m> {
    /// Its id.
    pub id: u64,
    /// Its URLs for other members.
    pub peer_urls: &'m [String],
    /// Whether it is a learner.
    pub is_learner: bool,
    /// Its name; empty until it has started.
    pub name: &'m str,
    /// Its URLs for clients; empty until it has started.
    pub client_urls: &'m [String],
}

/// The field `data` of a raft snapshot for etcd. `cluster_version` has three numbers, such as
/// `3.6.0`, and is `None` until the first leader has set it.
pub fn v2_store_json<'m>(
    members: impl IntoIterator<Item = V2Member<'m>>,
    removed: impl IntoIterator<Item = u64>,
    cluster_version: Option<&str>,
) -> Vec<u8> {
    let removed = removed.into_iter();
    let removed = removed.map(|id| file(&format!("/0/removed_members/{id:x}"), ""));
    let mut cluster = vec![
        directory("/0/members", members.into_iter().map(member)),
        directory("/0/removed_members", removed),
    ];
    cluster.extend(cluster_version.map(|version| file("/0/version", version)));
    let (_, root) = directory("/", [directory("/0", cluster), directory("/1", [])]);
    let store = json!({ "Root": root, "CurrentIndex": INDEX, "CurrentVersion": 2 });
    store.to_string().into_bytes()
}

/// A node with the last part of its path.
type Named = (String, Value);

fn member(member: V2Member<'_>) -> Named {
    let path = format!("/0/members/{:x}", member.id);
    let mut raft = json!({ "peerURLs": member.peer_urls });
    if member.is_learner {
        raft["isLearner"] = true.into();
    }
    let mut files = vec![file(&format!("{path}/raftAttributes"), &raft.to_string())];
    if !member.name.is_empty() || !member.client_urls.is_empty() {
        let published = json!({ "name": member.name, "clientURLs": member.client_urls });
        files.push(file(&format!("{path}/attributes"), &published.to_string()));
    }
    directory(&path, files)
}

fn file(path: &str, value: &str) -> Named {
    node(path, value, Value::Null)
}

fn directory(path: &str, children: impl IntoIterator<Item = Named>) -> Named {
    node(path, "", Map::from_iter(children).into())
}

fn node(path: &str, value: &str, children: Value) -> Named {
    let node = json!({
        "Path": path,
        "CreatedIndex": INDEX,
        "ModifiedIndex": INDEX,
        "ExpireTime": NEVER,
        "Value": value,
        "Children": children,
    });
    let name = path.rsplit('/').next().unwrap_or(path);
    (name.to_owned(), node)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// The values of all files by their paths; a directory without children has `None`.
    fn leaves(node: &Value, found: &mut BTreeMap<String, Option<String>>) {
        let path = node["Path"].as_str().unwrap();
        let Some(children) = node["Children"].as_object() else {
            found.insert(path.into(), node["Value"].as_str().map(Into::into));
            return;
        };
        if children.is_empty() {
            found.insert(path.into(), None);
        }
        for (name, child) in children {
            let expected = format!("{}/{name}", path.trim_end_matches('/'));
            assert_eq!(child["Path"], expected);
            leaves(child, found);
        }
    }

    #[test]
    fn the_tree_has_members_removed_ids_and_the_version() {
        let (peer, client) = (["http://a:1".to_owned()], ["http://a:2".to_owned()]);
        let voter = V2Member {
            id: 0xa1,
            peer_urls: &peer,
            is_learner: false,
            name: "m\"1",
            client_urls: &client,
        };
        let learner = V2Member {
            id: 0xb,
            is_learner: true,
            name: "",
            client_urls: &[],
            ..voter
        };
        let store = v2_store_json([voter, learner], [0xc0], Some("3.6.0"));
        let store: Value = serde_json::from_slice(&store).unwrap();
        let mut found = BTreeMap::new();
        leaves(&store["Root"], &mut found);
        let mut json = |path: &str| -> Value {
            serde_json::from_str(&found.remove(path).unwrap().unwrap()).unwrap()
        };
        assert_eq!(
            json("/0/members/a1/attributes"),
            json!({ "name": "m\"1", "clientURLs": client })
        );
        assert_eq!(
            json("/0/members/a1/raftAttributes"),
            json!({ "peerURLs": peer })
        );
        assert_eq!(
            json("/0/members/b/raftAttributes"),
            json!({ "peerURLs": peer, "isLearner": true })
        );
        let rest = [
            ("/0/removed_members/c0".into(), Some(String::new())),
            ("/0/version".into(), Some("3.6.0".into())),
            ("/1".into(), None),
        ];
        assert_eq!(found, rest.into());
    }
}
