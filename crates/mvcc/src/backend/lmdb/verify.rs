//! Verifies the checksum of every row: of a closed store before it is opened, if it may be damaged,
//! or of an open store while it is in use.

use std::path::Path;
use std::sync::Arc;

use super::Lmdb;
use super::directory::GenerationDirectory;
use super::generation::Generation;
use super::pages::{self, Age, Checked};
use super::read_txn::LmdbReadTxn;
use super::walk::{STEP_BYTES, WalkPosition};
use crate::Error;

impl Lmdb {
    /// Checks every page and every row of the store in `directory`, which must not be open in any
    /// process.
    ///
    /// Call this before [`Lmdb::open`] if the last run did not end normally. It trusts nothing in
    /// the file, so damage cannot crash the process. It takes about as long as reading the file. If
    /// there is no store, the result is that of an undamaged one.
    ///
    /// # Errors
    /// [`Error::Backend`], naming file and page, if the content of the file contradicts itself, or
    /// if the file cannot be read or has an unknown format.
    pub fn check(directory: &Path) -> Result<Checked, Error> {
        let Some((directory, number)) = GenerationDirectory::find(directory)? else {
            return Ok(Checked::default());
        };
        directory.check(number)?;
        pages::check(&directory.data_file(number), Age::Newest)
    }

    /// Reads every row and verifies its checksum, and returns the number of rows.
    ///
    /// This takes about as long as reading the file. Commits and read transactions are possible
    /// meanwhile. If a commit changes a row, either of its states may be verified.
    ///
    /// LMDB trusts the structure of its file, so a damaged branch page can crash the process here.
    /// [`Lmdb::check`] detects that without a crash.
    ///
    /// # Errors
    /// [`Error::Corrupt`] names the first damaged row; [`Error::Backend`] if LMDB itself notices
    /// damage.
    pub fn verify(&self) -> Result<u64, Error> {
        let mut position = WalkPosition::default();
        let mut rows = 0;
        while !position.is_end() {
            rows += verify_step(&mut position, self.current())?;
        }
        Ok(rows)
    }
}

/// Verifies the rows after `position` in a generation to which nothing is written meanwhile.
pub(super) fn verify(
    generation: &Arc<Generation>,
    mut position: WalkPosition,
) -> Result<(), Error> {
    while !position.is_end() {
        verify_step(&mut position, Arc::clone(generation))?;
    }
    Ok(())
}

fn verify_step(position: &mut WalkPosition, generation: Arc<Generation>) -> Result<u64, Error> {
    let read_txn = LmdbReadTxn::new(generation)?;
    Ok(position
        .step(&read_txn, STEP_BYTES, &mut |_, _, _| Ok(()))?
        .rows)
}
