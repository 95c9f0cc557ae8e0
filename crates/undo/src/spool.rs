//! The changes of a plan in a temporary file, so that their number does not matter for memory.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read as _, Seek as _, Write as _};
use std::path::Path;

use bytes::Bytes;

use crate::change::{KeyUndo, UndoAction};
use crate::error::Error;

/// An action is stored as its place here.
const ACTIONS: [UndoAction; 4] = [
    UndoAction::Restore,
    UndoAction::Revert,
    UndoAction::Delete,
    UndoAction::Skip,
];

/// A file without a name, which the system removes however the process ends.
#[derive(Debug)]
pub(crate) struct Spool {
    file: BufWriter<File>,
    len: u64,
}

impl Spool {
    pub(crate) fn new(dir: &Path) -> Result<Spool, Error> {
        let file = BufWriter::new(tempfile::tempfile_in(dir).map_err(Error::Spool)?);
        Ok(Spool { file, len: 0 })
    }

    /// Appends a change. All are appended before the first is read.
    pub(crate) fn push(&mut self, change: &KeyUndo) -> Result<(), Error> {
        self.len += 1;
        write(&mut self.file, change).map_err(Error::Spool)
    }

    pub(crate) fn read(&mut self) -> Result<PlannedKeys<'_>, Error> {
        // This flushes, too.
        self.file.rewind().map_err(Error::Spool)?;
        Ok(PlannedKeys {
            file: BufReader::new(self.file.get_ref()),
            left: self.len,
        })
    }
}

/// The changes of a plan, in the order of their keys.
#[derive(Debug)]
pub struct PlannedKeys<'a> {
    file: BufReader<&'a File>,
    left: u64,
}

impl Iterator for PlannedKeys<'_> {
    type Item = Result<KeyUndo, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        let change = self.change().map_err(Error::Spool);
        if change.is_err() {
            self.left = 0;
        }
        Some(change)
    }
}

fn write(file: &mut BufWriter<File>, change: &KeyUndo) -> io::Result<()> {
    let action = ACTIONS.iter().position(|action| *action == change.action);
    let action = action.expect("all actions are listed") as u8;
    file.write_all(&[action, change.is_detached.into(), change.is_held.into()])?;
    file.write_all(&change.lease.to_le_bytes())?;
    file.write_all(&change.seen.to_le_bytes())?;
    for bytes in [&change.key, &change.value] {
        file.write_all(&(bytes.len() as u64).to_le_bytes())?;
        file.write_all(bytes)?;
    }
    Ok(())
}

impl PlannedKeys<'_> {
    fn change(&mut self) -> io::Result<KeyUndo> {
        let [action, is_detached, is_held] = self.array()?;
        let action = ACTIONS.get(usize::from(action));
        Ok(KeyUndo {
            action: *action.ok_or(io::ErrorKind::InvalidData)?,
            is_detached: is_detached != 0,
            is_held: is_held != 0,
            lease: i64::from_le_bytes(self.array()?),
            seen: i64::from_le_bytes(self.array()?),
            key: self.bytes()?,
            value: self.bytes()?,
        })
    }

    fn array<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        let mut array = [0; N];
        self.file.read_exact(&mut array)?;
        Ok(array)
    }

    fn bytes(&mut self) -> io::Result<Bytes> {
        let len = u64::from_le_bytes(self.array()?);
        let mut bytes = Vec::new();
        match (&mut self.file).take(len).read_to_end(&mut bytes)? as u64 == len {
            true => Ok(bytes.into()),
            false => Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }
}
