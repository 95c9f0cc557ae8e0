//! Items that have moved to another crate, and that their old crate exports from there.
//!
//! cargo-semver-checks reports them as missing. So they are compared with their new crate instead,
//! where they must have the same name at the root.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

/// The names that a crate's root exports from other crates of ours, by the short name of these.
pub(super) fn exported(description: &Value) -> BTreeMap<String, BTreeSet<String>> {
    let item = |id: &Value| &description["index"][id.to_string()];
    let in_root = item(&description["root"])["inner"]["module"]["items"].as_array();
    let mut exported = BTreeMap::<_, BTreeSet<_>>::new();
    for item in in_root.into_iter().flatten().map(item) {
        let import = &item["inner"]["use"];
        let source = import["source"].as_str().unwrap_or_default();
        if let Some((home, name)) = source
            .strip_prefix("ferrod_")
            .and_then(|path| path.split_once("::"))
            && item["visibility"] == "public"
            && import["name"] == name
        {
            exported
                .entry(home.to_owned())
                .or_default()
                .insert(name.to_owned());
        }
    }
    exported
}

/// The name at the root of the crate, if the break is that this, or an item below it, is missing.
pub(super) fn missing_name(found: &str) -> Option<&str> {
    let (lint, item) = found.split_once(": ")?;
    // Constants are reported without their path.
    if lint == "pub_module_level_const_missing" {
        return Some(item);
    }
    let path = item
        .split_once("ferrod_")
        .filter(|_| lint.ends_with("_missing"))?
        .1;
    path.split("::").nth(1)?.split([' ', ',']).next()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_public_exports_under_the_same_name_have_moved() {
        let import = |visibility, source, name| json!({"visibility": visibility, "inner": {"use": {"source": source, "name": name}}});
        let description = json!({"root": 0, "index": {
            "0": {"inner": {"module": {"items": [1, 2, 3, 4]}}},
            "1": import("public", "ferrod_env::background", "background"),
            "2": import("crate", "ferrod_env::Clock", "Clock"),
            "3": import("public", "ferrod_env::Disk", "Other"),
            "4": import("public", "wire::decode", "decode"),
        }});
        let expected = [("env".to_owned(), BTreeSet::from(["background".to_owned()]))];
        assert_eq!(exported(&description), BTreeMap::from(expected));
    }

    #[test]
    fn other_breaks_of_a_moved_item_stay() {
        assert_eq!(
            missing_name("function_missing: function ferrod_a::b::c"),
            Some("b")
        );
        assert_eq!(missing_name("pub_module_level_const_missing: B"), Some("B"));
        assert_eq!(missing_name("enum_variant_missing: variant B::C"), None);
        assert_eq!(
            missing_name("function_parameter_count_changed: ferrod_a::b now takes 2"),
            None
        );
    }
}
