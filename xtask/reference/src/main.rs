//! Writes the man pages and the completion scripts below the folder of a package, which is its only
//! argument.
//!
//! Its tests compare the reference pages in `docs/` with the same tables of flags, the metrics and the
//! alert rules. `UPDATE_EXPECT=1 cargo test -p ferrod-reference` rewrites the pages.

mod commands;
mod completions;
mod man_pages;
#[cfg(test)]
mod pages;

use std::path::PathBuf;

use anyhow::{Context, Result};

fn main() -> Result<()> {
    let folder = std::env::args_os().nth(1).context("name a folder")?;
    let folder = PathBuf::from(folder);
    completions::write(commands::of_ferrod(), &folder)?;
    man_pages::write(commands::of_ferrod(), 8, &folder)?;
    man_pages::write(commands::of_ferroctl(), 1, &folder)
}
