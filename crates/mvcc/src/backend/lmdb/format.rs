//! The file `FORMAT` of a generation: a line of text with the version of its layout.
//!
//! In format 1 there are ten LMDB databases, named like the buckets, with rows as in `row.rs`. In
//! format 2, rows of bucket `key` may be compressed with zstd. In format 3 they may also be
//! compressed with LZ4, and long ones may be in an eleventh database (`pieces.rs`). A generation keeps
//! its format until the first row that needs a higher one.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use ferrod_env::files::sync_dir;

use super::at_path::at;
use crate::Error;

pub(super) const FIRST: u32 = 1;
pub(super) const COMPRESSED: u32 = 2;
pub(super) const PACKED: u32 = 3;
/// The highest format that this version reads.
const NEWEST: u32 = PACKED;

const FILE: &str = "FORMAT";
const TEMPORARY_FILE: &str = "FORMAT.tmp";
const PREFIX: &str = "ferrod-mvcc generation, format ";

/// Returns the format for the compressed rows that may be written.
pub(super) fn for_compressed(may_pack: bool) -> u32 {
    if may_pack { PACKED } else { COMPRESSED }
}

fn line(format: u32) -> String {
    format!("{PREFIX}{format}\n")
}

/// Sets the format of a generation, durably.
pub(super) fn write(generation: &Path, format: u32) -> io::Result<()> {
    let temporary = generation.join(TEMPORARY_FILE);
    let mut file = File::create(&temporary)?;
    file.write_all(line(format).as_bytes())?;
    file.sync_all()?;
    fs::rename(temporary, generation.join(FILE))?;
    sync_dir(generation)
}

/// Returns the format of a generation, or an error if this version does not know it.
pub(super) fn read(generation: &Path) -> Result<u32, Error> {
    let file = generation.join(FILE);
    let text = fs::read(&file).map_err(at("read format of generation", &file))?;
    let known = (FIRST..=NEWEST).find(|format| line(*format).as_bytes() == text);
    known.ok_or_else(|| {
        let found = String::from_utf8_lossy(&text[..text.len().min(80)]).into_owned();
        let reason = format!(
            "unknown format {found:?}, this version reads {:?}",
            line(NEWEST)
        );
        at("read format of generation", &file)(reason)
    })
}

/// Returns whether this is a generation of a newer version.
pub(super) fn is_newer(generation: &Path) -> bool {
    let text = fs::read_to_string(generation.join(FILE)).unwrap_or_default();
    let number = text.strip_prefix(PREFIX);
    let number = number.and_then(|rest| rest.split_whitespace().next()?.parse::<u32>().ok());
    number.is_some_and(|number| number > NEWEST)
}
