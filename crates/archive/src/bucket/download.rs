//! Reads a large object in parts, several of them ahead.

use std::cell::Cell;
use std::collections::VecDeque;
use std::io::{self, Read};
use std::rc::Rc;

use bytes::{Buf as _, Bytes};
use object_store::ObjectStoreExt as _;
use object_store::path::Path;

use super::backoff::Patience;
use super::{Bucket, Pending};
use crate::error::Error;

const PART_BYTES: u64 = 4 << 20;
const PARTS_AHEAD: usize = 8;
const PARTS_AHEAD_IN_MEMBER: usize = 5;
/// The first part is short and comes alone, because some readers want only the header.
const FIRST_PART_BYTES: u64 = 256 << 10;

/// An object that is being read.
pub(crate) struct Download {
    bucket: Bucket,
    name: String,
    length: u64,
    /// Where the next request begins.
    requested: u64,
    parts: VecDeque<Pending<Bytes>>,
    current: Bytes,
    position: Rc<Cell<u64>>,
}

impl Bucket {
    pub(crate) fn download(&self, name: &str, length: u64) -> Download {
        Download {
            bucket: self.clone(),
            name: name.to_owned(),
            length,
            requested: 0,
            parts: VecDeque::new(),
            current: Bytes::new(),
            position: Rc::default(),
        }
    }
}

impl Download {
    /// The number of bytes that have arrived, for a caller that gives this reader away.
    pub(crate) fn position(&self) -> Rc<Cell<u64>> {
        self.position.clone()
    }

    fn request_parts(&mut self) {
        let (part_bytes, ahead, patience) = match self.requested {
            0 => (FIRST_PART_BYTES, 1, self.bucket.patience()),
            // A failure would waste the parts before it.
            _ if self.bucket.is_of_member => (PART_BYTES, PARTS_AHEAD_IN_MEMBER, Patience::Long),
            _ => (PART_BYTES, PARTS_AHEAD, Patience::Long),
        };
        while self.parts.len() < ahead && self.requested < self.length {
            let range = self.requested..self.length.min(self.requested + part_bytes);
            self.requested = range.end;
            let (store, path) = (self.bucket.store.objects(), Path::from(self.name.as_str()));
            let mut request = self
                .bucket
                .retries
                .request("read", &self.name, patience)
                .of_listed(true);
            self.parts.push_back(self.bucket.start(async move {
                let part = request
                    .run(|| store.get_range(&path, range.clone()))
                    .await?;
                match part.len() as u64 == range.end - range.start {
                    true => Ok(part),
                    false => Err(Error::file(path.as_ref(), "is cut off")),
                }
            }));
        }
    }
}

impl Read for Download {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.current.is_empty() {
            self.request_parts();
            if let Some(part) = self.parts.pop_front() {
                self.current = part.wait().map_err(io::Error::other)?;
                self.position
                    .update(|bytes| bytes + self.current.len() as u64);
            }
        }
        (&mut self.current).reader().read(buffer)
    }
}
