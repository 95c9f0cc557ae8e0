//! Finds circles among the top modules of a crate.
//!
//! Only what is compiled without `cfg(test)` counts. A name that the root of the crate imports, such
//! as `crate::Error`, counts for the module that it comes from. Paths inside of macros are not seen.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use syn::visit::{self, Visit};
use syn::{Item, ItemMod, ItemUse, UseTree};

use super::sources::{SourceFile, is_for_tests};

/// The top modules that each one uses.
type Uses = BTreeMap<String, BTreeSet<String>>;

/// Each group of top modules in which every one depends on every other.
pub(super) fn circles(files: &[SourceFile]) -> Result<Vec<Vec<String>>> {
    let uses = uses(files)?;
    let reached: Uses = { uses.keys() }
        .map(|from| (from.clone(), reachable(&uses, from)))
        .collect();
    let circle_of = |(module, others): (&String, &BTreeSet<String>)| -> Vec<String> {
        let leads_back =
            |other: &&String| reached.get(*other).is_some_and(|all| all.contains(module));
        others.iter().filter(leads_back).cloned().collect()
    };
    let circles: BTreeSet<_> = reached
        .iter()
        .map(circle_of)
        .filter(|circle| circle.len() > 1)
        .collect();
    Ok(circles.into_iter().collect())
}

fn reachable(uses: &Uses, from: &str) -> BTreeSet<String> {
    let (mut reached, mut open) = (BTreeSet::new(), vec![from]);
    while let Some(module) = open.pop() {
        for next in uses.get(module).into_iter().flatten() {
            if reached.insert(next.clone()) {
                open.push(next);
            }
        }
    }
    reached
}

fn uses(files: &[SourceFile]) -> Result<Uses> {
    let (mut uses, mut imported) = (Uses::new(), BTreeMap::new());
    for file in files {
        let syntax = syn::parse_file(&file.text).with_context(|| file.module.join("::"))?;
        let Some(top) = file.module.first() else {
            for item in &syntax.items {
                let Item::Use(item) = item else { continue };
                for path in paths(&item.tree) {
                    let mut names = path
                        .into_iter()
                        .skip_while(|name| name == "crate" || name == "self");
                    let module = names.next();
                    imported.extend(names.last().zip(module));
                }
            }
            continue;
        };
        let mut finder = RootNames {
            depth: file.module.len(),
            found: uses.entry(top.clone()).or_default(),
        };
        finder.visit_file(&syntax);
    }
    let modules: BTreeSet<String> = uses.keys().cloned().collect();
    for names in uses.values_mut() {
        let module_of = |name: &String| modules.get(name).or(imported.get(name)).cloned();
        *names = names.iter().filter_map(module_of).collect();
    }
    Ok(uses)
}

/// The paths that a `use` imports, each as its names.
fn paths(tree: &UseTree) -> Vec<Vec<String>> {
    match tree {
        UseTree::Path(path) => {
            let with_first = |rest: Vec<String>| [vec![path.ident.to_string()], rest].concat();
            paths(&path.tree).into_iter().map(with_first).collect()
        }
        UseTree::Name(name) => vec![vec![name.ident.to_string()]],
        UseTree::Rename(rename) => vec![vec![rename.ident.to_string()]],
        UseTree::Glob(_) => vec![Vec::new()],
        UseTree::Group(group) => group.items.iter().flat_map(paths).collect(),
    }
}

/// Collects the names in the root of the crate that a file uses.
struct RootNames<'f> {
    /// How many `super` lead to the root.
    depth: usize,
    found: &'f mut BTreeSet<String>,
}

impl RootNames<'_> {
    fn note(&mut self, path: &[String]) {
        let supers = path.iter().take_while(|name| *name == "super").count();
        let name = match path.first() {
            Some(first) if first == "crate" => path.get(1),
            _ => path.get(supers).filter(|_| supers == self.depth),
        };
        self.found.extend(name.cloned());
    }
}

impl Visit<'_> for RootNames<'_> {
    fn visit_item_mod(&mut self, module: &ItemMod) {
        if !is_for_tests(&module.attrs) {
            self.depth += 1;
            visit::visit_item_mod(self, module);
            self.depth -= 1;
        }
    }

    fn visit_item_use(&mut self, item: &ItemUse) {
        if !is_for_tests(&item.attrs) {
            paths(&item.tree).iter().for_each(|path| self.note(path));
        }
    }

    fn visit_path(&mut self, path: &syn::Path) {
        let names: Vec<String> = path
            .segments
            .iter()
            .map(|one| one.ident.to_string())
            .collect();
        self.note(&names);
        visit::visit_path(self, path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `a` uses `b`. Returns whether they form a circle with this text in this module.
    fn closes(module: &[&str], text: &str) -> bool {
        let file = |module: &[&str], text: &str| SourceFile {
            module: module.iter().map(|name| (*name).to_owned()).collect(),
            text: text.to_owned(),
        };
        let files = [
            file(&[], "mod a; mod b; mod c; pub use a::{A, Other};"),
            file(&["a"], "use crate::b::B;"),
            file(&["b"], ""),
            file(&["c"], "use crate::{a, b};"),
            file(module, text),
        ];
        let found = circles(&files).unwrap();
        assert!(found.is_empty() || found == [["a", "b"]], "{found:?}");
        !found.is_empty()
    }

    #[test]
    fn each_way_to_name_a_module_closes_a_circle() {
        assert!(closes(&["b"], "use crate::a::A;"));
        assert!(closes(&["b"], "use crate::{Other, b};"));
        assert!(closes(&["b"], "fn f() { super::a::g() }"));
        assert!(closes(&["b", "inner"], "use super::super::a::*;"));
        assert!(closes(
            &["b"],
            "mod inner { type T = Vec<super::super::A>; }"
        ));
    }

    #[test]
    fn tests_comments_and_inner_modules_do_not() {
        assert!(!closes(
            &["b"],
            "#[cfg(test)] mod tests { use crate::a::A; }"
        ));
        assert!(!closes(&["b"], "/// See [`crate::a`].\nstruct B;"));
        assert!(!closes(&["b", "inner"], "use super::a;"));
    }
}
