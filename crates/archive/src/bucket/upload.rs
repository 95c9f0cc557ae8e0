//! Writes an object of any length, with the memory of two parts.

use std::io::{self, Write};

use object_store::path::Path;
use object_store::{MultipartUpload, ObjectStoreExt as _};

use super::{Bucket, Pending};
use crate::error::Error;

const PART_BYTES_MIN: u64 = 8 << 20;
/// S3 allows 10,000 parts, and the expected length is only an estimate.
const PARTS_PLANNED: u64 = 8_000;

/// An object that is being written. It appears with [`Upload::finish`], or not at all.
pub(crate) struct Upload {
    bucket: Bucket,
    name: String,
    part_bytes: usize,
    part: Vec<u8>,
    length: u64,
    /// `None` until the first part is full.
    multipart: Option<Box<dyn MultipartUpload>>,
    previous: Option<Pending<()>>,
}

impl Bucket {
    pub(crate) fn upload(&self, name: &str, expected_bytes: u64) -> Upload {
        Upload {
            bucket: self.clone(),
            name: name.to_owned(),
            part_bytes: PART_BYTES_MIN.max(expected_bytes / PARTS_PLANNED) as usize,
            part: Vec::new(),
            length: 0,
            multipart: None,
            previous: None,
        }
    }
}

impl Upload {
    /// Returns the length of the object.
    pub(crate) fn finish(mut self) -> Result<u64, Error> {
        if self.multipart.is_none() {
            let (store, path) = (self.bucket.store.clone(), Path::from(self.name.as_str()));
            let content = std::mem::take(&mut self.part);
            let put = async move { store.put(&path, content.into()).await };
            self.bucket.start("write", &self.name, put).wait()?;
            return Ok(self.length);
        }
        self.send_part()?;
        self.previous.take().map_or(Ok(()), Pending::wait)?;
        if let Some(mut multipart) = self.multipart.take() {
            let complete = async move {
                let completed = multipart.complete().await;
                if completed.is_err() {
                    let _left = multipart.abort().await;
                }
                completed
            };
            self.bucket.start("write", &self.name, complete).wait()?;
        }
        Ok(self.length)
    }

    fn send_part(&mut self) -> Result<(), Error> {
        self.previous.take().map_or(Ok(()), Pending::wait)?;
        let multipart = match &mut self.multipart {
            Some(multipart) => multipart,
            None => {
                let (store, path) = (self.bucket.store.clone(), Path::from(self.name.as_str()));
                let begin = async move { store.put_multipart(&path).await };
                let begun = self.bucket.start("write", &self.name, begin).wait()?;
                self.multipart.insert(begun)
            }
        };
        let put = multipart.put_part(std::mem::take(&mut self.part).into());
        self.previous = Some(self.bucket.start("write", &self.name, put));
        Ok(())
    }
}

impl Write for Upload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.part.len() == self.part_bytes {
            self.send_part().map_err(io::Error::other)?;
            self.part.reserve_exact(self.part_bytes);
        }
        // Some providers demand that all parts but the last have the same length.
        let taken = bytes.len().min(self.part_bytes - self.part.len());
        self.part.extend_from_slice(&bytes[..taken]);
        self.length += taken as u64;
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if let Some(mut multipart) = self.multipart.take() {
            let _failed_anyway = self.previous.take().map(Pending::wait);
            let abort = async move { multipart.abort().await };
            // What is left is invisible, and a rule of the bucket can remove it.
            let _left = self.bucket.start("abort", &self.name, abort).wait();
        }
    }
}
