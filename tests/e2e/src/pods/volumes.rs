//! Volumes that show a ConfigMap or a Secret.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use anyhow::{Context, Result};
use serde_json::Value;

use super::objects::{Entries, Objects, items, text};

/// Updates the files of such a volume as the kubelet does: all at once, by the swap of a link.
pub(super) fn project(volume: &Value, objects: &Objects, folder: &Path) -> Result<()> {
    fs::create_dir_all(folder)?;
    let files = files(volume, objects)?;
    let is_current = |(name, content): (&String, &String)| {
        fs::read_to_string(folder.join(name)).is_ok_and(|found| found == *content)
    };
    if files.iter().all(is_current) {
        return Ok(());
    }
    let version = tempfile::tempdir_in(folder)?.keep();
    for (name, content) in &files {
        fs::write(version.join(name), content)?;
        if !folder.join(name).is_symlink() {
            symlink(Path::new("..data").join(name), folder.join(name))?;
        }
    }
    symlink(version.strip_prefix(folder)?, folder.join("..data_tmp"))?;
    Ok(fs::rename(
        folder.join("..data_tmp"),
        folder.join("..data"),
    )?)
}

fn files(volume: &Value, objects: &Objects) -> Result<Entries> {
    let (source, entries) = if let Some(source) = volume.get("secret") {
        (
            source,
            objects.entries("Secret", text(&source["secretName"]))?,
        )
    } else if let Some(source) = volume.get("configMap") {
        (source, objects.entries("ConfigMap", text(&source["name"]))?)
    } else {
        return Ok(Entries::new());
    };
    if source["items"].is_null() {
        return Ok(entries);
    }
    let chosen = items(&source["items"]).map(|item| {
        let content = entries.get(text(&item["key"]));
        let content = content.with_context(|| format!("{source} lacks an entry"))?;
        Ok((text(&item["path"]).to_owned(), content.clone()))
    });
    chosen.collect()
}
