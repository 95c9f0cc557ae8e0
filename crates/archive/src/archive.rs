//! Writes, lists and reads the files under one URL.

use std::cell::Cell;
use std::fmt;
use std::io::{Cursor, Read, Write as _};
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;

use crate::access::BucketAccess;
use crate::bucket::{Bucket, Pending, Upload};
use crate::envelope::{self, Format, Sealer};
use crate::error::{Cause, Error};
use crate::keys::BackupKeys;
use crate::log_file::{self, LogHeader, LogRecord};
use crate::names::{self, File, FileKind, Generation, Moment};

const TEXT_BYTES_MAX: u64 = 16 << 20;

/// The backups under one URL. Clones share the connections.
///
/// # Errors
/// All requests may fail with [`Error::Bucket`] or [`Error::Canceled`], and reads also with
/// [`Error::File`] or [`Error::Key`].
#[derive(Clone)]
pub struct Archive {
    pub(crate) bucket: Bucket,
    #[doc(hidden)]
    pub url: Arc<str>,
    /// Then lists are not sorted, and cost nothing.
    pub(crate) is_directory: bool,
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
            is_directory: url::Url::parse(&access.url).is_ok_and(|url| url.scheme() == "file"),
            url: access.url.as_str().into(),
            keys: keys.map(Arc::new),
            bucket: Bucket::open(access, creates)?,
        })
    }

    /// Fails the requests of all clones, now and later.
    pub fn cancel(&self) {
        self.bucket.cancel();
    }

    /// From now on, requests are repeated for seconds instead of minutes.
    #[doc(hidden)]
    pub fn hurry(&self) {
        self.bucket.hurry();
    }

    /// The observer gets each failure of a request that has been failing for seconds and is tried
    /// again, and `None` when that is over. It must not block. Only the first observer is kept.
    #[doc(hidden)]
    pub fn on_trouble(&self, observer: impl Fn(Option<&Error>) + Send + Sync + 'static) {
        self.bucket.on_trouble(observer);
    }

    /// Whether [`Archive::cancel`] was called.
    #[must_use]
    pub fn is_canceled(&self) -> bool {
        self.bucket.is_canceled()
    }

    /// Whether the URL is a directory, where requests cost nothing.
    #[must_use]
    pub fn is_directory(&self) -> bool {
        self.is_directory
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

    /// The folders of a cluster, in the order of their numbers.
    pub fn generations(&self, cluster: u64) -> Result<Vec<Generation>, Error> {
        let folders = self.bucket.folders(&names::cluster_folder(cluster))?;
        let mut all: Vec<Generation> = folders
            .iter()
            .filter_map(|name| Generation::parse(cluster, name))
            .collect();
        all.sort_unstable();
        Ok(all)
    }

    /// The folders of a cluster with the highest number.
    pub fn newest_generations(&self, cluster: u64) -> Result<Vec<Generation>, Error> {
        let mut all = self.generations(cluster)?;
        let highest = all.last().map(|generation| generation.number);
        all.retain(|generation| Some(generation.number) == highest);
        Ok(all)
    }

    /// Whether a file is still there.
    pub fn has(&self, file: File) -> Result<bool, Error> {
        self.bucket.has(&file.name())
    }

    /// The full backups in a folder, in order.
    pub fn full_backups(&self, generation: Generation) -> Result<Vec<File>, Error> {
        self.files(&format!("{generation}/full"), None)
    }

    /// The log files in a folder that end at this index or later, in order.
    pub fn logs_from(&self, generation: Generation, index: u64) -> Result<Vec<File>, Error> {
        let folder = format!("{generation}/log");
        let mut files = self.files(&folder, Some(&format!("{folder}/{index:020}")))?;
        // Not every server knows where to begin a list.
        files.retain(|file| file.end.index >= index);
        Ok(files)
    }

    /// As [`Archive::logs_from`], in any order, and with the memory of one page.
    #[doc(hidden)]
    pub fn fold_logs<S: Send + 'static>(
        &self,
        generation: Generation,
        ends: RangeInclusive<u64>,
        state: S,
        step: fn(&mut S, File),
    ) -> Result<S, Error> {
        let folder = format!("{generation}/log");
        let after = format!("{folder}/{:020}", ends.start());
        self.bucket
            .fold(&folder, Some(&after), state, move |state, object| {
                if let Some(file) = File::of(object).filter(|it| ends.contains(&it.end.index)) {
                    step(state, file);
                }
            })
    }

    fn files(&self, folder: &str, after: Option<&str>) -> Result<Vec<File>, Error> {
        let mut files = self.bucket.list(folder, after, File::of)?;
        files.sort_unstable();
        Ok(files)
    }

    /// Writes a small file that has only names, and so needs no key.
    pub(crate) fn write_text(&self, name: &str, text: &str) -> Result<(), Error> {
        let seal = || {
            let mut sealer = Sealer::begin(name, Format::Two, None, self.bucket.upload(name, 0))?;
            sealer.content().write_all(text.as_bytes())?;
            sealer.finish()
        };
        seal().map_err(Error::of_writing)?.finish().map(drop)
    }

    /// Reads such a file. Returns `None` if it is missing or damaged.
    pub(crate) fn read_text(&self, name: &str, is_listed: bool) -> Result<Option<String>, Error> {
        let bytes = match self.bucket.get(name, is_listed).wait() {
            Err(Error::File { .. }) => return Ok(None),
            // Some servers answer so for every key that they lack.
            Err(error) if error.cause() == Cause::Denied && !is_listed && !self.is_directory => {
                return Ok(None);
            }
            bytes => Cursor::new(bytes?),
        };
        let opened = envelope::open(name, None, bytes).ok();
        Ok(opened.and_then(|(_, text)| std::io::read_to_string(text.take(TEXT_BYTES_MAX)).ok()))
    }

    /// Writes consecutive records as one file of format 1, which is not tied to a predecessor.
    ///
    /// # Panics
    /// If there is none, or the state after the last one is not known.
    pub fn write_log(&self, generation: Generation, records: &[LogRecord]) -> Result<File, Error> {
        self.write_records(generation, None, records)
    }

    pub(crate) fn write_records(
        &self,
        generation: Generation,
        header: Option<LogHeader>,
        records: &[LogRecord],
    ) -> Result<File, Error> {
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
        let file = File {
            generation,
            end,
            kind: FileKind::Log { first },
            bytes: 0,
        };
        let mut writer = self.begin(file, header.map_or(Format::One, |_| Format::Two))?;
        writer.write(&header.map(LogHeader::encode).unwrap_or_default())?;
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
        let file = File {
            generation,
            end,
            kind: FileKind::Full,
            bytes: expected_bytes,
        };
        self.begin(file, Format::One)
    }

    fn begin(&self, file: File, format: Format) -> Result<FullWriter, Error> {
        let name = file.name();
        let sealer = Sealer::begin(
            &name,
            format,
            self.keys.as_deref(),
            self.bucket.upload(&name, file.bytes),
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
            bytes: self.bucket.get(&file.name(), true),
        }
    }

    /// Begins to read a full backup.
    pub fn read_full(&self, file: File) -> Result<FullReader, Error> {
        let name = file.name();
        let download = self.bucket.download(&name, file.bytes);
        let read_bytes = download.position();
        let (_, content) = envelope::open(&name, self.keys.as_deref(), download)?;
        Ok(FullReader {
            name,
            content,
            read_bytes,
        })
    }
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
        Ok(self.read()?.1)
    }

    /// The same, with its header.
    #[doc(hidden)]
    pub fn read(self) -> Result<(LogHeader, Vec<LogRecord>), Error> {
        let (name, bytes) = (self.file.name(), Cursor::new(self.bytes.wait()?));
        let (format, mut content) = envelope::open(&name, self.keys.as_deref(), bytes)?;
        let header = match format {
            Format::One => LogHeader::default(),
            Format::Two => {
                LogHeader::decode(&mut content).map_err(|error| Error::of_reading(&name, error))?
            }
        };
        Ok((header, log_file::decode(&self.file, content)?))
    }
}
