//! Writes a snapshot stream into a backend.

use std::sync::Arc;

use ferrod_mvcc::backend::Backend;
use ferrod_mvcc::{EntryId, Import};

use super::{Decoder, Header, Item, Position, Totals};
use crate::Error;

/// Receives a snapshot. If it is dropped before [`Receiver::finish`], nothing of the snapshot
/// remains.
#[derive(Debug)]
pub struct Receiver {
    backend: Arc<dyn Backend>,
    decoder: Decoder,
    /// Limit of a row when it is decompressed.
    row_bytes_max: usize,
    /// `None` until the header has been received.
    import: Option<Import>,
}

impl Receiver {
    /// Creates a receiver that writes to `backend` and refuses chunks longer than
    /// `chunk_bytes_max`; see [`Decoder::new`].
    pub fn new(backend: Arc<dyn Backend>, chunk_bytes_max: usize) -> Receiver {
        Receiver {
            backend,
            decoder: Decoder::new(chunk_bytes_max),
            row_bytes_max: chunk_bytes_max,
            import: None,
        }
    }

    /// Processes the next bytes of the stream. Sometimes writes to the disk, so it may take long.
    ///
    /// # Errors
    /// Those of [`Decoder::next_item`], and [`Error::Storage`], also if the backend is already
    /// receiving a state or has one with this index. The receiver cannot be used afterwards.
    pub fn feed(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.decoder.push(bytes);
        while let Some(item) = self.decoder.next_item()? {
            match item {
                Item::Header(header) => self.begin(&header)?,
                Item::Rows(rows) => {
                    let import = self.import.as_mut().ok_or(Error::CutOff)?;
                    for row in rows {
                        import.add(row.bucket, row.key, row.value)?;
                    }
                }
                Item::End(_) => {}
            }
        }
        Ok(())
    }

    fn begin(&mut self, header: &Header) -> Result<(), Error> {
        if self.import.is_none() {
            if self.decoder.may_pack() {
                self.backend.allow_packed();
            }
            let applied = EntryId {
                index: header.applied_index,
                term: header.applied_term,
            };
            let import = Import::begin(&*self.backend, applied)?;
            self.import = Some(import.with_row_limit(self.row_bytes_max));
        }
        Ok(())
    }

    /// The header, once it has been received.
    pub fn header(&self) -> Option<&Header> {
        self.decoder.header()
    }

    /// Rows and bytes received so far.
    pub fn come(&self) -> Totals {
        self.decoder.come()
    }

    /// Whether the snapshot is complete, so that [`Receiver::finish`] may be called.
    pub fn is_complete(&self) -> bool {
        self.decoder.is_complete()
    }

    /// Prepares for another stream that continues this snapshot, and returns where it must begin.
    /// `None` means from the beginning.
    pub fn restart(&mut self) -> Option<Position> {
        let position = self.decoder.restart();
        if position.is_none() {
            self.import = None;
        }
        position
    }

    /// Verifies the snapshot and makes it durable. It is then one of the backend's received states.
    ///
    /// # Errors
    /// [`Error::CutOff`] if the snapshot is incomplete, or [`Error::Storage`]. Nothing of the
    /// snapshot remains then.
    pub fn finish(self) -> Result<Header, Error> {
        if !self.decoder.is_complete() {
            return Err(Error::CutOff);
        }
        let header = self.decoder.header().cloned().ok_or(Error::CutOff)?;
        self.import.ok_or(Error::CutOff)?.finish()?;
        Ok(header)
    }
}
