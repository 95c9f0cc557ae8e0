//! Rotation of log files: a full file is renamed, and old files are compressed or deleted.
//!
//! This is our own code because it must follow etcd's settings, and its names of old files.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use ferrod_env::files::OwnerOnly as _;
use flate2::Compression;
use flate2::write::GzEncoder;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Zoned};
use serde::Deserialize;

use crate::timestamp::file_timestamp;

/// When a log file is rotated, and which old files are kept. The fields are those of the JSON text
/// that etcd reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Rotation {
    /// Size in MB at which a file is full; 0 means 100.
    pub maxsize: u32,
    /// Days for which an old file is kept; 0 means no limit.
    pub maxage: u32,
    /// Number of old files that are kept; 0 means no limit.
    pub maxbackups: u32,
    /// Whether the names of old files contain local time instead of UTC.
    pub localtime: bool,
    /// Whether old files are compressed.
    pub compress: bool,
}

impl Default for Rotation {
    fn default() -> Rotation {
        Rotation {
            maxsize: 100,
            maxage: 0,
            maxbackups: 0,
            localtime: false,
            compress: false,
        }
    }
}

impl Rotation {
    fn bytes_max(&self) -> u64 {
        let megabytes = if self.maxsize == 0 { 100 } else { self.maxsize };
        u64::from(megabytes) << 20
    }
}

/// A log file with rotation.
#[derive(Debug)]
pub(crate) struct RotatedFile {
    path: PathBuf,
    rotation: Rotation,
    file: File,
    len: u64,
}

impl RotatedFile {
    /// Also creates the directory of the file.
    pub(crate) fn open(path: &Path, rotation: Rotation) -> io::Result<RotatedFile> {
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        let file = open_append(path)?;
        let len = file.metadata()?.len();
        Ok(RotatedFile {
            path: path.to_owned(),
            rotation,
            file,
            len,
        })
    }

    /// Appends a line. If the file is full it is renamed first, with the time `now` in its name.
    pub(crate) fn write(&mut self, line: &[u8], now: &Zoned) -> io::Result<()> {
        let line_len = line.len() as u64;
        if self.len > 0 && self.len + line_len > self.rotation.bytes_max() {
            self.rotate(now)?;
        }
        self.file.write_all(line)?;
        self.len += line_len;
        Ok(())
    }

    fn rotate(&mut self, now: &Zoned) -> io::Result<()> {
        let rotated = rotated_path(&self.path, &self.rotation, now);
        match fs::rename(&self.path, rotated) {
            // An earlier attempt has renamed the file, and then could not create the next one.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            renamed => renamed?,
        }
        self.file = open_append(&self.path)?;
        self.len = 0;
        let (path, rotation, now) = (self.path.clone(), self.rotation, now.clone());
        // Compressing a hundred megabytes takes seconds, and lines must not wait for it.
        std::thread::Builder::new()
            .name("log-archive".to_owned())
            .spawn(move || clean_up(&path, &rotation, &now))?;
        Ok(())
    }
}

/// `name-TIME.ext` beside `name.ext`.
fn rotated_path(path: &Path, rotation: &Rotation, now: &Zoned) -> PathBuf {
    let time = if rotation.localtime {
        file_timestamp(now)
    } else {
        file_timestamp(&now.with_time_zone(TimeZone::UTC))
    };
    let (stem, extension) = name_parts(path);
    path.with_file_name(format!("{stem}-{time}{extension}"))
}

/// The name without its extension, and the extension with its dot.
fn name_parts(path: &Path) -> (String, String) {
    let text = |part: Option<&std::ffi::OsStr>| {
        part.map(|part| part.to_string_lossy().into_owned())
            .unwrap_or_default()
    };
    let extension = match path.extension() {
        Some(extension) => format!(".{}", extension.to_string_lossy()),
        None => String::new(),
    };
    (text(path.file_stem()), extension)
}

/// Deletes the files that are too old or too many, and compresses the others. Errors are ignored,
/// because they cannot be logged; the next rotation tries again.
fn clean_up(path: &Path, rotation: &Rotation, now: &Zoned) {
    let Ok(mut files) = rotated_files(path) else {
        return;
    };
    // Names contain the time, so the newest file comes last.
    files.sort();
    files.reverse();
    let kept = if rotation.maxbackups == 0 {
        files.len()
    } else {
        files.len().min(rotation.maxbackups as usize)
    };
    for file in files.drain(kept..) {
        let _ = fs::remove_file(file);
    }
    for file in files {
        if is_too_old(&file, rotation, now) {
            let _ = fs::remove_file(file);
        } else if rotation.compress && file.extension().is_none_or(|ext| ext != "gz") {
            let _ = compress(&file);
        }
    }
}

fn rotated_files(path: &Path) -> io::Result<Vec<PathBuf>> {
    let (stem, extension) = name_parts(path);
    let prefix = format!("{stem}-");
    let folder = match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        _ => Path::new("."),
    };
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name();
        let Some(name) = name.to_str() else { continue };
        let plain = name.strip_suffix(".gz").unwrap_or(name);
        let time = plain
            .strip_prefix(&prefix)
            .and_then(|rest| rest.strip_suffix(&extension));
        if time.is_some_and(is_file_timestamp) {
            found.push(entry.path());
        }
    }
    Ok(found)
}

/// Whether a text has the form of [`file_timestamp`]. Files with other names are not ours.
fn is_file_timestamp(text: &str) -> bool {
    const SHAPE: &[u8] = b"dddd-dd-ddTdd-dd-dd.ddd";
    text.len() == SHAPE.len()
        && text.bytes().zip(SHAPE).all(|(byte, &shape)| match shape {
            b'd' => byte.is_ascii_digit(),
            other => byte == other,
        })
}

fn is_too_old(file: &Path, rotation: &Rotation, now: &Zoned) -> bool {
    if rotation.maxage == 0 {
        return false;
    }
    let age_max = SignedDuration::from_hours(24 * i64::from(rotation.maxage));
    let Some(oldest) = now.checked_sub(age_max).ok() else {
        return false;
    };
    let modified = fs::metadata(file).and_then(|meta| meta.modified());
    modified.is_ok_and(|time| time < std::time::SystemTime::from(oldest.timestamp()))
}

fn compress(file: &Path) -> io::Result<()> {
    let mut target = file.as_os_str().to_owned();
    target.push(".gz");
    let mut source = File::open(file)?;
    let mut options = OpenOptions::new();
    options.create(true).truncate(true).write(true).owner_only();
    let target = options.open(target)?;
    // The same people may read it as before.
    target.set_permissions(source.metadata()?.permissions())?;
    let mut encoder = GzEncoder::new(target, Compression::default());
    io::copy(&mut source, &mut encoder)?;
    encoder.finish()?.sync_all()?;
    fs::remove_file(file)
}

/// Opens a log file for appending. A new file can be read by its owner only.
pub(crate) fn open_append(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.create(true).append(true).owner_only();
    options.open(path)
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;

    fn at(second: i64) -> Zoned {
        Timestamp::from_second(1_700_000_000 + second)
            .unwrap()
            .to_zoned(TimeZone::UTC)
    }

    fn names(folder: &Path) -> Vec<String> {
        let mut names: Vec<String> = fs::read_dir(folder)
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    #[test]
    fn a_full_file_is_renamed_with_the_time() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ferrod.log");
        let rotation = Rotation {
            maxsize: 1,
            ..Rotation::default()
        };
        let mut file = RotatedFile::open(&path, rotation).unwrap();
        let line = vec![b'x'; 600 << 10];
        file.write(&line, &at(0)).unwrap();
        file.write(&line, &at(1)).unwrap();
        file.write(b"y\n", &at(2)).unwrap();
        assert_eq!(
            names(folder.path()),
            ["ferrod-2023-11-14T22-13-21.000.log", "ferrod.log"]
        );
        assert_eq!(fs::metadata(&path).unwrap().len(), (600 << 10) + 2);
        drop(file);
        let again = RotatedFile::open(&path, rotation).unwrap();
        assert_eq!(again.len, (600 << 10) + 2);
    }

    #[test]
    fn a_file_that_has_disappeared_is_created_again() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ferrod.log");
        let rotation = Rotation {
            maxsize: 1,
            ..Rotation::default()
        };
        let mut file = RotatedFile::open(&path, rotation).unwrap();
        file.write(&vec![b'x'; 1 << 20], &at(0)).unwrap();
        fs::remove_file(&path).unwrap();
        file.write(b"y\n", &at(1)).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"y\n");
        let mode = ferrod_env::files::permissions(&path).unwrap();
        assert!(
            mode.is_none_or(|mode| mode == 0o600),
            "others must not read it"
        );
    }

    #[test]
    fn the_directory_is_created() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("logs/m1/ferrod.log");
        let mut file = RotatedFile::open(&path, Rotation::default()).unwrap();
        file.write(b"x\n", &at(0)).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"x\n");
    }

    #[test]
    fn a_compressed_file_has_the_permissions_of_the_log() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ferrod.log");
        open_append(&path).unwrap().write_all(b"secret\n").unwrap();
        let before = ferrod_env::files::permissions(&path).unwrap();
        compress(&path).unwrap();
        let after = ferrod_env::files::permissions(&folder.path().join("ferrod.log.gz"));
        assert_eq!(after.unwrap(), before);
    }

    #[test]
    fn cleaning_up_keeps_the_newest_and_other_files() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.log");
        for name in ["a.log", "a-x.log", "a-2023-11-14T22-13-21.000.log.bak"] {
            fs::write(folder.path().join(name), "x").unwrap();
        }
        for second in 0..4 {
            let rotated = rotated_path(&path, &Rotation::default(), &at(second));
            fs::write(rotated, "old\n").unwrap();
        }
        let rotation = Rotation {
            maxbackups: 2,
            compress: true,
            ..Rotation::default()
        };
        clean_up(&path, &rotation, &at(9));
        assert_eq!(
            names(folder.path()),
            [
                "a-2023-11-14T22-13-21.000.log.bak",
                "a-2023-11-14T22-13-22.000.log.gz",
                "a-2023-11-14T22-13-23.000.log.gz",
                "a-x.log",
                "a.log",
            ]
        );
        let age = Rotation {
            maxage: 1,
            ..Rotation::default()
        };
        let far = Zoned::now()
            .checked_add(SignedDuration::from_hours(48))
            .unwrap();
        clean_up(&path, &age, &far);
        assert_eq!(names(folder.path()).len(), 3);
    }
}
