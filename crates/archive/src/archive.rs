//! Writes, lists and reads the files under one URL.

use std::cell::Cell;
use std::fmt;
use std::io::{Cursor, Read, Write as _};
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use object_store::ObjectMeta;

use crate::access::BucketAccess;
use crate::bucket::{Bucket, Pending, Upload};
use crate::catalog::Catalog;
use crate::envelope::{self, Sealer};
use crate::error::Error;
use crate::keys::BackupKeys;
use crate::log_file::{self, LogRecord};
use crate::names::{self, File, FileKind, Generation, Moment};

/// The backups under one URL. Clones share the connections.
///
/// # Errors
/// All requests may fail with [`Error::Bucket`] or [`Error::Canceled`], and reads also with
/// [`Error::File`] or [`Error::Key`].
#[derive(Clone)]
pub struct Archive {
    bucket: Bucket,
    keys: Option<Arc<BackupKeys>>,
}

impl Archive {
    /// Prepares to read. No request is sent yet.
    ///
    /// # Errors
    /// [`Error::Settings`].
    pub fn open(access: &BucketAccess) -> Result<Archive, Error> {
        Archive::new(access, false)
    }

    /// As [`Archive::open`], and creates the directory of a `file://` URL.
    pub fn create(access: &BucketAccess) -> Result<Archive, Error> {
        Archive::new(access, true)
    }

    fn new(access: &BucketAccess, creates: bool) -> Result<Archive, Error> {
        let keys = access
            .key_file
            .as_deref()
            .map(BackupKeys::read)
            .transpose()?;
        Ok(Archive {
            keys: keys.map(Arc::new),
            bucket: Bucket::open(access, creates)?,
        })
    }

    /// Fails the requests of all clones, now and later.
    pub fn cancel(&self) {
        self.bucket.cancel();
    }

    /// Whether [`Archive::cancel`] was called.
    #[must_use]
    pub fn is_canceled(&self) -> bool {
        self.bucket.is_canceled()
    }

    /// The ids of the clusters that have files, in order.
    pub fn clusters(&self) -> Result<Vec<u64>, Error> {
        let folders = self.bucket.folders("")?;
        let mut ids: Vec<u64> = folders
            .iter()
            .filter_map(|name| names::parse_cluster(name))
            .collect();
        ids.sort_unstable();
        Ok(ids)
    }

    /// The generations of a cluster, in the order of their numbers.
    pub fn generations(&self, cluster: u64) -> Result<Vec<Generation>, Error> {
        let folders = self.bucket.folders(&names::cluster_folder(cluster))?;
        let mut all: Vec<Generation> = folders
            .iter()
            .filter_map(|name| Generation::parse(cluster, name))
            .collect();
        all.sort_unstable();
        Ok(all)
    }

    /// The generations of a cluster with the highest number. There is rarely more than one.
    pub fn newest_generations(&self, cluster: u64) -> Result<Vec<Generation>, Error> {
        let mut all = self.generations(cluster)?;
        let highest = all.last().map(|generation| generation.number);
        all.retain(|generation| Some(generation.number) == highest);
        Ok(all)
    }

    /// Lists all files of a cluster.
    pub fn catalog(&self, cluster: u64) -> Result<Catalog, Error> {
        settled(|| self.files(&names::cluster_folder(cluster), None))
    }

    /// Lists only the newest full backup of each generation, and the log after it.
    pub fn recent_catalog(&self, cluster: u64) -> Result<Catalog, Error> {
        settled(|| {
            let mut files = Vec::new();
            for generation in self.generations(cluster)? {
                let full = self.full_backups(generation)?.pop();
                files.extend(self.logs_from(generation, full.map_or(0, |file| file.end.index))?);
                files.extend(full);
            }
            Ok(files)
        })
    }

    /// Whether a file is still there.
    pub fn has(&self, file: File) -> Result<bool, Error> {
        self.bucket.has(&file.name())
    }

    /// The full backups of a generation, in order.
    pub fn full_backups(&self, generation: Generation) -> Result<Vec<File>, Error> {
        self.files(&format!("{generation}/full"), None)
    }

    /// The log files of a generation that end at this index or later, in order.
    pub fn logs_from(&self, generation: Generation, index: u64) -> Result<Vec<File>, Error> {
        let folder = format!("{generation}/log");
        let mut files = self.files(&folder, Some(&format!("{folder}/{index:020}")))?;
        // Not every server knows where to begin a list.
        files.retain(|file| file.end.index >= index);
        Ok(files)
    }

    fn files(&self, folder: &str, after: Option<&str>) -> Result<Vec<File>, Error> {
        let mut files = self.bucket.list(folder, after, parse)?;
        files.sort_unstable();
        Ok(files)
    }

    /// Removes some files of a folder, and returns their number.
    pub(crate) fn remove(
        &self,
        folder: &str,
        is_expired: impl Fn(File) -> bool + Send + 'static,
    ) -> Result<u64, Error> {
        self.bucket
            .remove(folder, move |object| parse(object).is_some_and(&is_expired))
    }

    /// Writes consecutive records as one file.
    ///
    /// # Panics
    /// If there is none, or the state after the last one is not known.
    pub fn write_log(&self, generation: Generation, records: &[LogRecord]) -> Result<File, Error> {
        let (first, last) = (records[0].index, &records[records.len() - 1]);
        assert_eq!(
            last.index - first + 1,
            records.len() as u64,
            "the log has a hole"
        );
        let state = last.after.expect("a file ends at a known state");
        let end = Moment {
            index: last.index,
            revision: state.revision,
            time: last.time,
        };
        let mut writer = self.begin(generation, FileKind::Log { first }, end, 0)?;
        log_file::encode(records, writer.sealer.content()).map_err(Error::of_writing)?;
        writer.finish()
    }

    /// Begins to write a full backup of about this length.
    pub fn write_full(
        &self,
        generation: Generation,
        end: Moment,
        expected_bytes: u64,
    ) -> Result<FullWriter, Error> {
        self.begin(generation, FileKind::Full, end, expected_bytes)
    }

    fn begin(
        &self,
        generation: Generation,
        kind: FileKind,
        end: Moment,
        bytes: u64,
    ) -> Result<FullWriter, Error> {
        let file = File {
            generation,
            end,
            kind,
            bytes,
        };
        let name = file.name();
        let sealer = Sealer::begin(
            &name,
            self.keys.as_deref(),
            self.bucket.upload(&name, bytes),
        );
        let sealer = sealer.map_err(Error::of_writing)?;
        Ok(FullWriter { file, sealer })
    }

    /// Begins to download a log file, and returns at once.
    #[must_use]
    pub fn fetch_log(&self, file: File) -> FetchedLog {
        FetchedLog {
            file,
            keys: self.keys.clone(),
            bytes: self.bucket.get(&file.name()),
        }
    }

    /// Begins to read a full backup.
    pub fn read_full(&self, file: File) -> Result<FullReader, Error> {
        let name = file.name();
        let download = self.bucket.download(&name, file.bytes);
        let read_bytes = download.position();
        let content = envelope::open(&name, self.keys.as_deref(), download)?;
        Ok(FullReader {
            name,
            content,
            read_bytes,
        })
    }
}

fn parse(object: &ObjectMeta) -> Option<File> {
    File::parse(object.location.as_ref(), object.size)
}

/// Makes a catalog. The list of a directory that is being written may have a file and lack the one
/// before it, so a hole is looked at again.
fn settled(list: impl Fn() -> Result<Vec<File>, Error>) -> Result<Catalog, Error> {
    let catalog = Catalog::new(list()?);
    let Some(last) = catalog
        .last_file()
        .filter(|_| !catalog.is_unbroken_at_its_end())
    else {
        return Ok(catalog);
    };
    let mut files = list()?;
    files.retain(|file| {
        file.is_full() || file.generation != last.generation || file.end <= last.end
    });
    Ok(Catalog::new(files))
}

impl fmt::Debug for Archive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Archive").finish_non_exhaustive()
    }
}

/// A full backup that is being written. If it is dropped, no file appears.
pub struct FullWriter {
    file: File,
    sealer: Sealer<Upload>,
}

impl FullWriter {
    /// Adds to the content.
    pub fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.sealer
            .content()
            .write_all(bytes)
            .map_err(Error::of_writing)
    }

    /// Makes the file appear.
    pub fn finish(self) -> Result<File, Error> {
        let bytes = self.sealer.finish().map_err(Error::of_writing)?.finish()?;
        Ok(File { bytes, ..self.file })
    }
}

/// A full backup that is being read.
pub struct FullReader {
    name: String,
    content: Box<dyn Read>,
    read_bytes: Rc<Cell<u64>>,
}

impl FullReader {
    /// Reads more of the content. Returns 0 at its end, and only then is it verified.
    pub fn read(&mut self, buffer: &mut [u8]) -> Result<usize, Error> {
        self.content
            .read(buffer)
            .map_err(|error| Error::of_reading(&self.name, error))
    }

    /// How many bytes of the file have been read.
    #[must_use]
    pub fn position(&self) -> u64 {
        self.read_bytes.get()
    }
}

/// A log file that is being downloaded.
pub struct FetchedLog {
    file: File,
    keys: Option<Arc<BackupKeys>>,
    bytes: Pending<Bytes>,
}

impl FetchedLog {
    /// Waits for the file, and verifies it.
    pub fn records(self) -> Result<Vec<LogRecord>, Error> {
        let bytes = Cursor::new(self.bytes.wait()?);
        let content = envelope::open(&self.file.name(), self.keys.as_deref(), bytes)?;
        log_file::decode(&self.file, content)
    }
}
