//! Man pages, one for each command, such as `ferroctl-snapshot-save(1)`.

use std::path::Path;

use anyhow::Result;
use clap::Command;
use clap_mangen::Man;
use flate2::Compression;
use flate2::write::GzEncoder;

/// Writes the pages of a program to a section of the manual below `folder`.
pub(crate) fn write(mut program: Command, section: u8, folder: &Path) -> Result<()> {
    // This gives each command its full name.
    program.build();
    let folder = folder.join(format!("usr/share/man/man{section}"));
    std::fs::create_dir_all(&folder)?;
    write_all(&program, &section.to_string(), &folder)
}

fn write_all(command: &Command, section: &str, folder: &Path) -> Result<()> {
    let page = Man::new(command.clone())
        .section(section)
        .source(concat!("ferrod ", env!("CARGO_PKG_VERSION")));
    let mut text = GzEncoder::new(Vec::new(), Compression::best());
    page.render(&mut text)?;
    std::fs::write(folder.join(page.get_filename() + ".gz"), text.finish()?)?;
    let below = command.get_subcommands().filter(|one| !one.is_hide_set());
    { below }.try_for_each(|one| write_all(one, section, folder))
}
