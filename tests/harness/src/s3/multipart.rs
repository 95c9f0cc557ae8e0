//! An upload in parts. Each part is written to its final place, so completing it copies nothing.
//! For that, all parts but the last must have the same length, as some providers demand too.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use bytes::Bytes;
use s3s::{S3Error, S3Result, s3_error};
use tempfile::NamedTempFile;

/// S3's limit for all parts but the last.
const PART_BYTES_MIN: usize = 5 << 20;

#[derive(Debug)]
pub(super) struct Multipart {
    file: NamedTempFile,
    /// By the number of the part, from 1 on.
    lengths: BTreeMap<usize, usize>,
    /// Parts whose place is not known before the first one arrives.
    early: Vec<(usize, Bytes)>,
}

impl Multipart {
    pub(super) fn begin(folder: &Path) -> io::Result<Multipart> {
        Ok(Multipart {
            file: NamedTempFile::new_in(folder)?,
            lengths: BTreeMap::new(),
            early: Vec::new(),
        })
    }

    pub(super) fn add(&mut self, number: usize, part: Bytes) -> io::Result<()> {
        self.lengths.insert(number, part.len());
        self.early.push((number, part));
        let Some(length) = self.lengths.get(&1) else {
            return Ok(());
        };
        for (number, part) in self.early.drain(..) {
            let offset = (number - 1) * length;
            self.file.as_file().write_all_at(&part, offset as u64)?;
        }
        Ok(())
    }

    /// Makes the file of the parts with these tags. The tag of a part is its number.
    pub(super) fn complete(self, tags: &[String], path: &Path) -> S3Result<()> {
        let numbers = 1..=self.lengths.len();
        let named = tags.iter().map(|tag| tag.parse().unwrap_or(0));
        if !named.eq(numbers.clone()) || !self.lengths.keys().copied().eq(numbers) {
            return Err(s3_error!(InvalidPart));
        }
        let mut but_last = self.lengths.values().rev().skip(1);
        if but_last.any(|length| *length < PART_BYTES_MIN || *length != self.lengths[&1]) {
            return Err(s3_error!(EntityTooSmall));
        }
        let folder = path.parent().expect("an object is in a bucket");
        std::fs::create_dir_all(folder).map_err(S3Error::internal_error)?;
        let persisted = self.file.persist(path);
        persisted.map(drop).map_err(S3Error::internal_error)
    }
}
