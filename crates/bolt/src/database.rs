//! An open database file.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use ferrod_env::files::DropBehind;

use crate::elements::Elements;
use crate::error::{Error, Fault};
use crate::file_bytes::FileBytes;
use crate::page::{InvalidMeta, META_BYTES, Meta, PAGE_HEADER_BYTES, PageHeader};
use crate::page_numbers::PageNumbers;

/// The smallest size of pages that bbolt looks for.
const PAGE_BYTES_MIN: u32 = 1 << 10;
/// The largest size of pages that bbolt looks for.
const PAGE_BYTES_MAX: u32 = 1 << 24;

/// An open database file, for reading.
///
/// Reads each page when it is needed, and holds no more than a few pages in memory.
#[derive(Debug)]
pub struct Database {
    file: FileBytes,
    meta: Meta,
    drop_behind: Option<Arc<DropBehind>>,
}

impl Database {
    /// Opens a file and locks it against writers. The file may continue behind the database, for
    /// example with a checksum.
    ///
    /// # Errors
    /// [`Error::InUse`] if another process has opened the file for writing; [`Error::Meta`] if it
    /// is not a database; [`Error::CutOff`]; [`Error::Io`].
    pub fn open(path: &Path) -> Result<Database, Error> {
        Database::new(FileBytes::open(path)?)
    }

    /// Opens a database in memory.
    ///
    /// # Errors
    /// Those of [`Database::open`] that concern the content.
    pub fn from_bytes(bytes: Bytes) -> Result<Database, Error> {
        Database::new(FileBytes::Memory(bytes))
    }

    fn new(file: FileBytes) -> Result<Database, Error> {
        let meta = current_meta(&file)?;
        let expected = meta.end.saturating_mul(meta.page_bytes.into());
        if file.len() < expected {
            return Err(Error::CutOff {
                bytes: file.len(),
                expected,
            });
        }
        Ok(Database {
            file,
            meta,
            drop_behind: None,
        })
    }

    /// Reports each page that is read from now on, as one of the readers of `drop_behind`. This is
    /// for a database whose entries are read only once.
    #[must_use]
    pub fn with_drop_behind(self, drop_behind: Arc<DropBehind>) -> Database {
        Database {
            drop_behind: Some(drop_behind),
            ..self
        }
    }

    /// Length of the database in bytes. The file may be longer.
    pub fn size(&self) -> u64 {
        self.meta.end * u64::from(self.meta.page_bytes)
    }

    pub(crate) fn meta(&self) -> &Meta {
        &self.meta
    }

    /// Reads a page of a tree, and adds all pages that belong to it to `seen`.
    ///
    /// No page is read twice, so every walk ends, and reads no more than the length of the file.
    pub(crate) fn elements(&self, page: u64, seen: &mut PageNumbers) -> Result<Elements, Error> {
        let (header, bytes) = self.page(page, seen)?;
        Elements::decode(header, &bytes).map_err(|fault| fault.on(page))
    }

    /// Reads a page of any type, and adds all pages that belong to it to `seen`.
    pub(crate) fn page(
        &self,
        page: u64,
        seen: &mut PageNumbers,
    ) -> Result<(PageHeader, Bytes), Error> {
        let out_of_bounds = Fault::OutOfBounds { end: self.meta.end };
        if page >= self.meta.end {
            return Err(out_of_bounds.on(page));
        }
        // Pages 0 and 1 are the meta pages.
        if page < 2 || seen.contains(page) {
            return Err(Fault::MultipleReferences.on(page));
        }
        let first = self.pages(page, 1)?;
        let header = header_of(&first).ok_or_else(|| out_of_bounds.on(page))?;
        if header.id != page {
            return Err(Fault::OtherPage(header.id).on(page));
        }
        let count = 1 + u64::from(header.overflow);
        if count > self.meta.end - page {
            return Err(out_of_bounds.on(page));
        }
        if let Some(twice) = (page..page + count).find(|page| !seen.insert(*page)) {
            return Err(Fault::MultipleReferences.on(twice));
        }
        let bytes = match count {
            1 => first,
            _ => self.pages(page, count)?,
        };
        if let Some(drop_behind) = &self.drop_behind {
            drop_behind.on_read(page * u64::from(self.meta.page_bytes), bytes.len() as u64);
        }
        Ok((header, bytes))
    }

    fn pages(&self, first: u64, count: u64) -> Result<Bytes, Error> {
        let page_bytes = u64::from(self.meta.page_bytes);
        let bytes = self.file.read(first * page_bytes, count * page_bytes)?;
        bytes.ok_or_else(|| Fault::OutOfBounds { end: self.meta.end }.on(first))
    }
}

/// Decodes the header of a page, or of the only page of an inline bucket.
pub(crate) fn header_of(page: &[u8]) -> Option<PageHeader> {
    page.first_chunk().map(PageHeader::decode)
}

/// Finds the newest valid meta page.
fn current_meta(file: &FileBytes) -> Result<Meta, Error> {
    let first = read_meta(file, 0)?;
    let second = match first {
        Ok(meta) => read_meta(file, meta.page_bytes)?.ok(),
        // The size of the pages is unknown, so the second meta page may be at several places.
        Err(_) => {
            let mut page_bytes = PAGE_BYTES_MIN;
            loop {
                match read_meta(file, page_bytes)? {
                    Ok(meta) => break Some(meta),
                    Err(_) if page_bytes == PAGE_BYTES_MAX => break None,
                    Err(_) => page_bytes *= 2,
                }
            }
        }
    };
    let valid = first.ok().into_iter().chain(second);
    match valid.max_by_key(|meta| meta.transaction) {
        Some(meta) => Ok(meta),
        None => Err(first.err().unwrap_or(InvalidMeta::Magic).into()),
    }
}

/// Reads the meta page at an offset, which is 0 or the size of a page.
fn read_meta(file: &FileBytes, offset: u32) -> Result<Result<Meta, InvalidMeta>, Error> {
    let start = u64::from(offset) + PAGE_HEADER_BYTES as u64;
    let Some(bytes) = file.read(start, META_BYTES as u64)? else {
        return Ok(Err(InvalidMeta::Magic));
    };
    let bytes = bytes.first_chunk().expect("as many bytes were read");
    Ok(Meta::decode(bytes).and_then(|meta| {
        let possible = meta.page_bytes.is_power_of_two()
            && (PAGE_BYTES_MIN..=PAGE_BYTES_MAX).contains(&meta.page_bytes)
            && (offset == 0 || offset == meta.page_bytes);
        possible.then_some(meta).ok_or(InvalidMeta::Magic)
    }))
}
