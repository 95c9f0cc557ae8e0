//! What changes of membership do to the v2 store, in which etcd keeps its members.

use ferrod_raftlog::{ConfChange, ConfChangeKind};
use serde::{Deserialize, Serialize};

use super::tree::V2Tree;

const MEMBERS: &str = "/0/members";

/// The part of a member that decides whether a change is accepted.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
struct RaftAttributes {
    #[serde(rename = "peerURLs")]
    peer_urls: Vec<String>,
    is_learner: bool,
    /// Only in a change.
    #[serde(skip_serializing)]
    is_promote: bool,
}

/// The ids of the members, in the same order for the same tree.
pub(super) fn members(tree: &V2Tree) -> Vec<u64> {
    let names = tree.names_in(MEMBERS).into_iter();
    let ids = names.filter_map(|name| u64::from_str_radix(name, 16).ok());
    ids.collect()
}

/// Makes a change, unless etcd refused it.
///
/// The limit of learners was a setting. So `was_accepted` tells whether the database knows that
/// this has been a member.
pub(super) fn apply(tree: &mut V2Tree, change: &ConfChange, was_accepted: bool) {
    let id = change.member.0;
    let removed = format!("/0/removed_members/{id:x}");
    if tree.get(&removed).is_some() {
        return;
    }
    let wanted: RaftAttributes = serde_json::from_slice(&change.context).unwrap_or_default();
    let others = members(tree).into_iter().filter(|other| *other != id);
    let others: Vec<_> = others.filter_map(|other| attributes(tree, other)).collect();
    let mut taken_urls = others.iter().flat_map(|other| &other.peer_urls);
    let has_free_urls = !taken_urls.any(|url| wanted.peer_urls.contains(url));
    let has_learner = others.iter().any(|other| other.is_learner);
    let has_room = was_accepted || !(wanted.is_learner && has_learner);

    let is_addition = matches!(
        change.kind,
        ConfChangeKind::AddVoter | ConfChangeKind::AddLearner
    );
    let stored = match attributes(tree, id) {
        Some(_) if change.kind == ConfChangeKind::Remove => {
            tree.delete(&format!("{MEMBERS}/{id:x}"));
            return tree.create(&removed, Some(String::new()), None, false);
        }
        Some(present) if is_addition && wanted.is_promote && present.is_learner => RaftAttributes {
            is_learner: false,
            ..present
        },
        Some(_) if change.kind == ConfChangeKind::Update && has_free_urls => wanted,
        None if is_addition && !wanted.is_promote && has_free_urls && has_room => wanted,
        _ => return,
    };
    let json = serde_json::to_string(&stored).expect("all names are strings");
    tree.create(&attributes_path(id), Some(json), None, true);
}

fn attributes(tree: &V2Tree, id: u64) -> Option<RaftAttributes> {
    let json = tree.get(&attributes_path(id))?.value.as_ref()?;
    Some(serde_json::from_str(json).unwrap_or_default())
}

fn attributes_path(id: u64) -> String {
    format!("{MEMBERS}/{id:x}/raftAttributes")
}
