//! The source files of a package that are compiled without `cfg(test)`.

use std::path::Path;

use anyhow::{Context, Result};
use syn::{Attribute, Item};

/// A file below `src`.
pub(super) struct SourceFile {
    /// The names of its module, none for the root.
    pub(super) module: Vec<String>,
    pub(super) text: String,
}

/// Reads the files in the folder `src`. Those in `src/bin` are crates of their own.
pub(super) fn read(src: &Path) -> Result<Vec<SourceFile>> {
    let mut files = Vec::new();
    collect(src, &[], &mut files)?;
    let mut left_out = vec![vec!["bin".to_owned()]];
    for file in &files {
        let syntax = syn::parse_file(&file.text).with_context(|| file.module.join("::"))?;
        left_out.extend(syntax.items.iter().filter_map(|item| match item {
            Item::Mod(module) if is_for_tests(&module.attrs) => {
                Some([&file.module[..], &[module.ident.to_string()]].concat())
            }
            _ => None,
        }));
    }
    files.retain(|file| {
        !left_out
            .iter()
            .any(|module| file.module.starts_with(module))
    });
    Ok(files)
}

fn collect(folder: &Path, above: &[String], files: &mut Vec<SourceFile>) -> Result<()> {
    for entry in std::fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let path = entry?.path();
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        let is_root = above.is_empty() && (name == "lib" || name == "main");
        let mut module = above.to_vec();
        module.extend((!is_root).then(|| name.into_owned()));
        if path.is_dir() {
            collect(&path, &module, files)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&path)?;
            files.push(SourceFile { module, text });
        }
    }
    Ok(())
}

/// Whether an item has `#[cfg(test)]`.
pub(super) fn is_for_tests(attributes: &[Attribute]) -> bool {
    let conditions = attributes.iter().filter(|one| one.path().is_ident("cfg"));
    { conditions }.any(|one| {
        one.parse_args::<syn::Ident>()
            .is_ok_and(|name| name == "test")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modules_of_tests_are_left_out() {
        let src = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(src.path().join("a/checks")).unwrap();
        for (path, text) in [
            ("lib.rs", "mod a;\n#[cfg(test)]\nmod tests {\n}\n"),
            ("a.rs", "fn f() {}\n#[cfg(test)]\nmod checks;\n"),
            ("a/checks.rs", "mod more;\n"),
            ("a/checks/more.rs", "fn g() {}\n"),
        ] {
            std::fs::write(src.path().join(path), text).unwrap();
        }
        let files = read(src.path()).unwrap();
        let mut modules: Vec<_> = files.iter().map(|file| file.module.join("::")).collect();
        modules.sort();
        assert_eq!(modules, ["", "a"]);
    }
}
