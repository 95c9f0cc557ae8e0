//! Writes an object of any length, with several parts under way and bounded memory.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::mpsc;

use bytes::Bytes;
use object_store::multipart::PartId;

use super::backoff::{LONG_SILENCE, Patience, silence_of_upload};
use super::retry::Request;
use super::{Bucket, GRACE, Task, length_of};
use crate::error::Error;
use crate::provider::Multipart;

const PART_BYTES_MIN: u64 = 6 << 20;
/// S3 allows 10,000 parts, and the expected length is only an estimate.
const PARTS_PLANNED: u64 = 8_000;
/// The limit of the parts that are under way, but there may always be two. One more is being filled.
const SENDING_BYTES_MAX: usize = 30 << 20;

/// An object that is being written. It appears with [`Upload::finish`], or not at all.
pub(crate) struct Upload {
    bucket: Bucket,
    name: String,
    part_bytes: usize,
    part: Vec<u8>,
    length: u64,
    /// `None` until the first part is full, and after the object has appeared.
    multipart: Option<Multipart>,
    /// By the position of the part. They end in any order, so one that hangs holds up no other.
    sending: BTreeMap<usize, Task>,
    sent: BTreeMap<usize, PartId>,
    outcomes: (mpsc::Sender<PartOutcome>, mpsc::Receiver<PartOutcome>),
    /// Once a part is lost, the object must not appear.
    failure: Option<Error>,
}

type PartOutcome = Result<SentPart, Error>;

struct SentPart {
    part_idx: usize,
    id: PartId,
    buffer: Bytes,
}

impl Bucket {
    pub(crate) fn upload(&self, name: &str, expected_bytes: u64) -> Upload {
        Upload {
            bucket: self.clone(),
            name: name.to_owned(),
            part_bytes: PART_BYTES_MIN.max(expected_bytes / PARTS_PLANNED) as usize,
            part: Vec::with_capacity(PART_BYTES_MIN.min(expected_bytes) as usize),
            length: 0,
            multipart: None,
            sending: BTreeMap::new(),
            sent: BTreeMap::new(),
            outcomes: mpsc::channel(),
            failure: None,
        }
    }
}

impl Upload {
    /// Returns the length of the object.
    pub(crate) fn finish(mut self) -> Result<u64, Error> {
        self.check()?;
        let Some(multipart) = self.multipart.clone() else {
            return self.put_whole().map(|()| self.length);
        };
        self.send_part()?;
        while !self.sending.is_empty() {
            self.wait_for_part()?;
        }
        self.complete(multipart)?;
        self.multipart = None;
        Ok(self.length)
    }

    fn check(&self) -> Result<(), Error> {
        match self.bucket.is_canceled() {
            true => Err(Error::Canceled),
            false => self.failure.clone().map_or(Ok(()), Err),
        }
    }

    /// A step of an upload in parts, whose failure would waste all others.
    fn step(&self, verb: &'static str) -> Request {
        self.bucket
            .retries
            .request(verb, &self.name, Patience::Long)
    }

    fn put_whole(&mut self) -> Result<(), Error> {
        let (store, name) = (self.bucket.store.clone(), self.name.clone());
        let content = Bytes::from(std::mem::take(&mut self.part));
        let request = self.bucket.request("write", &name);
        let mut request = request.silent_for(silence_of_upload(content.len()));
        let put = async move { request.run(|| store.put(&name, content.clone())).await };
        self.bucket.start(put).wait()
    }

    fn begin(&self) -> Result<Multipart, Error> {
        let (store, name) = (self.bucket.store.clone(), self.name.clone());
        let mut request = self.step("write");
        let begin = async move { request.run(|| store.begin(&name)).await };
        // Without its answer, the upload could not be aborted.
        self.bucket.start_with_grace(Some(GRACE), begin).wait()
    }

    fn send_part(&mut self) -> Result<(), Error> {
        let multipart = self.multipart.clone().map_or_else(|| self.begin(), Ok)?;
        self.multipart = Some(multipart.clone());
        let mut next = Vec::new();
        if self.sending.len() >= (SENDING_BYTES_MAX / self.part_bytes).max(2) {
            next = self.wait_for_part()?;
        }
        let buffer = Bytes::from(std::mem::replace(&mut self.part, next));
        let part_idx = self.sent.len() + self.sending.len();
        let offset = self.length - buffer.len() as u64;
        let mut request = self.step("write").silent_for(LONG_SILENCE);
        let put = async move {
            let id = request
                .run(|| multipart.put(part_idx, offset, buffer.clone()))
                .await?;
            Ok(SentPart {
                part_idx,
                id,
                buffer,
            })
        };
        let task = self.bucket.spawn(None, self.outcomes.0.clone(), put);
        self.sending.insert(part_idx, task);
        Ok(())
    }

    /// Returns the part's memory, for the next one.
    fn wait_for_part(&mut self) -> Result<Vec<u8>, Error> {
        let mut sent = self.outcomes.1.recv().expect("the upload has a sender")?;
        self.sending.remove(&sent.part_idx);
        self.sent.insert(sent.part_idx, sent.id);
        sent.buffer.clear();
        Ok(sent.buffer.into())
    }

    fn complete(&self, multipart: Multipart) -> Result<(), Error> {
        let parts: Vec<PartId> = self.sent.values().cloned().collect();
        let (store, name, length) = (self.bucket.store.objects(), self.name.clone(), self.length);
        let mut request = self.step("write").silent_for(LONG_SILENCE);
        let complete = async move {
            let mut attempts = 0;
            let attempt = || {
                attempts += 1;
                multipart.complete(parts.clone())
            };
            let completed = request.run(attempt).await;
            // If only the answer to an attempt was lost, the next one finds no such upload.
            if completed.is_err()
                && attempts > 1
                && request.run(|| length_of(&*store, &name)).await == Ok(Some(length))
            {
                return Ok(());
            }
            completed
        };
        self.bucket.start(complete).wait()
    }
}

impl Write for Upload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.part.len() == self.part_bytes && !bytes.is_empty() && self.check().is_ok() {
            self.failure = self.send_part().err();
            self.part.reserve_exact(self.part_bytes - self.part.len());
        }
        self.check().map_err(io::Error::other)?;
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

/// The parts of an unfinished upload are invisible, but cost money until it is aborted.
impl Drop for Upload {
    fn drop(&mut self) {
        self.sending.clear();
        if let Some(multipart) = self.multipart.take() {
            let (mut request, (tell, told)) = (self.step("abort"), mpsc::channel());
            // It goes on after a cancellation, and in the background if the bucket is away.
            let abort = async move { tell.send(request.run(|| multipart.abort()).await) };
            self.bucket.runtime.spawn(abort);
            let _left_to_a_rule_of_the_bucket = told.recv_timeout(GRACE);
        }
    }
}
