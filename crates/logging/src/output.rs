//! Open outputs of the log, and of other logs that consist of lines.

use std::fs::File;
use std::io::{self, Write};
use std::time::SystemTime;

use jiff::Zoned;

use crate::escape::escape_controls;
use crate::journal::Journal;
use crate::queue::QueuedLine;
use crate::rotation::{RotatedFile, open_append};
use crate::timestamp::timestamp;
use crate::{Level, Output, Rotation};

/// Writes the lines of another log, such as an audit log, to an [`Output`]. Each line is written
/// when [`LineWriter::write`] is called.
#[derive(Debug)]
pub struct LineWriter {
    destination: Destination,
    /// Whether an error has left a part of a line in the output.
    is_torn: bool,
}

impl LineWriter {
    /// Opens the output. Files are rotated.
    ///
    /// # Errors
    /// Those of the operating system.
    pub fn open(output: &Output, rotation: Rotation) -> io::Result<LineWriter> {
        Ok(LineWriter {
            destination: Destination::open(output, Some(rotation))?,
            is_torn: false,
        })
    }

    /// Writes a line, which gets a line feed.
    ///
    /// # Errors
    /// Those of the operating system. The line is lost, and the next one may succeed.
    pub fn write(&mut self, line: &str) -> io::Result<()> {
        let begin = if self.is_torn { "\n" } else { "" };
        let written = self.destination.write(&QueuedLine {
            level: Level::Info,
            caller: String::new(),
            line: format!("{begin}{}\n", escape_controls(line)),
        });
        self.is_torn = written.is_err();
        written
    }
}

/// A time as the log shows it.
#[must_use]
pub fn time_text(time: SystemTime) -> String {
    // Only times thousands of years away have no text.
    Zoned::try_from(time).map_or_else(|_| String::new(), |time| timestamp(&time))
}

/// An open [`Output`].
#[derive(Debug)]
pub(crate) enum Destination {
    Stderr,
    Stdout,
    Journal(Journal),
    File(File),
    Rotated(RotatedFile),
}

impl Destination {
    pub(crate) fn open(output: &Output, rotation: Option<Rotation>) -> io::Result<Destination> {
        Ok(match output {
            Output::Stderr => Destination::Stderr,
            Output::Stdout => Destination::Stdout,
            Output::Journal => Destination::Journal(Journal::connect()?),
            Output::File(path) => match rotation {
                Some(rotation) => Destination::Rotated(RotatedFile::open(path, rotation)?),
                None => Destination::File(open_append(path)?),
            },
        })
    }

    /// Writes the line in one call, so that lines of several processes do not mix.
    pub(crate) fn write(&mut self, entry: &QueuedLine) -> io::Result<()> {
        let line = entry.line.as_bytes();
        match self {
            Destination::Stderr => io::stderr().write_all(line),
            Destination::Stdout => {
                let mut stdout = io::stdout().lock();
                stdout.write_all(line)?;
                stdout.flush()
            }
            Destination::Journal(journal) => journal.write(entry),
            Destination::File(file) => file.write_all(line),
            Destination::Rotated(file) => file.write(line, &Zoned::now()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_appended() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("audit");
        for line in ["a", "b"] {
            let output = Output::File(path.clone());
            let mut writer = LineWriter::open(&output, Rotation::default()).unwrap();
            writer.write(line).unwrap();
        }
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "a\nb\n");
    }

    /// The kernel has a file that is always full.
    #[cfg(target_os = "linux")]
    #[test]
    fn after_a_full_disk_the_next_line_begins_anew() {
        let full = Output::File("/dev/full".into());
        let mut writer = LineWriter::open(&full, Rotation::default()).unwrap();
        assert_eq!(
            writer.write("a").unwrap_err().kind(),
            io::ErrorKind::StorageFull
        );
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("audit");
        let room = Output::File(path.clone());
        writer.destination = Destination::open(&room, None).unwrap();
        writer.write("b").unwrap();
        writer.write("c").unwrap();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "\nb\nc\n");
    }
}
