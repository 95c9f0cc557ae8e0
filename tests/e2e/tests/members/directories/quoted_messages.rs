//! Each message in the first column of `docs/troubleshooting.md` is one of the programs.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use ferrod_harness::binaries::workspace;

/// Appends the code in a folder, without tests and comments, and with continued literals joined.
fn read_code(folder: &Path, code: &mut String) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.file_stem().is_some_and(|name| name == "tests") {
            continue;
        }
        if path.is_dir() {
            read_code(&path, code)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(path)?;
            let lines = text
                .lines()
                .map(str::trim_start)
                .take_while(|line| *line != "mod tests {");
            code.extend(
                lines
                    .filter(|line| !line.starts_with("//"))
                    .map(|line| line.trim_end_matches('\\')),
            );
        }
    }
    Ok(())
}

#[test]
fn the_troubleshooting_page_quotes_messages_that_exist() -> Result<()> {
    let mut code = String::new();
    read_code(&workspace().join("crates"), &mut code)?;
    let page = fs::read_to_string(workspace().join("docs/troubleshooting.md"))?;
    let cells = page
        .lines()
        .filter_map(|line| line.strip_prefix("| ")?.split(" | ").next());
    let quoted: Vec<_> = cells
        .flat_map(|cell| cell.split('`').skip(1).step_by(2))
        .collect();
    ensure!(!quoted.is_empty(), "the page quotes nothing");
    let missing: Vec<_> = quoted
        .iter()
        .filter(|message| !code.contains(**message))
        .collect();
    ensure!(missing.is_empty(), "no program says {missing:#?}");
    Ok(())
}
