//! What a program without the feature `offline` answers to the commands that work on files.

use std::path::Path;

use crate::cli::SnapshotSave;
use crate::session::Session;
use crate::{Error, Terminal};

pub(super) use self::{
    refuse as restore, refuse as status, refuse as wal_dump, refuse_later as defrag,
    refuse_later as hashkv, refuse_later as migrate,
};

fn missing() -> Error {
    let text = "this program was built without the commands that work on files (feature `offline`)";
    Error::Unsupported(text.to_owned())
}

pub(super) fn refuse<A>(_args: A, _session: &mut Session<'_, '_>) -> Result<(), Error> {
    Err(missing())
}

pub(super) async fn refuse_later<A>(_args: A, _session: &mut Session<'_, '_>) -> Result<(), Error> {
    Err(missing())
}

pub(super) fn back_up(
    _args: &SnapshotSave,
    _scratch: &Path,
    _terminal: &mut Terminal<'_>,
    _write: impl FnMut(&[u8]) -> Result<(), Error>,
) -> Result<(), Error> {
    Err(missing())
}
